import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import {
  hasCrashedFirstStart,
  isFirstWithData,
  keepsData,
  namedDirectoriesOf,
  writtenDataOf,
} from '../../orchestrator/lifecycle.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { isCurrent } from '../../orchestrator/rollout/readiness.ts';
import { activeOf } from '../../orchestrator/slots.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { mayEnd, stepMsMaxOf, stepsEndAtMs, withPrerequisites } from '../../orchestrator/steps.ts';
import type { StoreView } from '../../store/view.ts';
import { hindersRollback } from './conflicts.ts';
import type { StepInput } from './step.ts';
import { changesTasks } from './wanted-spec.ts';

/* Decides which tasks a rollback spares, because stopping them could leave data half written. Compose stops none. */

/** Returns the service of an entry if the deployment has created it, and has yet to remove it. */
export function newService(
  { view }: StepInput,
  { serviceId, before, action, isLeft }: ChangedService,
): Service | undefined {
  return before !== undefined || action === 'restart' || isLeft ? undefined : presentService(view, serviceId);
}

/**
 * Whether a service may be filling a volume or directory that the stack did not have. A passed health check does not prove the opposite:
 * `pg_isready` accepts the temporary server of an import. An open port does, so such a service yields to an old version.
 */
export function mayFillData(input: StepInput, entry: ChangedService): boolean {
  const { view, deployment } = input;
  const service = presentService(view, entry.serviceId);
  if (service === undefined || !keepsData(view, service)) return false;
  const oldSpecs = oldSpecsOf(input);
  const oldData = oldSpecs.flatMap(writtenDataOf);
  const oldSlots = entry.before?.mode.kind === 'replicated' ? entry.before.mode.replicas : undefined;
  const oldDirectories = oldSpecs.flatMap(namedDirectoriesOf);
  const hasNewDirectory = namedDirectoriesOf(service.spec).some((path) => !oldDirectories.includes(path));
  const hasNewData = ({ slot, status }: Task): boolean =>
    (hasNewDirectory && status.state < TaskState.Running) ||
    writtenDataOf(service.spec).some(
      (name) => !oldData.includes(name) || (name.includes('{{') && slot > (oldSlots ?? slot)),
    );
  const yields =
    entry.before !== undefined ||
    (routesOf(service.spec).length > 0 && oldSpecs.some((spec) => routesOf(spec).length > 0)) ||
    deployment.status.changed.some(({ before }) => before && hindersRollback(input, service, before));
  // Without a health check, a task that crashed at once has counted as healthy. Its successor may do the whole import.
  const isFirst = (task: Task): boolean =>
    isFirstWithData(view, task) || hasCrashedFirstStart(view, service, 0);
  return workingTasksOf(input, service).some(
    (task) => hasNewData(task) && isFirst(task) && !(yields && listens(task)),
  );
}

/** Returns the specs that the stack had before the deployment. */
function oldSpecsOf({ view, deployment: { stack, status } }: StepInput): ServiceSpec[] {
  const written = status.changed.filter(({ action }) => action !== 'restart');
  const others = servicesOfStack(view, stack).filter(
    ({ spec }) => !written.some(({ name }) => name === spec.name),
  );
  return [...written.flatMap(({ before }) => before ?? []), ...others.map(({ spec }) => spec)];
}

/** A task with routes counts as running only once it listens. */
function listens({ status }: Task): boolean {
  return status.state === TaskState.Running && Boolean(status.openPorts?.length || status.imagePorts);
}

/** Returns the tasks of the new spec whose process runs or may begin at any moment, without the restarts of the failed service. */
function workingTasksOf({ view, deployment }: StepInput, service: Service): Task[] {
  const { failure } = deployment.status;
  const state = stateOf(view, service);
  const works = ({ id, status, attempt }: Task): boolean =>
    failure?.service === service.spec.name
      ? status.state >= TaskState.Starting && (!attempt || id === failure.task?.id)
      : status.state >= TaskState.Assigned;
  return state.slots
    .flatMap((slot) => [...activeOf(slot), ...(slot.lost ?? [])])
    .filter((task) => task.desired > TaskState.Ready && isCurrent(state, task) && works(task));
}

