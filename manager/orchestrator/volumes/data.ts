import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeCopy, VolumeData, VolumeStamp } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { locate } from './adoption.ts';
import { isOnNode } from './bindings.ts';
import { gatheredUses } from './sharing.ts';
import { isUnused, uidPrefixOf } from './unused.ts';
import { mayBeBound, needsFollowing } from './users.ts';
import type { Use } from './uses.ts';

/* Decides whether managers follow a volume, and where its data is. */

type Row = Pick<Volume, 'id' | 'users' | 'labels' | 'data' | 'copies' | 'operation' | 'wasRemoved'>;

/** Returns the `data` of a volume from now on; undefined if it is not followed. */
export function dataOf(view: StoreView, row: Row, uses: readonly Use[]): VolumeData | undefined {
  const data = row.data && withReports(view, row, withUse(view, row, row.data));
  if (row.operation !== undefined) return data;
  if (!isFollowed(row, data, uses)) return undefined;
  const known = data ?? { stamp: newStamp(view, row), state: 'new', isUnused: true };
  return known.nodeId === undefined ? { ...known, ...locate(view, row, usesAtData(row, uses)) } : known;
}

/** An ended task of a replica does not show where the data is: the folder of its node may have been merged and removed. */
function usesAtData(row: Row, uses: readonly Use[]): Use[] {
  const gathered = gatheredUses(row, uses).filter((use) => !mayBeBound(use));
  return [
    ...uses.filter(mayBeBound),
    ...gathered.map((use) => ({ ...use, tasks: use.tasks.filter(isOnNode) })),
  ];
}

function withUse(view: StoreView, row: Row, data: VolumeData): VolumeData {
  const { isUnused: _, ...used } = data;
  return isUnused(view, row) ? data : used;
}

function isFollowed(row: Row, data: VolumeData | undefined, uses: readonly Use[]): boolean {
  if (!volumeSettingsOf(row).follows) return false;
  if (data?.state === 'ready') return true;
  if (row.copies.some(({ folder }) => folder?.hasDriver)) return false;
  if (uses.some(needsFollowing) || gatheredUses(row, uses).length > 0) return true;
  // A new volume has nothing to protect, unless it was reset or a task is about to start with it.
  const isNeedless =
    data?.state === 'new' &&
    (data.stamp.generation === 1 || row.wasRemoved) &&
    (!data.nodeId || uses.length === 0);
  return data !== undefined && !isNeedless;
}

/** Returns a stamp that no other volume of this name has had: a cluster commits one plan per version in each epoch. */
function newStamp(view: StoreView, { wasRemoved }: Row): VolumeStamp {
  // In the first generation, a node would use a folder that it has already.
  return { uid: `${uidPrefixOf(view)}${view.version}`, generation: wasRemoved ? 2 : 1 };
}

/** Returns the data as its node, or a node with a newer generation, has reported it. */
function withReports(view: StoreView, row: Row, data: VolumeData): VolumeData {
  const newer = newerCopyOf(row);
  const { pendingLoad: _, copyCheck: _check, newerCopy: _copy, ...loaded } = confirmed(data);
  if (newer?.folder?.stamp)
    return { ...loaded, stamp: newer.folder.stamp, state: 'ready', nodeId: newer.nodeId };
  // While the former node is only down, it may be another machine that still writes.
  const isRemoved = data.nodeId !== undefined && !view.nodes.get(data.nodeId);
  const rejoined = isRemoved && !row.operation && (rejoinedCopyOf(row) ?? copyBesideOthersOf(view, row));
  if (rejoined) return { ...confirmed(data), nodeId: rejoined.nodeId };
  const own = row.copies.find(({ nodeId }) => nodeId === data.nodeId);
  return isSameStamp(own?.folder?.stamp, data.stamp) ? { ...data, state: 'ready' } : data;
}

export function confirmed({ isUnconfirmed: _, ...data }: VolumeData): VolumeData {
  return data;
}

/** Returns the copy with the newest generation, if the row has an older one: the managers were restored from a backup. */
export function newerCopyOf({ data, copies }: Row): VolumeCopy | undefined {
  const generationOf = ({ folder }: VolumeCopy): number =>
    folder?.stamp?.uid === data?.stamp.uid ? (folder?.stamp?.generation ?? 0) : 0;
  const newer = copies.filter((copy) => generationOf(copy) > (data?.stamp.generation ?? 0));
  return newer.sort((a, b) => generationOf(b) - generationOf(a))[0];
}

/**
 * Returns the only copy on another node that has the data's stamp: the machine has left the swarm and joined it again. An
 * empty one does not count, because a node that was chosen for a new volume and then given up has that stamp, too.
 */
export function rejoinedCopyOf(
  { data, copies }: Pick<Row, 'data' | 'copies'>,
  { countsUnmeasured = false } = {},
): VolumeCopy | undefined {
  const same = copies.filter(
    ({ nodeId, folder }) =>
      nodeId !== data?.nodeId &&
      isSameStamp(folder?.stamp, data?.stamp) &&
      (folder?.sizeBytes ?? countsUnmeasured),
  );
  return data?.state === 'ready' && same.length === 1 ? same[0] : undefined;
}

/** Returns a copy with the data's stamp, even an empty one, on the node with which another volume of its service has rejoined. */
function copyBesideOthersOf(
  { volumes }: StoreView,
  { id, users, data, copies }: Row,
): VolumeCopy | undefined {
  const others = users
    .flatMap(({ serviceId }) => volumes.byService(serviceId))
    .filter((other) => other.id !== id);
  const former = others.filter((other) => other.data?.nodeId === data?.nodeId);
  return copies.find(
    ({ nodeId, folder }) =>
      isSameStamp(folder?.stamp, data?.stamp) &&
      former.some((other) => rejoinedCopyOf(other)?.nodeId === nodeId),
  );
}
