import type { TaskId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { isOlder } from '#proto/types/volumes/copies.ts';
import { awaitsWitnesses, holdsTasks, isSameStamp } from '#proto/types/volumes/rules.ts';
import type { StandbyCopy, VolumeData, VolumeStamp } from '#proto/types/volumes/volume.ts';
import type { LocalVolume } from '../disk.ts';
import { hasData, isOutdated, nextChange, ownOperation, type VolumeFacts } from './next-change.ts';

/** Why a task cannot use a volume now. Users read the reason in `docker service ps`. */
export interface Objection {
  /** Waiting does not help, so the task ends. */
  readonly isFinal: boolean;
  readonly reason: string;
}

/** Returns why a task that is bound to the volume may not be prepared or started on this node. */
export function objectionTo(facts: VolumeFacts, dataPath: string): Objection | undefined {
  const { self, volume, local } = facts;
  if (volume?.data === undefined) return undefined;
  const { id: name, data, operation } = volume;
  const wait = (what: string): Objection => ({ isFinal: false, reason: `waiting for ${what}` });
  const isUsable = data.nodeId === self && hasData(local, data.stamp);
  const mayBringData = !isUsable && ['move', 'failover', 'restore'].includes(ownOperation(facts)?.kind ?? '');
  if (holdsTasks(operation) || mayBringData) return wait(`the ${operation?.kind} of volume ${name}`);
  if (local.hasDriver && data.state !== 'ready') return undefined;
  if (isUsable) {
    const awaited = awaitedForData(facts);
    return awaited === undefined ? undefined : wait(awaited);
  }
  if (
    data.nodeId === undefined ||
    isSameStamp(local.removed, data.stamp) ||
    isOlder(data.stamp, local.folder?.stamp)
  )
    return wait(`the managers to decide where volume ${name} is`);
  if (data.nodeId !== self)
    return { isFinal: true, reason: `volume ${name} has its data on node ${data.nodeId}` };
  if (nextChange(facts) !== undefined) return wait(`the directory of volume ${name}`);
  return { isFinal: true, reason: lostData(name, data, local, dataPath) };
}

/** Returns what a task must await although the folder has the right stamp. */
function awaitedForData(facts: VolumeFacts): string | undefined {
  const { id: name, data } = facts.volume ?? {};
  if (data?.state === 'new') return `the managers to record volume ${name}`;
  if (isOutdated(facts)) return `a decision: ${outdatedData(name ?? '')}`;
  return awaitsWitnesses(data)
    ? `the check that no other node and no backup has a newer copy of volume ${name}`
    : undefined;
}

export function outdatedData(name: string): string {
  return `volume ${name} has older data than it has had, as from a snapshot. "shoal status" names the ways on`;
}

/** Returns what is wrong with the folder on the node that should have the data, and the ways out. */
export function lostData(name: string, data: VolumeData, local: LocalVolume, dataPath: string): string {
  const mountPoint = local.folder?.mountPoint;
  if (mountPoint !== undefined && data.state === 'new') return mountedOver(name, mountPoint);
  const waysOut = `put the files back or mount their disk. "shoal volume inspect ${name}" names the other ways out`;
  return `volume ${name}: ${mismatch(data, local, dataPath)}: ${waysOut}`;
}

function mismatch({ stamp }: VolumeData, { folder, hasDriver }: LocalVolume, dataPath: string): string {
  if (hasDriver) return 'expected its data, found a volume with mount options or a plugin';
  if (folder === undefined || folder.content === 'missing') return `its data is missing from ${dataPath}`;
  const expected = `expected generation ${stamp.generation} in ${dataPath}`;
  if (folder.stamp === undefined) return `${expected}, found a directory without a stamp`;
  if (folder.stamp.uid !== stamp.uid) return `${expected}, found another volume of that name`;
  return `${expected}, found generation ${folder.stamp.generation}`;
}

/** Returns why this node's standby copy is not the one that a failover wants, up to its path. Copies of 0.6.0 have only an id. */
export function standbyFaultOf(
  { standby }: LocalVolume,
  { uid }: VolumeStamp,
  wanted: StandbyCopy | undefined,
): string | undefined {
  if (standby?.stamp.uid !== uid) return 'missing from';
  const isBehind =
    standby.mark && wanted?.mark ? isOlder(standby.mark, wanted.mark) : standby.id < (wanted?.id ?? 0);
  return isBehind ? 'older than the managers have recorded, as from a snapshot. It is in' : undefined;
}

/** Returns why this node cannot put another generation in the place of its folder. */
export function replacementObstacle(name: string, { folder, hasDriver }: LocalVolume): string | undefined {
  if (hasDriver)
    return `volume ${name}: the node has a volume of this name with mount options or a plugin: remove it there, or choose another node`;
  return folder?.mountPoint === undefined ? undefined : mountedOver(name, folder.mountPoint);
}

function mountedOver(name: string, mountPoint: string): string {
  return `volume ${name}: a file system is mounted at ${mountPoint}, so the directory cannot be replaced or deleted: unmount it first`;
}

/** Returns why a task may not start with restored files whose dump is not loaded. */
export function loadObjectionTo(
  { id, data, operation }: AssignedVolume,
  taskId: TaskId,
): Objection | undefined {
  if (data?.pendingLoad === undefined || operation?.load?.admitted.includes(taskId)) return undefined;
  const hint =
    operation === undefined && data.pendingLoad.triedWith ? ', which has failed: see "shoal status"' : '';
  return { isFinal: false, reason: `waiting for the restore of volume ${id}${hint}` };
}
