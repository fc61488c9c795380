import type { LazyTask } from '#proto/types/lazy-task.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { tasksByVolume } from './bindings.ts';

/* If nodes reject the first task of a new volume, it may try other nodes, because there is no data to keep yet. */

type Row = Pick<Volume, 'id' | 'users' | 'data' | 'copies' | 'operation'>;

/** Returns how the uids begin that the cluster gives to volumes in this epoch. */
export function uidPrefixOf({ cluster }: StoreView): string {
  return `${cluster?.id}-${cluster?.epoch}-`;
}

/**
 * Whether no task can have written to a volume since its creation. Tasks are deleted, so the leader removes `data.isUnused`
 * for good at the first doubt. Managers that were restored from a backup have a new epoch, and may have forgotten a start.
 */
export function isUnused(view: StoreView, row: Row): boolean {
  const { users, data, operation } = row;
  if (!data?.isUnused || data.state === 'found' || operation !== undefined) return false;
  if (!data.stamp.uid.startsWith(uidPrefixOf(view))) return false;
  if (users.length === 0 || users.some(({ isBound, slot }) => !isBound || slot !== undefined)) return false;
  // A task that is asked to stop may have started on a node that could not report it.
  return tasksWithNodeOf(view, row).every(
    (task) => isRejected(task) || (task.state < TaskState.Starting && !isAskedToStop(task)),
  );
}

/** Whether a volume is unused, has no files as far as is known, and nodes have rejected each of its tasks. */
export function isUnusedAndRejected(view: StoreView, row: Row): boolean {
  if (!isUnused(view, row) || dataFolderOf(row)?.sizeBytes) return false;
  const tasks = tasksWithNodeOf(view, row);
  return tasks.length > 0 && tasks.every(isRejected);
}

function tasksWithNodeOf(view: StoreView, { id, users }: Row): LazyTask[] {
  return users
    .flatMap(({ serviceId }) => tasksByVolume(view, serviceId).get(id) ?? [])
    .filter(({ state }) => state >= TaskState.Assigned);
}

function isRejected({ state }: LazyTask): boolean {
  return state === TaskState.Rejected;
}
