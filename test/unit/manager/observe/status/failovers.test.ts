import test from 'ava';
import { hasLasted, type Sightings, sightingsAfter } from '#manager/observe/alerts/plan/sightings.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { beginBackup } from '#manager/orchestrator/volumes/operations/requests.ts';
import { scopedView } from '#manager/projects/scoped-view.ts';
import { withConditions } from '#proto/types/conditions.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { LabelMap, Mount, TaskSpec } from '#proto/types/specs.ts';
import { callerOf } from '#test/support/routes.ts';
import { nodeRow } from '../../leader/rows.ts';
import {
  MINUTE_MS,
  OperatedCluster,
  REPOSITORY,
} from '../../orchestrator/volumes/operations/operated-cluster.ts';
import { mount } from '../../orchestrator/volumes/reporting-cluster.ts';

const onLoss = (action: string): LabelMap => ({ ...REPOSITORY, 'shoal.volume.on-node-loss': action });
const DATA = mount('data', onLoss('standby'));
const reserving = (gigabytes: number) => ({ resources: { reservations: { memoryBytes: gigabytes * 1e9 } } });
const on = (node: string) => ({ placement: { constraints: [`node.hostname==${node}`] } });

/** Services start on a, and only b can take them. Each node has 8 GB. */
class Pair extends OperatedCluster {
  readonly #databases: ServiceId[] = [];

  constructor() {
    super();
    this.node('c', { availability: 'pause' });
  }

  add(name: string, mounts: Mount[], task: Partial<TaskSpec> = {}, labels: LabelMap = {}): this {
    this.node('b', { availability: 'pause' });
    const id = this.service(name, { labels, task: { container: { image: 'db:1', mounts }, ...task } });
    if (mounts.length > 0) this.#databases.push(id);
    this.settle();
    this.node('b', { availability: 'active' });
    this.advance(MINUTE_MS);
    return this;
  }

  condition(node: string, ...kinds: string[]): void {
    const conditions = kinds.map((kind) => ({ kind, message: kind }));
    this.node(
      node,
      {},
      { description: withConditions(nodeRow(node).description as NodeDescription, conditions) },
    );
    this.settle();
  }

  backedUp(name: string): this {
    this.changeVolume(name, () => ({ lastBackup: { id: 'abc', atMs: this.nowMs, sizeBytes: 1 } }));
    return this;
  }

  problems(kind?: Problem['kind']): Problem[] {
    return findProblems({ view: this.view, nowMs: this.nowMs }).filter(
      (each) => each.kind === (kind ?? each.kind),
    );
  }

  /** Returns the kinds of the alerts that begin if the problems stay for this long. */
  alertsAfter(elapsedMs: number): string[] {
    const check = { view: this.view, problems: this.problems(), elapsedMs, leadingMs: 0 };
    const sightings: Sightings = sightingsAfter(sightingsAfter(new Map(), check), check);
    return check.problems.filter((each) => hasLasted(each, sightings)).map(({ kind }) => kind);
  }

  survivesLoss(): boolean {
    this.lose('a');
    this.stall();
    for (const _ of [1, 2, 3]) this.advance(60 * MINUTE_MS);
    return this.#databases.every((id) => this.running(id).some(({ nodeId }) => nodeId !== 'a'));
  }
}

