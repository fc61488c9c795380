import { LIMITS } from '#proto/base/limits.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { SimNode } from '../cluster/node.ts';
import { pick } from '../cluster/random-specs.ts';
import { shuffled } from './absences.ts';
import type { VolumeOperators } from './operators.ts';
import { writeFor } from './writing.ts';

/* The daemon of some data is killed or hangs, while its machine runs on. */

/** Until a node is down, the delay of its labels has passed, and a failover has outlasted the lease. */
const REPLACED_AFTER_MS = 45_000 + LIMITS.volumeLeaseMs;
/** Enough for the other volumes of the task, and for a phase that fails. */
const REPLACED_WITHIN_MS = 360_000;
const ENDS = [
  'returns',
  'loses power',
  'loses its disk',
  'is cut off',
  'loses its tasks',
  'is given up',
] as const;

/** The tasks must serve without their daemon. Whatever then ends that, they must continue elsewhere, and the old ones be silent. */
export async function loseDaemon(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  const { random, group } = cluster;
  const hasQuorumWithoutOne = cluster.nodes.length - cluster.workers.length > 2;
  await writeFor(cluster, random.next() * 10_000);
  const node = shuffled(cluster).find(
    (each) => (hasQuorumWithoutOne || !each.raft) && leasedOn(cluster, each).length > 0,
  );
  const [volume] = node ? leasedOn(cluster, node) : [];
  if (node?.daemon === undefined || volume === undefined) return;
  const end = pick(random, ENDS);
  const tasks = node.disk.containers(volume.id).flatMap(({ taskId }) => taskId ?? []);
  if (random.next() < 0.5) cluster.crash(node.name);
  else {
    cluster.note(`${node.name} hangs`);
    node.daemon.heldUntilMs =
      group.time.nowMs + REPLACED_AFTER_MS + (end === 'returns' ? 0 : REPLACED_WITHIN_MS);
  }
  const hasLeft = (): boolean =>
    ![undefined, node.id].includes(cluster.view()?.volumes.get(volume.id)?.data?.nodeId);
  const isSilent = (): boolean => tasks.some((id) => node.kernel.isSilent(id));
  await writeFor(cluster, REPLACED_AFTER_MS / 2, isSilent);
  cluster.stepClock(pick(random, cluster.nodes).name, (random.next() - 0.5) * 120_000);
  await writeFor(cluster, REPLACED_AFTER_MS / 2, isSilent);
  if (isSilent() || hasLeft())
    return group.checker.violate(
      `silenced: volume ${volume.id}, while only the daemon of ${node.name} is lost`,
    );
  cluster.note(`${node.name} ${end}`);
  if (end !== 'returns') {
    await befall(cluster, users, { node, end, volume });
    await writeFor(cluster, REPLACED_WITHIN_MS, hasLeft);
    if (!hasLeft())
      group.checker.violate(`promise broken: volume ${volume.id} waits, although ${node.name} ${end}`);
    if (tasks.some((id) => node.executor.running().includes(id) && !node.kernel.isSilent(id)))
      group.checker.violate(`two writers: a task answers after the failover of volume ${volume.id}`);
    cluster.crash(node.name);
  }
  if (node.hasDeadDisk) node.losePower();
  node.hasDeadDisk = false;
  cluster.heal();
  cluster.restart(node.name);
}

async function befall(
  cluster: SimCluster,
  users: VolumeOperators,
  {
    node,
    end,
    volume,
  }: { readonly node: SimNode; readonly end: (typeof ENDS)[number]; readonly volume: Volume },
): Promise<void> {
  if (end === 'is cut off') cluster.cutOff(node.name);
  else if (end === 'loses its disk') node.hasDeadDisk = true;
  else if (end === 'loses its tasks') node.executor.endAll({ code: 1 });
  else if (end === 'is given up') await cluster.during(users.forceFailover(volume.id));
  else {
    cluster.crash(node.name);
    node.losePower();
  }
}

/** Returns the volumes in use on a node, if all of them would fail over automatically. */
function leasedOn(cluster: SimCluster, node: SimNode): Volume[] {
  const own = (cluster.view()?.volumes.byNode(node.id) ?? []).filter(
    ({ id, data }) => data?.nodeId === node.id && node.disk.containers(id).length > 0,
  );
  return own.every(({ standby }) => standby?.isFenced) ? own : [];
}