/**
 * Returns until when a service is left to finish its work on data after another one has failed: a new version may convert its
 * volume while it starts, and a step may migrate a database. Returns 0 if it has no such work, or the user has aborted.
 */
export function busyUntilMs(input: StepInput, entry: ChangedService): number {
  const { view, deployment } = input;
  const { failure, abortRequested, stageSinceMs } = deployment.status;
  const service = presentService(view, entry.serviceId);
  if (service === undefined || abortRequested || !stopsTasks(entry, service)) return 0;
  const involved = [...withPrerequisites(view, [service])];
  if (involved.some(({ spec }) => spec.name === failure?.service)) return 0;
  const limitMs = workingTasksOf(input, service).reduce(
    (ms, task) => Math.max(ms, workMsMaxOf(view, service, task)),
    0,
  );
  return limitMs && stageSinceMs + limitMs;
}

/**
 * Returns the running steps of a deployment, such as migrations, with the time until which each delays a successor that has
 * waited since `sinceMs`. As in a rollback, an abort ends the wait, and so does a failure of what the step needs.
 */
export function awaitedSteps(
  view: StoreView,
  { status }: Deployment,
  sinceMs: number,
): { readonly name: string; readonly untilMs: number }[] {
  if (status.abortRequested) return [];
  const hasFailed = ({ spec }: Service): boolean => spec.name === status.failure?.service;
  return status.changed
    .flatMap(({ serviceId }) => presentService(view, serviceId) ?? [])
    .filter((service) => ![...withPrerequisites(view, [service])].some(hasFailed))
    .map((service) => ({ name: service.spec.name, untilMs: stepsEndAtMs(stateOf(view, service), sinceMs) }))
    .filter(({ untilMs }) => untilMs > sinceMs);
}

function stopsTasks({ before }: ChangedService, service: Service): boolean {
  return (
    before === undefined ||
    isJob(service.spec.mode) ||
    changesTasks(service, before) ||
    !sameValue(before.mode, service.spec.mode)
  );
}

function workMsMaxOf(view: StoreView, service: Service, task: Task): number {
  const mayConvert = !task.attempt && task.status.state < TaskState.Running && keepsData(view, service);
  return mayConvert ? settingsOf(service.spec).updateDeadlineMs : stepMsMaxOf(view, service, task);
}

/** Returns the entry of a service whose new tasks are stopped now, marked if that may leave data half written. */
export function markedIfCutShort(input: StepInput, entry: ChangedService, service: Service): ChangedService {
  const { view, deployment } = input;
  const { failure } = deployment.status;
  const failed =
    failure?.service === entry.name && failure.task ? view.tasks.get(failure.task.id)?.status : undefined;
  // Its node or its update may have stopped the failed task already.
  const wasStarting =
    failed !== undefined &&
    failed.startedAtMs === undefined &&
    (failed.fault === 'unhealthy' || failed.state === TaskState.Starting);
  const works = (task: Task): boolean =>
    task.status.state >= TaskState.Starting && workMsMaxOf(view, service, task) > 0;
  const isCutShort =
    (wasStarting && keepsData(view, service)) ||
    (stopsTasks(entry, service) && workingTasksOf(input, service).some(works));
  return isCutShort ? { ...entry, isCutShort } : entry;
}

/** Returns the services that a rollback does not remove: those with new data, the steps that load it, and what they all need. */
export function stayingServices(input: StepInput): ReadonlySet<string> {
  const { view, deployment } = input;
  const { changed, failure } = deployment.status;
  const kept = changed
    .filter((entry) => entry.isKept || (newService(input, entry) && mayFillData(input, entry)))
    .flatMap(({ serviceId }) => presentService(view, serviceId) ?? []);
  const steps = changed
    .flatMap((entry) => newService(input, entry) ?? [])
    .filter((service) => isStep(service.spec) && workingTasksOf(input, service).length > 0)
    .filter((service) => !withPrerequisites(view, [service]).isDisjointFrom(new Set(kept)));
  const staying = [...withPrerequisites(view, [...kept, ...steps])].filter(
    (service) => service.spec.name !== failure?.service || kept.includes(service),
  );
  return new Set(staying.map(({ spec }) => spec.name));
}

function isStep(spec: ServiceSpec): boolean {
  return routesOf(spec).length === 0 && mayEnd(spec);
}