/** The expected cause; none if the promise holds. */
const CASES: Record<string, readonly [(pair: Pair) => unknown, RegExp?]> = {
  'a good copy': [(pair) => pair.add('db', [DATA], reserving(6))],
  'a delay': [
    (pair) =>
      pair.add('db', [mount('data', { ...onLoss('standby'), 'shoal.volume.on-node-loss.after': '1h' })]),
  ],
  'a running backup': [
    (pair) => {
      pair.add('db', [DATA]).stall('upload');
      pair.request((view, context) => beginBackup(view, 'data', context));
    },
  ],
  'a companion without labels': [(pair) => pair.add('db', [DATA, mount('config')])],
  'three policies': [
    (pair) =>
      pair
        .add('db', [DATA, mount('cache', onLoss('empty')), mount('logs', onLoss('restore'))])
        .backedUp('logs'),
  ],
  'a drained node': [(pair) => pair.add('db', [DATA]).drain('b'), /on b, which is drained/],
  'a paused node': [(pair) => pair.add('db', [DATA]).node('b', { availability: 'pause' }), /is paused/],
  'a lost copy': [(pair) => pair.add('db', [DATA]).lose('b'), /node b is down/],
  'a full disk': [(pair) => pair.add('db', [DATA]).condition('b', 'DiskFull'), /DiskFull/],
  'reserved memory': [
    (pair) => pair.add('db', [DATA], reserving(3)).add('big', [], { ...reserving(6), ...on('b') }),
    /insufficient resources/,
  ],
  'room for one of two': [
    (pair) =>
      pair
        .add('db', [DATA], reserving(3))
        .add('db2', [mount('more', onLoss('standby'))], reserving(3))
        .add('big', [], { ...reserving(4), ...on('b') }),
    /other tasks of the lost node would go first/,
  ],
  'room that a task without data takes': [
    (pair) =>
      pair
        .add('db', [DATA], reserving(3))
        .add('web', [], reserving(3))
        .add('big', [], { ...reserving(4), ...on('b') }),
    /other tasks of the lost node would go first/,
  ],
  'a companion that waits': [
    (pair) => pair.add('db', [DATA, mount('logs', onLoss('wait'))]),
    /logs, which waits/,
  ],
  'a companion without a backup': [
    (pair) => pair.add('db', [DATA, mount('logs', onLoss('restore'))]),
    /logs has no backup/,
  ],
  'a constraint and no copy': [
    (pair) => pair.add('db', [DATA], on('a')),
    /gets no standby copy.*constraints/,
  ],
  'a constraint and an empty start': [
    (pair) => pair.add('db', [mount('data', onLoss('empty'))], on('a')),
    /constraints/,
  ],
  'a host folder': [
    (pair) =>
      pair.add(
        'db',
        [DATA, { type: 'bind', source: '/srv/db', target: '/db' }],
        { placement: { constraints: ['node.id==a'] } },
        { 'shoal.host-folder.node': 'a' },
      ),
    /bind mount \/srv\/db keeps service db/,
  ],
};

for (const [title, [prepare, cause]] of Object.entries(CASES))
  test(`failover check: agrees with the real loss, with ${title}`, (t) => {
    const pair = new Pair();
    prepare(pair);
    const found = pair.problems('failover-blocked');
    t.regex(found.map((each) => each.cause).join(), cause ?? /^$/);
    t.is(found.length, cause ? 1 : 0);
    t.notRegex(JSON.stringify(found), /shoal volume (reset|restore|failover)/);
    t.is(pair.survivesLoss(), cause === undefined);
  });

test('failover check: the wait for a first copy is a warning, whose alert begins late', (t) => {
  const pair = new Pair();
  pair.stall('upload');
  pair.add('db', [DATA]);
  t.like(pair.problems(), [{ level: 'warning', cause: 'volume data has no standby copy yet' }]);
  t.deepEqual(
    [pair.alertsAfter(5 * MINUTE_MS), pair.alertsAfter(10 * MINUTE_MS)],
    [[], ['failover-blocked']],
  );
  pair.answer('data');
  t.deepEqual(pair.problems(), []);
  pair.drain('b');
  t.deepEqual(pair.alertsAfter(MINUTE_MS), ['failover-blocked']);
});

test('failover check: a task that is not restarted would end with its disk', (t) => {
  const pair = new Pair().add('db', [DATA], { restart: { condition: 'none' } });
  t.like(pair.problems(), [{ summary: 'volume data would not fail over if the disk of a were lost' }]);
});

test('failover check: neither data nor copy may be on a manager that the quorum needs', (t) => {
  const [withData, withCopy] = [new Pair().add('db', [DATA]), new Pair().add('db', [DATA])];
  withData.node('a', { role: 'manager' });
  t.like(withData.problems(), [{ kind: 'failover-blocked', next: 'shoal volume move data b' }]);
  withCopy.node('b', { role: 'manager' });
  t.regex(withCopy.problems()[0]?.summary ?? '', /would stop responding/);
  for (const name of ['a', 'c']) withCopy.node(name, { role: 'manager' });
  t.deepEqual(withCopy.problems(), []);
  withCopy.lose('c');
  t.like(withCopy.problems('failover-blocked'), [{ causedBy: 'node/c' }]);
});

