import { LIMITS } from '#proto/base/limits.ts';
import { type NodeAvailability, TaskState } from '#proto/types/states.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { ClusterFaults } from '../cluster/cluster-faults.ts';
import type { Operators } from '../cluster/operators.ts';
import { pick } from '../cluster/random-specs.ts';
import { allGo, depart, oneGoes } from './absences.ts';
import { loseDaemon } from './lost-daemon.ts';
import { VolumeOperators } from './operators.ts';
import { testPromise } from './promises.ts';
import { cutPowerOfAll, returnFromSnapshot } from './returns.ts';
import { nodeWithData } from './writing.ts';

/** A move takes some seconds, and a node is down after 15. */
const STORM_MS_MAX = 45_000;
/** Three heartbeats, and the delay of the label `shoal.volume.on-node-loss.after`. */
const LOST_AFTER_MS = 30_000;
/** One in 20 phases of a restore or move fails. */
const REPAIRS_MAX = 8;
const LOSSES = 2;
const WRITE_EVERY_MS = 3_000;

/** What happens to the node of some data in a cluster at rest. */
const EVENTS = {
  loss: testPromise,
  absence: oneGoes,
  'absence of all': allGo,
  reboot: rebootData,
  snapshot: returnFromSnapshot,
  'power cut of all': cutPowerOfAll,
  'loss of a daemon': loseDaemon,
};
export type VolumeEvent = keyof typeof EVENTS;
export const VOLUME_EVENTS = Object.keys(EVENTS) as VolumeEvent[];

/** Returns the steps of a short history without other faults. */
export function eventSteps(
  cluster: SimCluster,
  operators: Operators,
  event: VolumeEvent,
): (() => Promise<void>)[] {
  const users = new VolumeOperators(cluster, operators, cluster.random.next() < 0.7 ? 'standby' : 'restore');
  // Otherwise the first manager would have most data.
  const spared = cluster.random.next() < 0.6 ? cluster.nodes.filter(({ raft }) => raft) : [];
  const setSpared = (to: NodeAvailability) => spared.map((node) => () => cluster.availability(node.name, to));
  return [
    ...setSpared('pause'),
    () => cluster.during(users.prepare()),
    () => cluster.during(users.correctAll()),
    () => settle(cluster, users),
    ...setSpared('active'),
    () => EVENTS[event](cluster, users, operators),
    () => settle(cluster, users),
  ];
}

/**
 * Returns the steps of a history in which users move, back up and restore volumes, and change their services, while nodes fail.
 * Then a node with data is lost, goes in good order, or is drained. The ledger checks every start of a task.
 */
export function volumeSteps(
  cluster: SimCluster,
  operators: Operators,
  faults: ClusterFaults,
  failsOver: boolean,
): (() => Promise<void>)[] {
  const onNodeLoss = failsOver ? 'standby' : pick(cluster.random, ['wait', 'wait', 'restore', 'empty']);
  const users = new VolumeOperators(cluster, operators, onNodeLoss);
  return [
    () => cluster.during(users.prepare()),
    () => faults.storm(cluster.random.next() * STORM_MS_MAX, [users, users]),
    () => cluster.during(operators.correctAll()),
    () => cluster.during(users.correctAll()),
    () => settle(cluster, users),
    () => (failsOver ? loseDataInStorms(cluster, users, faults) : Promise.resolve()),
    () => pick(cluster.random, Object.values(EVENTS))(cluster, users, operators),
    () => settle(cluster, users),
    () => (cluster.random.next() < 0.5 ? drainData(cluster) : loseData(cluster, users)),
    () => cluster.during(users.removeServices()),
    () => cluster.converge(),
    async () => checkData(cluster),
    () => cluster.during(users.removeVolumes()),
    () => cluster.converge(),
    async () => checkRemoved(cluster),
  ];
}

/** Waits until the cluster is at rest, replaces lost data and reunites volumes. Then all tasks must run. */
async function settle(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  for (let tries = 0; tries < REPAIRS_MAX && cluster.violation === undefined; tries++) {
    await cluster.converge();
    if (hasLostData(cluster)) await cluster.during(users.replaceLostData());
    else if (users.areApart) await cluster.during(users.reunite());
    else break;
  }
  await cluster.converge((each) => waitingTask(each) ?? silentTask(each));
  checkData(cluster);
}

function hasLostData(cluster: SimCluster): boolean {
  const up = cluster.nodes.filter(({ id }) => cluster.view()?.nodes.get(id)?.status.state === 'ready');
  const volumes = [...(cluster.view()?.volumes.all() ?? [])];
  return volumes.some(({ data }) => data?.nodeId !== undefined && !up.some(({ id }) => id === data.nodeId));
}

function waitingTask(cluster: SimCluster): string | undefined {
  const tasks = [...(cluster.view()?.tasks.all() ?? [])];
  const waiting = tasks.find(
    ({ status, desired }) => desired <= TaskState.Running && status.state < TaskState.Running,
  );
  return waiting && `task ${waiting.id} still waits: ${waiting.status.error}`;
}

