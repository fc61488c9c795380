import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import { isOneOff, settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { UpdateOrder } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { overlapsOn } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isDead } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { keepsHost } from '../dependencies/joins.ts';
import { awaitsRestart } from '../inheritance.ts';
import { type ServiceState, updateOrderOf } from '../service-state.ts';
import type { Slot } from '../slots.ts';
import { boundTasksOf, boundVolumesOf, isOnNode, type MountingTask, mountOf } from './bindings.ts';

/* A task and its successor never run at the same time on one followed volume, if one of them can write to it. */

/**
 * Returns the update order of a slot: stop-first if its tasks write to a volume that allows no overlap, would share a host, or
 * pass their own files on.
 */
export function slotOrderOf(state: ServiceState, { key, tasks }: Slot): UpdateOrder {
  const { view, service } = state;
  if (tasks.some((task) => !isDead(task) && keepsHost(view, task) && state.isOutdated(task)))
    return 'stop-first';
  if (tasks.some((task) => !isDead(task) && awaitsRestart(view, service, task))) return 'stop-first';
  const order = updateOrderOf(service);
  if (order === 'stop-first' || view.volumes.size === 0 || typeof key !== 'number') return order;
  const next = { serviceId: service.id, specVersion: service.specVersion, slot: key };
  const isWriter = (task: MountingTask): boolean =>
    exclusiveVolumesOf(view, task).some(({ id }) => writes(view, task, id));
  return [next, ...tasks.filter((task) => !isDead(task))].some(isWriter) ? 'stop-first' : order;
}

/**
 * Whether another task of its slot has not ended on a task's node, and shares a volume with it. There is no time limit, and a
 * node that is down is no exception: the other task may be running still.
 */
export function waitsForWriter(view: StoreView, { tasks }: Slot, task: Task): boolean {
  const volumes = task.nodeId === undefined ? [] : exclusiveVolumesOf(view, task);
  const others = tasks.filter((other) => other !== task && other.nodeId === task.nodeId && !isDead(other));
  return volumes.some(({ id }) => others.some((other) => conflicts(view, task, other, id)));
}

/**
 * Returns a task that must end before a pending task may be assigned: an earlier task of its slot, or a task whose service
 * or slot has given up the volume. Services that name one volume at the same time share it on purpose; one-off tasks only
 * with the label `shoal.one-off-overlaps`.
 */
export function blockingWriterOf(
  view: StoreView,
  task: Task,
  volumes: readonly Volume[],
): { readonly writer: LazyTask; readonly volume: Volume } | undefined {
  for (const volume of volumes.filter(isExclusive)) {
    const precedes = (other: LazyTask): boolean => {
      if (other.serviceId === task.serviceId && overlapsOn(volume, task)) return false;
      const isOfSlot = other.serviceId === task.serviceId && other.slot === task.slot;
      // A task that is held in state Ready is prepared meanwhile; `waitsForWriter` delays its start.
      if (isOfSlot && other.desired < TaskState.Remove) return task.desired !== TaskState.Ready;
      return hasLeft(view, other, volume.id);
    };
    const bound = boundTasksOf(view, volume);
    const writer =
      bound
        .filter((other) => isOnNode(other) && other.nodeId === volume.data?.nodeId)
        .find((other) => precedes(other) && conflicts(view, task, other, volume.id)) ??
      bound.find((other) => takesTurnAfter(view, task, other, volume));
    if (writer !== undefined) return { writer, volume };
  }
  return undefined;
}

/** Whether two writers include a one-off task, and `other` goes first. Of two without a node, a service's task does. */
function takesTurnAfter(view: StoreView, task: Task, other: LazyTask, volume: Volume): boolean {
  if (overlapsOn(volume, task) || overlapsOn(volume, other)) return false;
  const name = volume.id;
  const specs = [task, other].map(({ serviceId }) => view.services.get(serviceId)?.spec);
  if (specs.some((spec) => settingsOf(spec).oneOffOverlaps)) return false;
  const [isTaskOneOff, isOtherOneOff] = specs.map(isOneOff);
  if (!(isTaskOneOff || isOtherOneOff) || !writes(view, task, name) || !writes(view, other, name))
    return false;
  return isOnNode(other) || !isOtherOneOff || (isTaskOneOff === true && other.task.id < task.id);
}

/** Whether a volume allows one writer only, and has one that was not asked to stop. */
export function hasWriter(view: StoreView, name: string): boolean {
  const volume = view.volumes.get(name);
  if (volume === undefined || !isExclusive(volume)) return false;
  return boundTasksOf(view, volume).some(
    (task) => task.desired < TaskState.Shutdown && writes(view, task, name) && !overlapsOn(volume, task),
  );
}

function hasLeft(view: StoreView, { serviceId, slot, desired }: LazyTask, name: string): boolean {
  const service = view.services.get(serviceId);
  if (service === undefined || service.pendingDelete || desired === TaskState.Remove) return true;
  return mountOf(view, { serviceId, specVersion: service.specVersion, slot }, name) === undefined;
}

function exclusiveVolumesOf(view: StoreView, task: MountingTask): Volume[] {
  return boundVolumesOf(view, task).filter((volume) => isExclusive(volume) && !overlapsOn(volume, task));
}

function isExclusive(volume: Volume): boolean {
  return !volumeSettingsOf(volume).allowsOverlap;
}

/** Whether `other` mounts a volume of `task`, and one of the two can write to it. */
function conflicts(view: StoreView, task: MountingTask, other: MountingTask, name: string): boolean {
  return mountOf(view, other, name) !== undefined && (writes(view, task, name) || writes(view, other, name));
}

function writes(view: StoreView, task: MountingTask, name: string): boolean {
  const mount = mountOf(view, task, name);
  return mount !== undefined && !mount.readOnly;
}
