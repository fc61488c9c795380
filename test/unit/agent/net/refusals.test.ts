import test from 'ava';
import packet from 'dns-packet';
import { planContextOf } from '#agent/net/plan/context.ts';
import { meshAddressOf } from '#agent/net/plan/sandbox.ts';
import type { SandboxRecord } from '#agent/net/plan/sandbox-record.ts';
import type { SavedRefusals } from '#agent/net/records.ts';
import { RefusalRecorder } from '#agent/net/refusals/recorder.ts';
import { REFUSALS_MAX, RefusalList } from '#agent/net/refusals/refusal-list.ts';
import type { Refusal } from '#proto/api/network.ts';
import { ipBytes } from '#proto/base/ip.ts';
import { nullLog } from '#proto/base/log.ts';
import { endsOf } from '#proto/text/refusals.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { Cluster, lanAddress } from '#test/support/net/cluster.ts';
import { containerOnOverlay, planInputOf } from '#test/support/net/plan-input.ts';

const WEB: SandboxRecord = {
  ...containerOnOverlay('a', '10.0.1.11', 1),
  reach: { service: 'web', rules: { allowTo: 'none' } },
};

/** Node 1 with a task of `web`. The kernel's sets and the saved file outlast a recorder. */
class Lab {
  readonly cluster = new Cluster([1, 2]);
  readonly sets = new Map<string, Map<string, number>>();
  nowMs = 1e12;
  saved: SavedRefusals | undefined;
  recorder = this.start();

  start(): RefusalRecorder {
    return new RefusalRecorder(planInputOf(undefined).facts, {
      commands: {
        counters: (netns, { family, set }) =>
          this.sets.get(`${netns ? 'router' : 'node'} ${family} ${set}`) ?? new Map(),
      },
      records: {
        readRefusals: () => this.saved,
        saveRefusals: (saved) => (this.saved = structuredClone(saved)),
      },
      clock: { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs },
      log: nullLog,
    });
  }

  /** Gives the address 10.0.1.21 to a task of this service on the other node. Returns the mesh address of `web`. */
  apply(service: string): string {
    this.cluster.service(service, '10.0.1.200', [{ publishedPort: 8_080 }]);
    this.cluster.endpoint(service, {
      id: 't' as TaskId,
      name: service,
      node: 2,
      address: '10.0.1.21',
      sandbox: {},
    });
    const input = planInputOf(this.cluster.stateFor(1), [WEB]);
    const context = planContextOf(input.facts, input.cluster, [WEB]);
    this.recorder.pause();
    this.recorder.follow(input, context);
    return meshAddressOf(context.mesh, WEB) as string;
  }

  count(set: string, source: string, destination: string, port: number): void {
    const key = Buffer.concat([
      ipBytes(source),
      ipBytes(destination),
      Buffer.of(6, 0, 0, 0, port >> 8, port & 255, 0, 0),
    ]).toString('hex');
    const counters = this.sets.getOrInsert(set, new Map());
    counters.set(key, (counters.get(key) ?? 0) + 1);
  }

  get lines(): string[] {
    return this.recorder
      .current()
      .Refusals.map((each) => `${Object.values(endsOf(each)).join(' ')} ${each.Count}`)
      .sort();
  }
}

test('refusals: a peer keeps its name after another service has taken its address', (t) => {
  const lab = new Lab();
  for (const service of ['db', 'db', 'cache']) {
    lab.apply(service);
    lab.count('router ip refused_to', '10.0.1.11', '10.0.1.21', 5_432);
  }
  t.deepEqual(lab.lines, ['web cache:5432 1', 'web db:5432 2']);
});

test('refusals: each packet counts once, through a crash of the daemon and a new table', (t) => {
  const lab = new Lab();
  const refuse = (): void => lab.count('router ip refused_to', '10.0.1.11', '10.0.1.21', 80);
  lab.apply('db');
  refuse();
  lab.recorder.collect();
  refuse();
  lab.recorder.collect();
  refuse();
  lab.recorder = lab.start();
  lab.apply('db');
  lab.sets.clear();
  lab.apply('db');
  refuse();
  t.deepEqual(lab.lines, ['web db:80 4']);
});

test('refusals: a published port is listed as the port inside the container, also for IPv6', (t) => {
  const lab = new Lab();
  lab.apply('db');
  lab.count('node ip refused_from', '203.0.113.7', lanAddress(1), 8_080);
  lab.count('node ip6 refused_from', '2001:db8::7', 'fd00::1', 8_080);
  t.deepEqual(lab.lines, ['2001:db8::7 db:80 1', '203.0.113.7 db:80 1']);
});

test('refusals: an address has the name that the task has asked for, while the response is valid', (t) => {
  const lab = new Lab();
  const exit = lab.apply('db');
  const answers: packet.Answer[] = [
    { type: 'CNAME', name: 'Pay.test', data: 'edge.test', ttl: 30 },
    { type: 'A', name: 'edge.test', data: '203.0.113.20', ttl: 30 },
  ];
  lab.recorder.names.add(
    WEB.containerId,
    packet.encode({ questions: [{ type: 'A', name: 'Pay.test' }], answers }),
  );
  lab.recorder.names.add(WEB.containerId, Buffer.from('no response'));
  lab.count('node ip refused_to', exit, '203.0.113.20', 443);
  lab.recorder.collect();
  lab.nowMs += 40_000;
  lab.count('node ip refused_to', exit, '203.0.113.20', 443);
  t.deepEqual(lab.lines, ['web 203.0.113.20:443 1', 'web pay.test:443 1']);
  lab.nowMs += 9 * 86_400_000;
  t.deepEqual(lab.lines, []);
});

test('refusals: a port scan replaces only the refusals of its own label, and is reported', (t) => {
  const LastAt = new Date(0).toISOString();
  const refusal = (Service: string, Port: number): Refusal => ({
    ...{ Service, Direction: 'to', Peer: { Address: '203.0.113.1' } },
    ...{ Protocol: 'tcp', Port, Passed: false, Count: 1, LastAt },
  });
  const list = new RefusalList();
  list.add(refusal('web', 443));
  for (let port = 1; port <= 2 * REFUSALS_MAX; port++) list.add(refusal('scanner', port));
  const { Refusals, DroppedAt } = list.current(0);
  t.deepEqual([Refusals.length, Refusals[0]?.Service, DroppedAt], [REFUSALS_MAX, 'web', { scanner: LastAt }]);
});
