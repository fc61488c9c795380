import type { ServiceId } from '#proto/types/ids.ts';
import { isScheduled, taskVersionOf } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Dependency } from '#proto/types/settings/value-types.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames, STACK_LABEL } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import type { ReconcileContext } from '../controller.ts';
import { type Hold, holdOf, outlookOfHold } from '../due-jobs/holds.ts';
import { isAutomaticRollback } from '../rollout/verdicts.ts';
import { currentUpdateOf, ServiceState } from '../service-state.ts';
import { isUnplaced } from '../slots.ts';
import { servicesOfStack } from '../stacks.ts';
import { outdatedSlots } from '../update-progress.ts';
import { AWAITED, failureOf, isMet } from './conditions.ts';
import { isWrittenInOrder } from './origin.ts';

/*
 * The label `shoal.depends-on`. The first tasks of a service, each run of a job and each update wait for the dependencies.
 * Once a task has passed, no other one waits, and none is stopped if a dependency fails, unless a step's run is lost (due-jobs/holds.ts).
 */

/** Why tasks or an update wait for a dependency. */
export interface Wait {
  /** Such as `waits for service db to be healthy`. */
  readonly reason: string;
  /** Why the wait will not end without a user's help. */
  readonly failure?: string;
  /** Whether the dependency is a job that runs or a service that is being updated. Such a wait has no deadline. */
  readonly isProgressing: boolean;
  /** When the wait must be checked again even if nothing changes. */
  readonly untilMs?: number;
}

type Moment = Pick<ReconcileContext, 'nowMs' | 'isForecast'>;

interface Waiter extends Moment {
  readonly view: StoreView;
  readonly service: Service;
  /** When a client asked for the tasks that wait; undefined if no further writes of that client are to be expected. */
  readonly sinceMs: number | undefined;
  /** Whether an earlier spec is being replaced. */
  readonly isUpdate: boolean;
  /** The services that wait for this one. Older releases may have stored a cycle. */
  readonly chain: readonly ServiceId[];
}

/** Returns why the first tasks of a service, of a job's run, or after the loss of a step's run must wait; undefined if they need not. */
export function waitOfFirstTasks(
  view: StoreView,
  service: Service,
  { nowMs, isForecast = false }: Moment,
  chain: readonly ServiceId[] = [],
): Wait | undefined {
  if (settingsOf(service.spec).dependsOn === undefined) return undefined;
  const hold = holdOf(view, service);
  if (hold !== undefined) return waitOfHold(hold);
  if (hasBegun(view, service)) return undefined;
  const sinceMs = isForecast ? undefined : requestedAtMs(view, service);
  const isUpdate = sinceMs !== undefined && isJob(service.spec.mode) && service.previousSpec !== undefined;
  return waitOf({ view, service, nowMs, sinceMs, isUpdate, chain });
}

function waitOfHold(hold: Hold): Wait {
  const reason = `waits for ${hold.step.service.spec.name} to run again`;
  const outlook = outlookOfHold(hold);
  if (outlook === 'failed') return { reason, failure: 'that run has failed', isProgressing: false };
  return outlook === 'undecided'
    ? { reason, failure: 'only a deployment starts that run', isProgressing: false }
    : { reason, isProgressing: outlook === 'running' };
}

/** Returns why the update of a service must not replace its first task yet; undefined if it may. */
export function waitOfUpdate(state: ServiceState, { nowMs, isForecast }: Moment): Wait | undefined {
  if (isForecast || !state.awaitsDependencies || outdatedSlots(state).length === 0) return undefined;
  const { view, service } = state;
  return waitOf({ view, service, nowMs, sinceMs: service.update?.startedAtMs, isUpdate: true, chain: [] });
}

/** Whether the update of a service may be waiting for its dependencies, so that their changes concern it. */
export function isUpdateHeld(view: StoreView, id: ServiceId): boolean {
  const service = view.services.get(id);
  return service?.update?.state === 'updating' && new ServiceState(view, service).awaitsDependencies;
}

/** Whether a task of the service (for a job: of the current run) has already passed the dependency check. */
function hasBegun({ tasks }: StoreView, service: Service): boolean {
  const run = isJob(service.spec.mode) ? taskVersionOf(service) : undefined;
  return tasks.lazyByService(service.id).some(({ state, specVersion }) => {
    // Orphaned proves nothing: a global task has a node from the start, so it can be orphaned while it still waits.
    const isNew = state === TaskState.New || state === TaskState.Orphaned;
    return !isNew && (run === undefined || specVersion === run);
  });
}

/** Returns when the current spec was written; undefined for scheduled runs, scaling, rollbacks and deployments. */
function requestedAtMs(view: StoreView, service: Service): number | undefined {
  const { id, spec, specVersion, previousSpecVersion } = service;
  if (isScheduled(spec) || isWrittenInOrder(view, service)) return undefined;
  const keepsTasks =
    !isJob(spec.mode) &&
    previousSpecVersion !== undefined &&
    new ServiceState(view, service).isSameTask(previousSpecVersion);
  return keepsTasks ? undefined : view.revision(id, specVersion)?.createdAtMs;
}

