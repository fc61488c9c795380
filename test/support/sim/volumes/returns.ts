import { isOutdated } from '#manager/orchestrator/volumes/outdated.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import { shuffled } from './absences.ts';
import type { VolumeOperators } from './operators.ts';
import { nodeWithData, writeFor } from './writing.ts';

/* Servers lose power, and return with old data, or late. */

/** More than the interval of the marks. */
const MARKED_AFTER_MS = 70_000;
/** Until a node is down after an election, the delay of its labels has passed, and a failover has outlasted the lease. */
const REPLACED_AFTER_MS = 70_000 + LIMITS.volumeLeaseMs;
const RETURN_MS = 30_000;
const DECISIONS_MAX = 8;

/** A server returns with a snapshot of its volumes. The ledger reports each task that starts without the later writes. */
export async function returnFromSnapshot(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  const { random } = cluster;
  const node = nodeWithData(cluster, shuffled(cluster));
  if (node === undefined) return;
  if (random.next() < 0.5) await cluster.during(users.backUpAll());
  await writeFor(cluster, random.next() * RETURN_MS);
  cluster.note(`a snapshot of ${node.name} is taken`);
  const goBack = node.disk.snapshot();
  await writeFor(cluster, MARKED_AFTER_MS);
  cluster.crash(node.name, true);
  await cluster.run(1_000);
  goBack();
  cluster.restart(node.name);
  await writeFor(cluster, RETURN_MS);
  for (let count = 0; count < DECISIONS_MAX && cluster.violation === undefined; count++) {
    const outdated = volumesOf(cluster).find(isOutdated);
    if (outdated === undefined) return;
    await cluster.during(users.decideAbout(outdated));
    await writeFor(
      cluster,
      REPLACED_AFTER_MS,
      () => !isOutdated(cluster.view()?.volumes.get(outdated.id) ?? outdated),
    );
  }
}

/** All servers lose power at once, and boot in a random order, each after more time than a failover takes, or at once. */
export async function cutPowerOfAll(cluster: SimCluster, users: VolumeOperators): Promise<void> {
  await cluster.during(users.backUpAll());
  await writeFor(cluster, cluster.random.next() * RETURN_MS);
  const before = volumesOf(cluster).filter(({ id }) => users.isPromised(id));
  for (const { name } of cluster.nodes) cluster.crash(name, true);
  for (const { name } of shuffled(cluster)) {
    await writeFor(cluster, cluster.random.next() < 0.6 ? REPLACED_AFTER_MS : 1_000);
    cluster.restart(name);
  }
  await writeFor(cluster, RETURN_MS);
  for (const { id, data } of before) {
    const after = cluster.view()?.volumes.get(id);
    if (after === undefined || isOutdated(after) || !isSameStamp(after.data?.stamp, data?.stamp))
      cluster.group.checker.violate(`generation lost: volume ${id} has not outlasted the power cut`);
  }
}

function volumesOf(cluster: SimCluster): Volume[] {
  return [...(cluster.view()?.volumes.all() ?? [])].filter(({ data }) => data !== undefined);
}
