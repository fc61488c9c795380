import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob, isWrittenVolume, type ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isCut } from '#proto/types/volumes/first-start.ts';
import { hostFoldersOf } from '#proto/types/volumes/host-folders.ts';
import { isActive } from '#scheduler/slots.ts';
import type { StoreView } from '../store/view.ts';
import { joinersOf } from './dependencies/partners.ts';
import { firstStartAt, isRecorded, keyOf, type Place, placesOf } from './first-starts/records.ts';
import { restartPolicyOf } from './roles.ts';
import { isStarting } from './slots.ts';
import { boundVolumesOf, mountsOf } from './volumes/bindings.ts';

/*
 * Tells which tasks must not be stopped as Swarm would stop them. The entrypoints of databases initialise only an empty
 * directory, so a first start that is cut short leaves half of the data for good.
 */

/** Longer than a database is usually busy with a checkpoint, a dump or its recovery. */
const UNHEALTHY_WRITER_MS = 5 * 60_000;
/** The search for predecessors takes time in proportion to the service's tasks, for each of them. */
const TASKS_MAX = 1_000;

/** Returns the named volumes and the host's directories to which the tasks of a spec can write. */
export function writtenDataOf(spec: Pick<ServiceSpec, 'task'>): string[] {
  const volumes = (spec.task.container.mounts ?? [])
    .filter(isWrittenVolume)
    .flatMap(({ source }) => source ?? []);
  return [...volumes, ...hostFoldersOf(spec).flatMap(({ path, writes }) => (writes ? path : []))];
}

/** Like `followsCompose`, also for the jobs of deployments, which have no label for that. */
export function hasComposeLifecycle(view: StoreView, { id, spec, specVersion }: Service): boolean {
  if (!isJob(spec.mode) || isScheduled(spec) || settingsOf(spec).lifecycle) return followsCompose(spec);
  return view.revision(id, specVersion)?.deployment !== undefined;
}

/** Whether a service of `shoal deploy` writes data that outlives its tasks. */
export function keepsData(view: StoreView, service: Service): boolean {
  return hasComposeLifecycle(view, service) && writtenDataOf(service.spec).length > 0;
}

/** Returns how long a task of the service may be unhealthy before its node stops it; false for no limit. */
export function unhealthyMsMaxOf(view: StoreView, service: Service): number | false {
  const { spec } = service;
  const { unhealthyMsMax } = settingsOf(spec);
  if (unhealthyMsMax !== undefined) return unhealthyMsMax;
  // A migration inherits the health check of the application's image, and can never pass it.
  if (isJob(spec.mode)) return hasComposeLifecycle(view, service) ? false : 0;
  // No other task would take its place.
  if (followsCompose(spec) && restartPolicyOf(service).condition === 'none') return false;
  return keepsData(view, service) ? UNHEALTHY_WRITER_MS : 0;
}

/** Whether a task fails its health check, and its node lets it run. */
export function isUnhealthy(task: Task): boolean {
  return task.status.fault === 'unhealthy' && isActive(task);
}

/** Whether a task has data whose first start has not finished, or is the task that has finished it. */
export function isFirstWithData(view: StoreView, task: Task): boolean {
  const service = view.services.get(task.serviceId);
  if (service === undefined || !keepsData(view, service)) return false;
  return placesOf(view, task).some((place) => isFirstAt(view, task, place));
}

/** Nothing is stored of the runs of a step, nor of a node's data after its first start. The task before tells of those. */
export function isFirstAt(view: StoreView, task: Task, place: Place): boolean {
  const service = view.services.get(task.serviceId);
  const start = service && isRecorded(service) ? firstStartAt(view, place) : undefined;
  if (start !== undefined)
    return start.state === 'begun' || (!isCut(start) && start.taskIds.includes(task.id));
  return !predecessorsOf(view, task).some((before) =>
    placesOf(view, before).some((had) => keyOf(had) === keyOf(place)),
  );
}

/** Whether the process of a task may be initialising its data, and has not become healthy yet. */
export function isInFirstStart(view: StoreView, task: Task): boolean {
  return isStarting(task) && isFirstWithData(view, task);
}

export function hasFirstStart(view: StoreView, service: Service): boolean {
  return (
    keepsData(view, service) && view.tasks.byService(service.id).some((task) => isInFirstStart(view, task))
  );
}

/** Whether the end of a service's tasks would cut a first start short: its own, or one in its namespaces. */
export function hostsFirstStart(view: StoreView, service: Service): boolean {
  return [service, ...joinersOf(view, service)].some((each) => hasFirstStart(view, each));
}

/** The managers do not know the check of an image. */
export function hasHealthCheck({ task }: Pick<ServiceSpec, 'task'>): boolean {
  return (task.container.healthcheck?.test?.[0] ?? 'NONE') !== 'NONE';
}

/** Whether a task follows one that was healthy, and has no new data. */
export function replacesHealthy(view: StoreView, task: Task): boolean {
  return (
    predecessorsOf(view, task).some((before) => hasVolumesOf(view, task, before)) &&
    !isFirstWithData(view, task)
  );
}

/** Returns the other tasks of a task's slot that have been healthy. */
export function predecessorsOf({ tasks }: StoreView, task: Task): Task[] {
  if (tasks.serviceTaskCount(task.serviceId) > TASKS_MAX) return [];
  return tasks
    .lazyByService(task.serviceId)
    .filter(
      ({ slot, nodeId, state }) =>
        state >= TaskState.Running && slot === task.slot && (slot > 0 || nodeId === task.nodeId),
    )
    .map((other) => other.task)
    .filter(({ id, status }) => id !== task.id && status.startedAtMs !== undefined);
}

function hasVolumesOf(view: StoreView, task: Task, before: Task): boolean {
  const [had, bound] = [mountsOf(view, before), boundVolumesOf(view, task)];
  return mountsOf(view, task).every(({ source }) => {
    if (!had.some((mount) => mount.source === source)) return false;
    const volume = bound.find(({ id }) => id === source);
    if (volume === undefined) return task.nodeId === before.nodeId;
    const isReplaced = volume.outcomes.some(
      ({ kind, error, endedAtMs: atMs }) =>
        (kind === 'reset' || kind === 'restore') &&
        !error &&
        atMs >= (before.status.startedAtMs ?? before.status.atMs),
    );
    return volume.data?.state === 'ready' && !volume.data.isUnused && !volume.data.pendingLoad && !isReplaced;
  });
}