/** Returns the wait for a dependency that has failed, else for the first one that is not ready. */
function waitOf(waiter: Waiter): Wait | undefined {
  const dependencies = settingsOf(waiter.service.spec).dependsOn ?? [];
  const waits = dependencies.flatMap((dependency) => waitFor(waiter, dependency) ?? []);
  const shown = waits.find(({ failure }) => failure !== undefined) ?? waits[0];
  if (shown === undefined) return undefined;
  const untilMs = Math.min(...waits.map((wait) => wait.untilMs ?? Number.POSITIVE_INFINITY));
  return { ...shown, untilMs, isProgressing: waits.some(({ isProgressing }) => isProgressing) };
}

function waitFor(waiter: Waiter, { service: name, fullNames, condition }: Dependency): Wait | undefined {
  const { view, service, sinceMs, nowMs } = waiter;
  const other = findByNames(view.services, fullNames);
  if (other === undefined)
    return { reason: `waits for service ${name}, which does not exist`, isProgressing: false };
  const state = new ServiceState(view, other);
  // A backup must not be left out because the update of its database is paused.
  const isReady = isMet(state, condition, isScheduled(service.spec));
  const reason = `waits for service ${name} ${AWAITED[condition]}`;
  const untilMs =
    sinceMs === undefined || sinceMs > nowMs ? 0 : awaitsWriteUntilMs(view, service, other, sinceMs);
  if (untilMs > nowMs) {
    const shown = isReady ? `waits briefly in case service ${name} is updated, too` : reason;
    return { reason: shown, isProgressing: true, untilMs };
  }
  const undone = rollbackDuring(waiter, other);
  if (undone !== undefined) return { reason, failure: undone, isProgressing: false };
  return isReady ? undefined : { reason, ...outlookOf(waiter, state) };
}

/** Returns a failure if the dependency's update was rolled back meanwhile: its old spec is not the one that was awaited. */
function rollbackDuring({ view, sinceMs, isUpdate }: Waiter, other: Service): string | undefined {
  if (!isUpdate || sinceMs === undefined || !isAutomaticRollback(view, other)) return undefined;
  const atMs = view.revision(other.id, other.specVersion)?.createdAtMs ?? 0;
  return atMs >= sinceMs ? `the update of service ${other.spec.name} was rolled back` : undefined;
}

/** Tells whether a dependency that does not meet its condition has failed or makes progress, also through its own ones. */
function outlookOf(waiter: Waiter, state: ServiceState): Pick<Wait, 'failure' | 'isProgressing' | 'untilMs'> {
  const failure = failureOf(state, waiter.isUpdate);
  if (failure !== undefined) return { failure, isProgressing: false };
  const chain = [...waiter.chain, waiter.service.id];
  const { view, service } = state;
  const own = chain.includes(service.id) ? undefined : waitOfFirstTasks(view, service, waiter, chain);
  if (own === undefined) return { isProgressing: isProgressing(state) };
  const { reason: _, ...outlook } = own;
  return outlook;
}

function isProgressing({ service, tasks }: ServiceState): boolean {
  if (isJob(service.spec.mode))
    return tasks.some(({ state, task }) => isActive(task) && (state === TaskState.New || !isUnplaced(task)));
  const state = currentUpdateOf(service)?.state;
  return state === 'updating' || state === 'rollback_started';
}

/*
 * `docker stack deploy` writes every service of its file, changed or not, in random order, and does not tell when it has
 * finished. A dependency that was last written before a service may thus be about to get a new spec.
 */

/** A client that has written no service of the stack for this long has finished. It looks up an image before each write. */
const PAUSE_MS = 10_000;
/** Further writes to the stack extend the wait up to this limit. */
const WAIT_MS_MAX = 120_000;
/** The leader writes a row within this time after the time that it records in it. */
const COMMIT_MS_MAX = 1_000;

/**
 * Returns until when a service that was written at `sinceMs` waits for a write of one of its dependencies; 0 if it need not.
 */
function awaitsWriteUntilMs(view: StoreView, service: Service, dependency: Service, sinceMs: number): number {
  const stack = service.spec.labels?.[STACK_LABEL];
  if (stack === undefined || dependency.spec.labels?.[STACK_LABEL] !== stack) return 0;
  if (writtenAtMs(view, dependency) > sinceMs) return 0;
  if (service.previousSpec === undefined && wasStarting(view, dependency, sinceMs)) return 0;
  const lastMs = servicesOfStack(view, stack).reduce(
    (last, each) => Math.max(last, writtenAtMs(view, each)),
    sinceMs,
  );
  return Math.min(lastMs + PAUSE_MS, sinceMs + WAIT_MS_MAX);
}

/** Whether a service was written just before `atMs` and its tasks were still on their way, as in a stack's first deployment. */
function wasStarting(view: StoreView, service: Service, atMs: number): boolean {
  if (writtenAtMs(view, service) < atMs - PAUSE_MS) return false;
  return view.tasks
    .lazyByService(service.id)
    .some((task) => task.specVersion === service.specVersion && task.task.updatedAtMs >= atMs);
}

/**
 * Returns when a client has last written a service. A write without a change shows only in the time of the row, and only if
 * the leader had no reason to write the row itself.
 */
function writtenAtMs(view: StoreView, service: Service): number {
  const { id, specVersion, update, scaling, schedule, updatedAtMs } = service;
  const changedAtMs = view.revision(id, specVersion)?.createdAtMs ?? 0;
  if (schedule !== undefined || (update !== undefined && update.completedAtMs === undefined))
    return changedAtMs;
  const ownMs = Math.max(changedAtMs, update?.completedAtMs ?? 0, scaling?.atMs ?? 0);
  return updatedAtMs > ownMs + COMMIT_MS_MAX ? updatedAtMs : changedAtMs;
}
