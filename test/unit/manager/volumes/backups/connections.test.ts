import test from 'ava';
import { type AskLeader, Connections } from '#agent/volumes/backup/connections.ts';
import { deadlineOf } from '#manager/orchestrator/volumes/operations/endings.ts';
import type { Operating } from '#manager/orchestrator/volumes/operations/operation.ts';
import { ConnectionQueue } from '#manager/volumes/backups/connections.ts';
import { Volumes } from '#manager/volumes/control.ts';
import { HOUR_MS, MINUTE_MS } from '#proto/base/duration.ts';
import { type FailureCode, ShoalError } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { serverOf } from '#proto/types/volumes/connections.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { operationOn, volumeOn } from '#test/support/volume-rows.ts';

const SFTP = 'sftp://ann@box:23/shop';

/** Nodes whose runs ask one leader. */
class Lab extends AsyncDisposableStack {
  readonly clock = new VirtualClock();
  readonly counts = { open: 0, peak: 0, ended: 0 };
  /** How the calls of a node fail. */
  readonly failures = new Map<string, FailureCode>();
  term = 1;
  readonly #queue = new ConnectionQueue();

  node(name: string, connectionsMax = 8): Connections {
    const ask: AskLeader = (runs) => {
      const code = this.failures.get(name);
      if (code) return Promise.reject(new ShoalError(code, 'failed'));
      const terms = { term: this.term, connectionsMax, nowMs: this.clock.monotonicMs() };
      return Promise.resolve(this.#queue.share({ nodeId: name as NodeId, runs }, terms));
    };
    const node = new Connections(this.clock);
    this.use(node.shareThrough(ask));
    return node;
  }

  start(node: Connections, { count = 1, ms = 10_000, repository = SFTP, isBrief = false }): void {
    const [{ counts, clock }, { signal }] = [this, new AbortController()];
    const work = async (connections: number): Promise<void> => {
      counts.open += connections;
      counts.peak = Math.max(counts.peak, counts.open);
      await clock.sleep(ms);
      counts.open -= connections;
      counts.ended += 1;
    };
    for (let run = 0; run < count; run++) void node.use({ repository, isBrief }, work, signal);
  }
}

for (const [repository, max] of [
  [SFTP, 8],
  ['s3:https://host/bucket', 8],
  ['rest:http://host', 2],
] as const)
  test(`connections: all runs of six nodes end within the limit of ${repository}, while leaders change`, async (t) => {
    await using lab = new Lab();
    for (let index = 0; index < 6; index++)
      lab.start(lab.node(`w${index}`, max), {
        count: 4,
        repository,
        isBrief: index % 2 === 0,
        ms: 5_000 + 700 * index,
      });
    for (; lab.term < 30; lab.term++) await lab.clock.advance(9_000);
    t.deepEqual(lab.counts, { open: 0, peak: max, ended: 24 });
  });

test('connections: long transfers hold up neither a listing nor another server', async (t) => {
  await using lab = new Lab();
  lab.start(lab.node('w1'), { count: 9, ms: HOUR_MS });
  await lab.clock.advance(5_000);
  lab.start(lab.node('m1'), { isBrief: true });
  lab.start(lab.node('w2'), { repository: 'sftp:ann@other:shop' });
  await lab.clock.advance(MINUTE_MS);
  t.like(lab.counts, { open: 7, ended: 2 });
});

test('connections: those of a lost node go to others', async (t) => {
  await using lab = new Lab();
  lab.start(lab.node('w1'), { count: 7, ms: HOUR_MS });
  lab.start(lab.node('w2'), {});
  await lab.clock.advance(MINUTE_MS);
  t.is(lab.counts.ended, 0);
  lab.failures.set('w1', 'UNAVAILABLE');
  await lab.clock.advance(MINUTE_MS);
  t.is(lab.counts.ended, 1);
});

test('connections: without a leader one run goes on at a time', async (t) => {
  await using lab = new Lab();
  lab.failures.set('w1', 'UNAVAILABLE');
  lab.start(lab.node('w1'), { count: 3 });
  await lab.clock.advance(2 * MINUTE_MS);
  t.deepEqual(lab.counts, { open: 0, peak: 1, ended: 3 });
});

test('connections: a restore that waits for one does not time out', async (t) => {
  await using opened = await openTestStoreWith([
    volumeOn('w1', { operation: operationOn('w2', { kind: 'restore', restoreFrom: { volume: 'data' } }) }),
  ]);
  const { store, clock } = opened;
  const runs = [{ id: 1, repository: SFTP, isBrief: false, connections: 0 }];
  await new Volumes({ store, clock, mutex: new Mutex({ callsMax: 1 }) }).shareConnections(
    { nodeId: 'w2' as NodeId, runs },
    1,
  );
  t.is(deadlineOf(store.view(), store.view().volumes.get('data') as Operating), clock.wallMs() + 4 * HOUR_MS);
});

test('connections: are counted by server, however a repository is written', (t) => {
  t.deepEqual(
    [
      SFTP,
      'sftp:ann@box:other',
      'sftp://ann@[::1]:23/a',
      's3:host/a',
      's3:https://host/b',
      'rest:http://[::1]:80/',
    ].map(serverOf),
    ['ann@box', 'ann@box', 'ann@[::1]', 'host', 'host', '[::1]'],
  );
});
