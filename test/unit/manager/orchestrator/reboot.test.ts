import test from 'ava';
import { endpointInfo, nodeSelfOf } from '#manager/dispatcher/plan/rows.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { nextRebootPhase, rebootQueue, whyRebootWaits } from '#manager/orchestrator/nodes/reboot.ts';
import { nextWireguardStage, whyNotReady } from '#manager/orchestrator/nodes/wireguard.ts';
import type { StoreView } from '#manager/store/view.ts';
import { withConditions } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, ManagerStatus, Node, NodeDescription } from '#proto/types/objects.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import type { ClusterWireguard, WireguardStage } from '#proto/types/wireguard.ts';
import { MINUTE_MS, OperatedCluster } from './volumes/operations/operated-cluster.ts';
import { mount } from './volumes/reporting-cluster.ts';

const PUBLISHED = {
  ports: [{ targetPort: 80, publishedPort: 80, protocol: 'tcp', publishMode: 'ingress' }],
} as const;

/** Its machines reboot when they are asked to, and take two minutes for it. */
class RebootingCluster extends OperatedCluster {
  readonly restarted: string[] = [];
  returns = true;
  readonly #backAtMs = new Map<string, number>();

  row(name: string): Node {
    return this.view.nodes.get(name as NodeId) as Node;
  }

  describeAs(name: string, change: (description: NodeDescription) => NodeDescription): void {
    this.node(name, {}, { description: change(this.row(name).description as NodeDescription) });
  }

  queue(...names: string[]): void {
    for (const name of names)
      this.node(name, {}, { reboot: { step: 'queued', sinceMs: this.nowMs, bootId: 'first' } });
  }

  waitsFor(): string | undefined {
    const [node] = rebootQueue(this.view);
    return node && whyRebootWaits(this.view, node, this.nowMs);
  }

  problems(): string[] {
    return findProblems({ view: this.view, nowMs: this.nowMs }).map(
      ({ kind, subject }) => `${kind} ${subject.name}`,
    );
  }

  run(ms: number, eachStep = (): void => undefined): void {
    for (let passedMs = 0; passedMs < ms; passedMs += 5_000) {
      this.commit(nextRebootPhase(this.view, this.nowMs)?.changes ?? []);
      for (const node of this.view.nodes.all()) this.#followMachine(node);
      this.advance(5_000);
      eachStep();
    }
  }

