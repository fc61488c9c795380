import type { ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames, fullNamesOf } from '#proto/types/stacks.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { commandTaskOf } from '#proto/types/volumes/rules.ts';
import type { LoadTasks, Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { withPrerequisites } from '../../steps.ts';
import { boundTasksOf, mountOf } from '../bindings.ts';
import { settingLabelsOf, settingsOfVolume } from './operation.ts';

/* Chooses the tasks that may start while the dumps of restored volumes are loaded. */

/** Returns the tasks that are bound to one of the volumes, and are to run. */
export function wantedTasksOf(view: StoreView, volumes: readonly Volume[]): LazyTask[] {
  return volumes.flatMap((volume) => boundTasksOf(view, volume)).filter((task) => !isAskedToStop(task));
}

/** Returns the task for a volume's restore command; undefined without either. A task that was chosen stays so. */
export function loaderOf(view: StoreView, volume: Volume): LazyTask | undefined {
  if (!settingsOfVolume(view, volume).restoreCommand) return undefined;
  const tasks = wantedTasksOf(view, [volume]).filter((task) => !isOfJob(view, task));
  const chosen = tasks.find(({ task }) => task.id === volume.operation?.load?.taskId);
  const candidates = tasks.flatMap((task) => {
    const revision = view.revision(task.serviceId, task.specVersion);
    const writes = !mountOf(view, task, volume.id)?.readOnly;
    return revision ? { task, revision, writes, name: `${revision.serviceName}.${task.slot}` } : [];
  });
  return chosen ?? commandTaskOf(settingLabelsOf(view, volume), candidates)?.task;
}

/** `unit` has the volumes that are loaded together. Their other tasks wait, so that a new attempt loses no write. */
export function loadTasksOf(view: StoreView, volume: Volume, unit: readonly Volume[]): LoadTasks {
  const loaders = unit.flatMap((each) => loaderOf(view, each) ?? []);
  const needed = neededBy(view, loaders);
  // A deployment creates the service that loads only after those that it depends on.
  const comesFirst = (task: LazyTask): boolean =>
    loaders.length === 0 && (isOfJob(view, task) || unit.some((each) => lacksService(view, each)));
  const admitted = wantedTasksOf(view, [volume])
    .filter((task) => loaders.includes(task) || needed.has(task.serviceId) || comesFirst(task))
    .map(({ task }) => task.id);
  const taskId = loaderOf(view, volume)?.task.id;
  return { ...(taskId && { taskId }), admitted: admitted.sort() };
}

/** Returns why the dumps of these volumes would wait for each other. */
export function whyLoadsBlock(view: StoreView, unit: readonly Volume[]): string | undefined {
  const loaders = unit.flatMap((each) => loaderOf(view, each) ?? []);
  const needed = neededBy(view, loaders);
  const first = loaders.find(({ serviceId }) => needed.has(serviceId));
  const name = first && view.services.get(first.serviceId)?.spec.name;
  return (
    name &&
    `service ${name} and one that depends on it share a volume, and both have a restore command: run both commands in one service`
  );
}

/** Returns what keeps the restore command from running, as far as the managers know. */
export function whyLoadWaits(view: StoreView, volume: Volume): string | undefined {
  const { restoreCommand, commandService = 'a service' } = settingsOfVolume(view, volume);
  if (volume.operation?.step !== 'load' || !restoreCommand) return undefined;
  const loader = loaderOf(view, volume);
  if (loader === undefined) return `no task of ${commandService} can run the restore command`;
  const { error, fault } = loader.task.status;
  return error && (fault || loader.state < TaskState.Starting)
    ? `its task is not ready: ${error}`
    : undefined;
}

function isOfJob({ services }: StoreView, { serviceId }: LazyTask): boolean {
  const spec = services.get(serviceId)?.spec;
  return spec !== undefined && isJob(spec.mode);
}

function lacksService(view: StoreView, volume: Volume): boolean {
  const { commandService } = settingsOfVolume(view, volume);
  return (
    commandService !== undefined && !findByNames(view.services, fullNamesOf(commandService, volume.labels))
  );
}

/** Returns the services on which these tasks depend or whose namespaces they join, also through others. */
function neededBy(view: StoreView, tasks: readonly LazyTask[]): Set<ServiceId> {
  const services = tasks.flatMap(({ serviceId }) => view.services.get(serviceId) ?? []);
  const needed = services.flatMap((own) =>
    [...withPrerequisites(view, [own])].filter((each) => each !== own),
  );
  return new Set(needed.map(({ id }) => id));
}