test("failover check: a member's status counts other projects' reservations, and names nothing of them", (t) => {
  const pair = new Pair().add('db', [DATA], reserving(3)).add('rival', [], { ...reserving(6), ...on('b') });
  pair.commit(
    ['service/db', 'volume/data'].map((id) => ({ kind: 'putOwner', owner: { id, project: 'shop' } })),
  );
  const seenIn = (project: string) =>
    findProblems({
      view: scopedView(pair.view, callerOf('bob', { [project]: 'viewer' }), 'view'),
      nowMs: pair.nowMs,
    });
  t.like(seenIn('shop'), [{ kind: 'failover-blocked', subject: { project: 'shop' } }]);
  t.notRegex(JSON.stringify(seenIn('shop')), /rival/);
  t.deepEqual(seenIn('blog'), []);
});

test('absence: a restart of the daemon raises no alert, and a long stop says what each way loses', (t) => {
  const pair = new Pair().add('db', [DATA]);
  pair.condition('a', 'DaemonStopped');
  t.like(pair.problems(), [{ summary: 'node a has stopped its daemon' }]);
  t.deepEqual(pair.alertsAfter(MINUTE_MS), []);
  pair.lose('a');
  const [down] = pair.problems('node-down');
  t.regex(
    down?.cause ?? '',
    /held back: starting the daemon loses nothing. "shoal volume failover data".*loses the writes since.*may still run/,
  );
  t.is(down?.next, 'ssh a systemctl start shoal');
  t.deepEqual(pair.alertsAfter(MINUTE_MS), ['node-down']);
});

for (const kind of ['ShuttingDown', 'LeavingSwarm'])
  test(`absence: after ${kind}, the next command loses nothing, however long the node stays away`, (t) => {
    const pair = new Pair().add('db', [DATA]);
    pair.stall('copy');
    pair.condition('a', kind);
    t.deepEqual(
      pair.problems().map(({ key }) => key),
      ['node/a'],
    );
    pair.lose('a');
    t.regex(pair.problems('node-down')[0]?.cause ?? '', /held back.*loses nothing/);
    t.true(pair.alertsAfter(2 * MINUTE_MS).includes('volume-lost'));
    pair.advance(600_000);
    const next = kind === 'LeavingSwarm' ? 'shoal node ls' : 'ssh a systemctl start shoal';
    t.like(pair.problems('node-down'), [{ next }]);
    pair.folder('data', 'c', { ...pair.volume('data').copies[0]?.folder, sizeBytes: 1 });
    for (const each of ['node-down', 'volume-lost'] as const)
      t.like(pair.problems(each), [{ next: 'shoal node rm --force a' }]);
  });

test('a dead disk: its volumes are its effects, with the reason why the leader does not replace them', (t) => {
  const pair = new Pair().add('db', [DATA]);
  pair.drain('b');
  pair.condition('a', 'DiskReadOnly');
  const [[disk], [lost]] = [pair.problems('node-condition'), pair.problems('volume-lost')];
  t.is(lost?.causedBy, disk?.key);
  t.regex(lost?.summary ?? '', /the disk of its node a has failed/);
  for (const each of [disk, lost]) t.regex(each?.cause ?? '', /node b is drained/);
});

test('the hold that an interrupted upgrade has stored prevents a failover, and is a problem until it ends', (t) => {
  const pair = new Pair().add('db', [DATA]);
  const row = pair.view.cluster ?? t.fail();
  const labels = { 'shoal.volume.on-node-loss.after': '720h', 'shoal.upgrade.former-delay': '5m' };
  pair.commit([{ kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, labels } } }]);
  const next =
    'shoal cluster update --label-add shoal.volume.on-node-loss.after=5m --label-rm shoal.upgrade.former-delay';
  t.like(pair.problems('failover-blocked'), [{ next }]);
  t.false(pair.survivesLoss());
  pair.commit([{ kind: 'putCluster', cluster: row }]);
  pair.advance(MINUTE_MS);
  t.regex(pair.describe('data'), /^b 2 ready/);
});