  #followMachine(node: Node): void {
    const { id } = node;
    if (nodeSelfOf(node, undefined).endsBoot === 'first' && !this.restarted.includes(id)) {
      this.restarted.push(id);
      this.#backAtMs.set(id, this.nowMs + 2 * MINUTE_MS);
      this.nodeState(id, 'down');
    }
    if (!this.returns || this.nowMs < (this.#backAtMs.get(id) ?? Infinity)) return;
    this.#backAtMs.delete(id);
    this.describeAs(id, (description) => ({ ...description, bootId: 'second' }));
    this.nodeState(id, 'ready');
  }
}

function manager(reachability: ManagerStatus['reachability'], leader = false): Partial<Node> {
  return { manager: { raftId: 1, addr: '', raftAddr: '', reachability, leader } };
}

test('reboot: nodes go one at a time and the leader last; tasks without data leave first, data stays, and nothing alerts', (t) => {
  const cluster = new RebootingCluster();
  const web = cluster.service('web', {
    mode: { kind: 'replicated', replicas: 3 },
    update: { order: 'start-first' },
  });
  cluster.database(['data'], {
    'shoal.volume.on-node-loss': 'empty',
    'shoal.volume.on-node-loss.after': '0s',
  });
  cluster.advance(MINUTE_MS);
  const data = cluster.describe('data');
  cluster.node('a', {}, manager('reachable', true));
  cluster.queue('a', 'b', 'c');
  cluster.run(12 * MINUTE_MS, () => {
    const isUp = ({ nodeId = '' }): boolean => cluster.row(nodeId).status.state === 'ready';
    t.is(cluster.running(web).filter(({ nodeId }) => isUp({ nodeId })).length, 3);
    t.true([...cluster.view.nodes.all()].filter(({ status }) => status.state === 'down').length <= 1);
    t.is(cluster.describe('data'), data);
    // The data is on the only manager, with or without a reboot.
    t.deepEqual(cluster.problems(), isRebooting(cluster.row('a')) ? [] : ['failover-blocked data']);
  });
  t.deepEqual(cluster.restarted, ['b', 'c', 'a']);
  t.deepEqual(rebootQueue(cluster.view), []);
});

test('reboot: waits for the quorum and for a member that is down', (t) => {
  const cluster = new RebootingCluster();
  cluster.deploy('db', [mount('db-{{.Task.Slot}}')], { mode: { kind: 'replicated', replicas: 3 } });
  cluster.advance(MINUTE_MS);
  for (const name of ['a', 'b'])
    cluster.node(name, { role: 'manager' }, { role: 'manager', ...manager('reachable') });
  cluster.node('c', { role: 'manager' }, { role: 'manager', ...manager('unreachable') });
  cluster.lose('c');
  cluster.queue('a');
  cluster.run(MINUTE_MS);
  t.is(cluster.waitsFor(), 'the quorum needs this manager while c is unreachable');
  cluster.node('c', {}, manager('reachable'));
  cluster.run(MINUTE_MS);
  t.regex(cluster.waitsFor() ?? '', /^db\.\d is down/);
  t.deepEqual(cluster.restarted, []);
  cluster.nodeState('c', 'ready');
  cluster.run(MINUTE_MS);
  t.deepEqual(cluster.restarted, ['a']);
});

test('reboot: a node that stays away ends the series, and then counts as down', (t) => {
  const cluster = new RebootingCluster();
  cluster.returns = false;
  cluster.queue('a', 'b');
  cluster.run(25 * MINUTE_MS);
  t.deepEqual(cluster.restarted, ['a']);
  t.deepEqual(cluster.problems(), ['node-down a', 'reboot-failed a']);
  t.is(cluster.row('b').reboot, undefined);
});

test('shutdown: the tasks of the node get requests only if their service has no others', (t) => {
  const cluster = new RebootingCluster();
  const web = cluster.service('web', { endpoint: PUBLISHED });
  cluster.settle();
  const [task] = cluster.running(web);
  const balanced = () => task && endpointInfo(cluster.view, task);
  t.like(balanced(), { active: true });
  cluster.describeAs(task?.nodeId ?? '', (description) =>
    withConditions(description, [{ kind: 'ShuttingDown', message: '' }]),
  );
  t.like(balanced(), { active: false, standby: true });
});

test('WireGuard: a stage follows when every node has the one before and reaches all; public addresses are a problem until then', (t) => {
  const cluster = new RebootingCluster();
  const withStage = (wireguard: ClusterWireguard): StoreView =>
    Object.create(cluster.view, { cluster: { value: { wireguard } as Cluster } });
  const next = (stage: WireguardStage, more = {}) =>
    nextWireguardStage(withStage({ port: 51_820, stage, ...more }))?.changes[0];
  const tell = (name: string, stage: WireguardStage, ...unreached: string[]): void =>
    cluster.describeAs(name, (description) => ({
      ...description,
      dataPathAddr: '203.0.113.7',
      wireguard: { publicKey: '', stage, isUserspace: false, unreached: unreached as NodeId[], relayed: [] },
    }));
  t.deepEqual(cluster.problems(), []);
  tell('a', 'accept');
  tell('b', 'accept', 'c');
  t.deepEqual(cluster.problems(), ['clear-text cluster']);
  t.is(next('accept'), undefined);
  t.regex(
    whyNotReady(cluster.view, cluster.row('b'), { port: 51_820, stage: 'accept' }) ?? '',
    /from c: if Shoal runs there, allow UDP port 51820/,
  );
  t.like(next('accept', { isSwitchingOff: true }), { cluster: { wireguard: undefined } });
  for (const name of ['b', 'c']) tell(name, 'accept');
  t.like(next('accept'), { cluster: { wireguard: { stage: 'send' } } });
  t.is(next('send'), undefined);
  cluster.nodeState('c', 'down');
  t.is(next('accept'), undefined);
});
