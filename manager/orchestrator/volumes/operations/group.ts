import { taskVersionOf } from '#proto/types/job-schedule.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { Volume, VolumeUser } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../../../store/view.ts';
import { partnersOf } from '../../dependencies/partners.ts';
import { boundTasksOf, boundVolumesOf, type MountingTask, mountOf, tasksByVolume } from '../bindings.ts';

/* Finds the volumes that must be on one node, and the tasks that will run there. */

/** Returns a volume and all that share tasks with it, directly or through other volumes; in order of their names. */
export function groupOf(view: StoreView, volume: Volume): Volume[] {
  const group = new Map([[volume.id, volume]]);
  // The loop also visits the entries that it adds.
  for (const member of group.values())
    for (const task of [...nextTasksOf(view, [member]), ...boundTasksOf(view, member)])
      for (const other of boundVolumesOf(view, task)) group.set(other.id, other);
  return [...group.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/**
 * Returns one task with the current spec for each slot that is bound to one of the volumes. A service that is scaled to 0
 * counts, so that it can run again where the data is; a job counts only while it has a task. Tasks that share namespaces with
 * these count, too.
 */
export function nextTasksOf(view: StoreView, volumes: readonly Volume[]): MountingTask[] {
  const tasks = volumes.flatMap((volume) =>
    volume.users.flatMap((user) => nextTasksOfUser(view, volume, user)),
  );
  tasks.push(...tasks.flatMap((task) => partnersOf(view, task)));
  return [...new Map(tasks.map((task) => [`${task.serviceId} ${task.slot}`, task])).values()];
}

function nextTasksOfUser(view: StoreView, volume: Volume, user: VolumeUser): MountingTask[] {
  const service = view.services.get(user.serviceId);
  if (!user.isBound || service === undefined || service.pendingDelete) return [];
  const find = (slots: readonly number[]): MountingTask[] =>
    slots
      .map((slot) => ({ serviceId: service.id, specVersion: taskVersionOf(service), slot }))
      .filter((task) => mountOf(view, task, volume.id) !== undefined);
  if (user.slot !== undefined) return find([user.slot]);
  // A service may have a volume for each of many slots. All are searched only if no task mounts this one.
  const mounting = find(slotsOf(service, tasksByVolume(view, service.id).get(volume.id) ?? []));
  if (mounting.length > 0) return mounting;
  const all = find(slotsOf(service, view.tasks.lazyByService(service.id)));
  return all.length > 0 || isJob(service.spec.mode) ? all : find([1]);
}

/** Returns the slots of these tasks that will have a task again. */
function slotsOf({ spec }: Service, tasks: readonly LazyTask[]): number[] {
  const stays = (task: LazyTask): boolean =>
    isJob(spec.mode) ? !isOver(task) && !isAskedToStop(task) : task.desired < TaskState.Remove;
  return tasks.filter(stays).map(({ slot }) => slot);
}
