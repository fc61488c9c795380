import { findProblems } from '#manager/observe/status/problems/find.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { SimNode } from '../cluster/node.ts';
import { pick } from '../cluster/random-specs.ts';
import { shuffled } from './absences.ts';
import type { VolumeOperators } from './operators.ts';
import { nodeWithData, writeFor } from './writing.ts';

/** Enough for a round after one that has failed. */
const CLEAN_WITHIN_MS = 30_000;
/** Restores fail sometimes, and are tried again after growing pauses. */
const REPLACED_WITHIN_MS = 360_000;

/** If `status` has no problem, a node or its disk is lost. Without any command, its tasks must go on as the labels promise. */
export async function testPromise(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  const node = nodeWithData(cluster, dispensable(cluster));
  const promised = (): string[] => (node ? writtenOn(node).filter((name) => users.isPromised(name)) : []);
  if (node === undefined || promised().length === 0) return;
  await prepare(cluster, users, node);
  const problems = problemsOf(cluster);
  cluster.note(`status: ${problems?.map(({ kind }) => kind).join(', ') || 'no problems'}`);
  if (problems?.length === 0) await loseAndRepair(cluster, node, promised());
  for (const { name } of cluster.nodes) await cluster.availability(name, 'active');
}

/** Without the only manager, nothing is decided. */
function dispensable(cluster: SimCluster): SimNode[] {
  return cluster.nodes.length - cluster.workers.length > 1 ? shuffled(cluster) : cluster.workers;
}

/** Sometimes leaves an obstacle, which `status` must tell: no backup, or a node that takes no tasks. */
async function prepare(cluster: SimCluster, users: VolumeOperators, node: SimNode): Promise<void> {
  const { random, nodes } = cluster;
  await cluster.during(users.acknowledgeAll());
  if (random.next() < 0.8) await cluster.during(users.backUpAll());
  await cluster.converge();
  if (problemsOf(cluster)?.some(({ kind }) => kind === 'backup-failed'))
    await cluster.during(users.backUpAll());
  await cluster.converge();
  const other = pick(random, nodes);
  if (other !== node && random.next() < 0.5) await cluster.availability(other.name, 'pause');
  await writeFor(cluster, CLEAN_WITHIN_MS, () => problemsOf(cluster)?.length === 0);
  // The worst moment: the next copy is half written.
  const volumes = () => cluster.view()?.volumes.byNode(node.id) ?? [];
  const isCopied = () => volumes().some(({ operation }) => operation?.step === 'replicate');
  if (random.next() < 0.5) await writeFor(cluster, CLEAN_WITHIN_MS, isCopied);
}

async function loseAndRepair(cluster: SimCluster, node: SimNode, names: readonly string[]): Promise<void> {
  cluster.ledger.writeAll();
  lose(cluster, node);
  const others = cluster.nodes.filter((each) => each !== node);
  const waiting = () => names.find((name) => !others.flatMap(writtenOn).includes(name));
  await writeFor(cluster, REPLACED_WITHIN_MS, () => waiting() === undefined);
  if (waiting() === undefined) checkReported(cluster, names);
  else {
    const causes = problemsOf(cluster)?.map(({ cause }) => cause);
    cluster.group.checker.violate(`promise broken: volume ${waiting()} waits for ${node.name}: ${causes}`);
  }
  if (node.hasDeadDisk) cluster.crash(node.name, true);
  node.hasDeadDisk = false;
  cluster.heal();
  cluster.restart(node.name);
}

function lose(cluster: SimCluster, node: SimNode): void {
  const dice = cluster.random.next();
  if (dice < 0.3) return cluster.cutOff(node.name);
  if (dice < 0.5) return cluster.crash(node.name, true);
  cluster.note(`the disk of ${node.name} dies`);
  node.loseDisk();
}

function checkReported(cluster: SimCluster, names: readonly string[]): void {
  const losses = problemsOf(cluster)?.filter(({ kind }) => kind === 'writes-lost');
  const hidden = names.find((name) => losses?.every(({ subject }) => subject.name !== name));
  if (hidden !== undefined) cluster.group.checker.violate(`loss unreported: status omits volume ${hidden}`);
}

function writtenOn({ disk }: SimNode): string[] {
  return disk.names().filter((name) => disk.containers(name).length > 0);
}

/** Returns undefined without a leader. */
function problemsOf({ group }: SimCluster): Problem[] | undefined {
  const store = group.leader()?.life?.store;
  return store && findProblems({ view: store.view(), nowMs: store.clock.wallMs() });
}
