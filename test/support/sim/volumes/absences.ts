import { LIMITS } from '#proto/base/limits.ts';
import { type Absence, ANNOUNCEMENTS } from '#proto/types/conditions.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { SimNode } from '../cluster/node.ts';
import { pick } from '../cluster/random-specs.ts';
import type { VolumeOperators } from './operators.ts';
import { nodeWithData, writeFor } from './writing.ts';

/* Nodes go away in good order. The ledger then excuses no replacement of their data. */

/** Until a node is down, the delay of its labels has passed, and a failover has outlasted the lease. */
const REPLACED_AFTER_MS = 40_000 + LIMITS.volumeLeaseMs;
/** The three steps of a round. */
const ROUND_MS = 9_000;
const DEPARTURE_MS_MAX = 330_000;
/** As in deploy/node/shutdown.ts. */
const REPORT_MS = 500;

/** The node of some data is away for longer than a failover takes. The leader may change as it goes. */
export function oneGoes(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  return goAndReturn(cluster, users, goAlone);
}

/** All nodes go, one after the other. That of some data comes back long after the others. */
export function allGo(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  return goAndReturn(cluster, users, goInTurn);
}

async function goAndReturn(cluster: SimCluster, users: VolumeOperators, go: typeof goAlone): Promise<void> {
  const { random } = cluster;
  if (!users.hasPromises) return;
  await cluster.during(users.backUpAll());
  await writeFor(cluster, random.next() * 2 * ROUND_MS);
  const node = nodeWithData(cluster, shuffled(cluster));
  if (node === undefined) return;
  const absence = pick(random, ['ShuttingDown', 'DaemonStopped'] as const);
  const last = await go(cluster, node, absence);
  await writeFor(cluster, REPLACED_AFTER_MS);
  checkAnswers(cluster, last);
  cluster.restart(last.name);
  if (random.next() < 0.5) await cutOffSoon(cluster, last);
}

async function goAlone(cluster: SimCluster, node: SimNode, absence: Absence): Promise<SimNode> {
  const { random, group } = cluster;
  const leader = group.leader()?.name;
  if (leader !== undefined && leader !== node.name && random.next() < 0.5)
    group.time.after(random.next() ** 4 * ROUND_MS, () => {
      cluster.crash(leader);
      cluster.restart(leader);
    });
  await depart(cluster, node, absence);
  return node;
}

/** Returns the node that is still away. The data may have moved from node to node. */
async function goInTurn(cluster: SimCluster, first: SimNode, absence: Absence): Promise<SimNode> {
  let last = first;
  const order = shuffled(cluster);
  // The hardest order: no manager is left to hear the workers.
  if (cluster.random.next() < 0.5) order.sort((a, b) => Number(!a.raft) - Number(!b.raft));
  for (const node of order) {
    await depart(cluster, node, absence);
    last = nodeWithData(cluster, [last, ...cluster.nodes]) ?? last;
    await writeFor(cluster, cluster.random.next() ** 2 * ROUND_MS);
  }
  for (const { name } of cluster.nodes) if (name !== last.name) cluster.restart(name);
  return last;
}

/** Ends a daemon as deploy/node/daemon.ts does on a signal. */
export async function depart(cluster: SimCluster, node: SimNode, absence: Absence): Promise<void> {
  const isShutdown = absence === 'ShuttingDown';
  cluster.note(`${node.name} announces ${absence}`);
  if (isShutdown) {
    node.conditions?.set(absence, ANNOUNCEMENTS[absence]);
    node.executor.endAll({ code: 0 });
  }
  const reported = cluster.group.time.sleep(isShutdown ? REPORT_MS : 0);
  void Promise.all([node.announce?.(absence), reported]).then(() => {
    node.hasAnnounced = true;
    cluster.crash(node.name, isShutdown);
  });
  await writeFor(cluster, DEPARTURE_MS_MAX, () => node.hasAnnounced);
  if (!node.hasAnnounced) cluster.group.checker.violate(`convergence: ${node.name} still waits to go`);
}

function checkAnswers({ group }: SimCluster, { name, executor, kernel }: SimNode): void {
  const mute = executor.running().find((id) => kernel.isSilent(id) || kernel.isFrozen(id));
  if (mute !== undefined)
    group.checker.violate(`silenced: task ${mute}, while the daemon of ${name} is stopped`);
}

/** The cut meets the round that brings the lease back. A failover may follow only if the old task falls silent. */
async function cutOffSoon(cluster: SimCluster, { name }: SimNode): Promise<void> {
  await writeFor(cluster, cluster.random.next() ** 2 * ROUND_MS);
  cluster.cutOff(name);
  await writeFor(cluster, REPLACED_AFTER_MS);
  cluster.heal();
}

export function shuffled({ nodes, random }: SimCluster): SimNode[] {
  const ranked = nodes.map((node) => ({ node, rank: random.next() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ node }) => node);
}
