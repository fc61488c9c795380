import { memoize } from '#proto/base/memoize.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Revision } from '#proto/types/objects.ts';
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

/** Returns the volumes whose data a task must have on its node. */
export function boundVolumesOf(view: StoreView, task: MountingTask): Volume[] {
  if (view.volumes.size === 0) return [];
  const names = new Set(mountsOf(view, task).map(({ source }) => source));
  return [...names].flatMap((name) => view.volumes.get(name) ?? []).filter((row) => isBoundTo(row, task));
}

/** Returns the tasks that are bound to a volume and have not ended, also those that have no node or were asked to stop. */
export function boundTasksOf(view: StoreView, volume: Volume): LazyTask[] {
  const mountsIt = (task: LazyTask): boolean =>
    mountsOf(view, task).some(({ source }) => source === volume.id);
  return volume.users
    .flatMap(({ serviceId, isBound }) => (isBound ? view.tasks.lazyByService(serviceId) : []))
    .filter((task) => !isOver(task) && isBoundTo(volume, task) && mountsIt(task));
}
