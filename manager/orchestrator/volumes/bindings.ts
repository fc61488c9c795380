import { memoize } from '#proto/base/memoize.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Revision } from '#proto/types/objects.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { isBoundTo, isNamedFolder, type NamedMount, namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';

/* Finds the volumes of a task, and the tasks of a volume. */

/** The fields of a task that decide which volumes it mounts. */
export type MountingTask = Pick<LazyTask, 'serviceId' | 'specVersion' | 'slot'>;

/** Expanding templates is slow, and controllers ask for the mounts of each task in every pass. */
const mountsBySlot = memoize(new WeakMap<Revision, (slot: number) => readonly NamedMount[]>(), (revision) => {
  const mounts = revision.task.container.mounts?.filter(isNamedFolder) ?? [];
  if (mounts.some((mount) => JSON.stringify(mount).includes('{{')))
    return memoize(new Map<number, readonly NamedMount[]>(), (slot) => namedMountsOf(revision, slot));
  return () => mounts;
});

/** Returns the named volumes that a task mounts. */
export function mountsOf(
  view: StoreView,
  { serviceId, specVersion, slot }: MountingTask,
): readonly NamedMount[] {
  const revision = view.revision(serviceId, specVersion);
  return revision === undefined ? [] : mountsBySlot(revision)(slot);
}

/** Returns how a task mounts a volume, preferring a writable mount; undefined if it does not. */
export function mountOf(view: StoreView, task: MountingTask, name: string): NamedMount | undefined {
  const mounts = mountsOf(view, task).filter(({ source }) => source === name);
  return mounts.find(({ readOnly }) => !readOnly) ?? mounts[0];
}

function volumeNamesOf(view: StoreView, task: MountingTask): string[] {
  return [...new Set(mountsOf(view, task).map(({ source }) => source))];
}

/** Returns the volumes whose data a task must have on its node. */
export function boundVolumesOf(view: StoreView, task: MountingTask): Volume[] {
  if (view.volumes.size === 0) return [];
  return volumeNamesOf(view, task)
    .flatMap((name) => view.volumes.get(name) ?? [])
    .filter((row) => isBoundTo(row, task));
}

/** Returns the tasks that are bound to a volume and have not ended, also those that have no node or were asked to stop. */
export function boundTasksOf(view: StoreView, volume: Volume): LazyTask[] {
  return volume.users
    .flatMap(({ serviceId, isBound }) => (isBound && tasksByVolume(view, serviceId).get(volume.id)) || [])
    .filter((task) => !isOver(task) && isBoundTo(volume, task));
}

type TasksByVolume = ReadonlyMap<string, readonly LazyTask[]>;

function newIndexes(): WeakMap<readonly LazyTask[], TasksByVolume> {
  return new WeakMap();
}

/** Returns the tasks of a service by the names of the volumes that they mount. Cached until a task of the service changes. */
export function tasksByVolume(view: StoreView, id: ServiceId): TasksByVolume {
  const index = (tasks: readonly LazyTask[]): TasksByVolume => {
    const byName = new Map<string, LazyTask[]>();
    for (const task of tasks)
      for (const name of volumeNamesOf(view, task)) {
        if (!byName.has(name)) byName.set(name, []);
        byName.get(name)?.push(task);
      }
    return byName;
  };
  return memoize(view.cached(newIndexes), index)(view.tasks.lazyByService(id));
}

/** Whether a task was assigned to a node and has not ended. */
export function isOnNode({ state }: Pick<LazyTask, 'state'>): boolean {
  return state >= TaskState.Assigned && !isTerminal(state);
}