function silentTask({ nodes }: SimCluster): string | undefined {
  const silent = nodes.flatMap(({ executor, kernel }) =>
    executor.running().filter((id) => kernel.isSilent(id) || kernel.isFrozen(id)),
  );
  return silent.map((id) => `task ${id} is silent or frozen`)[0];
}

async function drainData(cluster: SimCluster): Promise<void> {
  const node = nodeWithData(cluster, cluster.nodes);
  if (node === undefined) return;
  await cluster.availability(node.name, 'drain');
  const stays = (): string | undefined =>
    node.executor.running().map((id) => `task ${id} stays on ${node.name}`)[0];
  await cluster.converge(() => stays() ?? waitingTask(cluster));
}

/** The tasks of a node that is cut off go on writing, until it returns and learns that its data was replaced. */
async function loseData(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  const node = nodeWithData(cluster, cluster.workers);
  if (node === undefined) return;
  await cluster.during(users.backUpAll());
  await cluster.converge();
  if (cluster.random.next() < 0.5) cluster.cutOff(node.name);
  else cluster.crash(node.name, true);
  await cluster.run(LOST_AFTER_MS + (cluster.random.next() < 0.5 ? 0 : 2 * LIMITS.volumeLeaseMs));
  if (cluster.random.next() < 0.7) await cluster.during(users.replaceLostData());
  await cluster.run(cluster.random.next() ** 2 * LOST_AFTER_MS);
  cluster.heal();
  cluster.restart(node.name);
  await settle(cluster, users);
}

/** The node of some data is cut off, hangs or loses power. Other faults meet the failover, and the node may return during it. */
async function loseDataInStorms(
  cluster: SimCluster,
  users: VolumeOperators,
  faults: ClusterFaults,
): Promise<void> {
  const { random, ledger } = cluster;
  for (const { name } of cluster.nodes) await cluster.availability(name, 'active');
  for (let losses = 0; losses < LOSSES && cluster.violation === undefined; losses++) {
    await cluster.run(random.next() * LOST_AFTER_MS);
    const node = nodeWithData(cluster, cluster.nodes);
    if (node === undefined) return;
    if (random.next() < 0.7) cluster.cutOff(node.name);
    if (random.next() < 0.5) cluster.crash(node.name, random.next() < 0.5);
    for (let leftMs = random.next() * 3 * LIMITS.volumeLeaseMs; leftMs > 0; leftMs -= WRITE_EVERY_MS) {
      await cluster.run(WRITE_EVERY_MS);
      ledger.writeAll();
      const { name } = pick(random, cluster.nodes);
      if (name === node.name || random.next() > 0.1) continue;
      cluster.crash(name);
      cluster.restart(name);
    }
    await faults.storm(random.next() * LOST_AFTER_MS, []);
    await settle(cluster, users);
  }
}

/** A planned reboot replaces no data, although the node is away for longer than a failover takes. */
async function rebootData(cluster: SimCluster, users: VolumeOperators, operators: Operators): Promise<void> {
  const node = nodeWithData(cluster, cluster.workers);
  if (node === undefined || !users.hasPromises) return;
  const { ledger, random } = cluster;
  const commits = ledger.commits;
  const phaseOf = () => cluster.view()?.nodes.get(node.id)?.reboot?.step;
  await cluster.during(
    operators.try(`reboot ${node.name}`, ({ control, store }) =>
      control.nodes.reboot([node.id], true, Math.floor(store.clock.wallMs())),
    ),
  );
  while (![undefined, 'failed', 'restarting'].includes(phaseOf()) && !cluster.violation)
    await cluster.run(WRITE_EVERY_MS);
  if (phaseOf() === 'restarting') {
    ledger.writeAll();
    await depart(cluster, node, 'ShuttingDown');
    await cluster.run(LOST_AFTER_MS + (1 + random.next()) * LIMITS.volumeLeaseMs);
    cluster.restart(node.name);
  }
  await cluster.converge(() => phaseOf() && `the reboot of ${node.name} is in the phase ${phaseOf()}`);
  if (ledger.commits > commits)
    cluster.group.checker.violate(`generation lost: during the reboot of ${node.name}`);
}

function checkData(cluster: SimCluster): void {
  for (const { id, data } of cluster.view()?.volumes.all() ?? []) {
    const disk = cluster.nodes.find((node) => node.id === data?.nodeId)?.disk;
    if (data && disk) cluster.ledger.checkData(id, data.stamp, disk.files(disk.dataPath(id)));
  }
}

function checkRemoved(cluster: SimCluster): void {
  const left = [...(cluster.view()?.volumes.all() ?? [])].find(({ data }) => data !== undefined);
  if (left !== undefined) cluster.group.checker.violate(`leftovers: volume ${left.id} was not removed`);
}
