import type { Task, UpdateStatus } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isActive } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import type { Controller, Plan, ReconcileContext } from './controller.ts';
import { type Wait, waitOfUpdate } from './dependencies/waiting.ts';
import { isBeingDeployed } from './deployments/stack.ts';
import { serviceStates } from './in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from './plans.ts';
import {
  hasCanariesBeside,
  isRollback,
  openCanaryOf,
  type ServiceState,
  updateConfigOf,
} from './service-state.ts';
import { activeOf, isUnplaced, taskNameOf } from './slots.ts';
import {
  failuresOf,
  inFlightUntilMs,
  isReplaceable,
  outdatedSlots,
  type Progress,
  settledAtMs,
  taskToKeep,
  updatedSlots,
} from './update-progress.ts';
import { type CanaryErrors, canaryErrorsOf, MEASURED_EVERY_MS } from './updates/canary-errors.ts';
import { ROLLED_BACK } from './updates/rollbacks.ts';
import {
  inheritStableRevision,
  rollbackTarget,
  stableVersionOf,
  withoutStableRevision,
  withStableRevision,
} from './updates/stable-revision.ts';
import { type AwaitedMove, awaitedMoveOf } from './volumes/operations/update-moves.ts';

const IN_PROGRESS = 'update in progress';

/**
 * Maintains the update status of each service. An update begins when tasks run an old spec and completes when every
 * slot has succeeded or failed. It is paused or rolled back when too many tasks fail. `rolling` replaces the tasks; the
 * messages are those of Swarm.
 */
export const updateController: Controller = {
  name: 'update',
  plan(view, context) {
    const states = serviceStates(view, context.scope)
      // A spec version newer than the view exists only in this draft; the committed one may be higher. Handle it after
      // the commit.
      .filter((state) => state.service.specVersion <= view.version);
    return joinPlans(states.map((state) => planService(state, context)));
  },
};

function planService(state: ServiceState, context: ReconcileContext): Plan {
  const { nowMs } = context;
  const { update: status, specVersion } = state.service;
  if (status === undefined) return maybeBegin(state, nowMs);
  if (status.targetVersion === specVersion) return continueUpdate(state, status, context);
  if (!isUnfinished(status)) return maybeBegin(state, nowMs);
  // Begin even if no slot is outdated, as in a service scaled to 0: otherwise the earlier update would never end.
  if (!state.isSameTask(status.targetVersion)) return begin(state, nowMs);
  // The change of the spec does not affect tasks, for example scaling during an update: the update continues.
  const continued = { ...status, targetVersion: specVersion };
  if (isRollback(status)) return { changes: [setStatus(state, continued)] };
  return {
    changes: [setStatus(state, withStableRevision(state, continued, stableVersionOf(state, status)))],
  };
}

function isUnfinished({ state }: UpdateStatus): boolean {
  return state !== 'completed' && state !== 'rollback_completed';
}

function maybeBegin(state: ServiceState, nowMs: number): Plan {
  return outdatedSlots(state).length === 0 ? EMPTY_PLAN : begin(state, nowMs);
}

function begin(state: ServiceState, nowMs: number): Plan {
  const { specVersion: targetVersion } = state.service;
  const status: UpdateStatus = {
    state: 'updating',
    startedAtMs: nowMs,
    message: IN_PROGRESS,
    targetVersion,
  };
  return { changes: [setStatus(state, inheritStableRevision(state, status, nowMs))] };
}

function continueUpdate(state: ServiceState, status: UpdateStatus, context: ReconcileContext): Plan {
  if (status.state !== 'updating' && status.state !== 'rollback_started') return EMPTY_PLAN;
  const progress: Progress = { state, config: updateConfigOf(state.service), nowMs: context.nowMs };
  const wait = waitOfUpdate(state, context);
  if (wait !== undefined) return awaitDependency(progress, status, wait);
  const failures = failuresOf(progress, status);
  const [first] = failures;
  if (first !== undefined && areTooMany(progress, failures) && progress.config.failureAction !== 'continue')
    return { changes: [stop(progress, status, reasonOf(state, first))] };
  const move = awaitedMoveOf(state, status, context);
  const failsAtMs = move === undefined || retriesMoves(progress) ? Number.POSITIVE_INFINITY : move.failsAtMs;
  if (failsAtMs <= context.nowMs) return { changes: [stop(progress, status, `because ${move?.message}`)] };
  const errors = canaryErrorsOf(progress, status, context);
  if (errors?.tooMany !== undefined) return { changes: [stop(progress, status, errors.tooMany)] };
  return joinPlans([maybeComplete(progress, status, errors, move), waitUntil(failsAtMs)]);
}

/** Whether the update waits for a move of a volume without a limit. A deployment must end, so its updates do not. */
function retriesMoves({ state, config }: Progress): boolean {
  return config.failureAction === 'continue' && !isBeingDeployed(state.view, state.service);
}

/**
 * Reports what the update waits for. It fails with the dependency, or if that makes no progress by the deadline. The action
 * `continue` then pauses, too: new tasks must not run without the dependency.
 */
function awaitDependency(progress: Progress, status: UpdateStatus, wait: Wait): Plan {
  const { state, config, nowMs } = progress;
  const { reason, failure, isProgressing, untilMs = Number.POSITIVE_INFINITY } = wait;
  const limitMs = settingsOf(state.service.spec).updateDeadlineMs;
  const failsAtMs = isProgressing ? Number.POSITIVE_INFINITY : status.startedAtMs + limitMs;
  const cause = failure ?? (failsAtMs <= nowMs ? `after ${limitMs / 1_000} s it still ${reason}` : undefined);
  if (cause !== undefined) {
    const failureAction = config.failureAction === 'rollback' ? 'rollback' : 'pause';
    return {
      changes: [stop({ ...progress, config: { ...config, failureAction } }, status, `because ${cause}`)],
    };
  }
  const message = `${IN_PROGRESS}: ${reason}`;
  const changes = message === status.message ? [] : [setStatus(state, { ...status, message })];
  return joinPlans([{ changes }, waitUntil(Math.min(untilMs, failsAtMs))]);
}

function areTooMany({ state, config }: Progress, failures: readonly Task[]): boolean {
  return failures.length > config.maxFailureRatio * state.slots.length;
}

function stop({ state, config }: Progress, status: UpdateStatus, reason: string): Change {
  if (isRollback(status))
    return setStatus(state, { ...status, state: 'rollback_paused', message: `rollback paused ${reason}` });
  const pause = (message: string): Change => setStatus(state, { ...status, state: 'paused', message });
  if (config.failureAction === 'pause') return pause(`update paused ${reason}`);
  const target = rollbackTarget(state, status);
  if ('refusal' in target) return pause(`update paused ${reason}; it is not rolled back: ${target.refusal}`);
  const { id: serviceId } = state.service;
  const number = state.view.revision(serviceId, target.specVersion ?? 0)?.number;
  const message = `${ROLLED_BACK} ${number ? `to revision ${number}, the last that ran well, ` : ''}${reason}`;
  const update: UpdateStatus = { ...withoutStableRevision(status), state: 'rollback_started', message };
  return { kind: 'rollBackService', serviceId, update, ...target };
}

function reasonOf({ service }: ServiceState, failed: Task): string {
  if (!isActive(failed)) return `due to failure or early termination of task ${failed.id}`;
  const { error, message } = failed.status;
  const limit = `${settingsOf(service.spec).updateDeadlineMs / 1_000} s`;
  return `because task ${taskNameOf(service, failed)} was not healthy within ${limit}: ${error ?? message}`;
}

function maybeComplete(
  progress: Progress,
  status: UpdateStatus,
  errors?: CanaryErrors,
  move?: AwaitedMove,
): Plan {
  const { state, nowMs } = progress;
  const canariesOf = openCanaryOf(state.service);
  const isTrial = canariesOf !== undefined && outdatedSlots(state).length > 0;
  const slots = isTrial ? updatedSlots(state) : state.slots.filter((slot) => isReplaceable(state, slot));
  const settledMs = slots.reduce(
    (last, slot) => Math.max(last, settledAtMs(progress, status, slot)),
    errors?.measuredAtMs ?? 0,
  );
  const isReplacing = isTrial && slots.length < canariesOf(state.slots.length);
  if (isReplacing || settledMs > nowMs) {
    // Also requeue at each task's deadline: a task can miss it before the last slot has settled.
    const times = [settledMs, ...slots.map((slot) => inFlightUntilMs(progress, slot))];
    if (errors !== undefined) times.push(nowMs + MEASURED_EVERY_MS);
    const canaries = isTrial || hasCanariesBeside(state.service) ? slots.length : undefined;
    const report = maybeReport(state, status, canaries, errors?.unmeasured, move);
    return joinPlans([report, ...times.filter((ms) => ms > nowMs).map(waitUntil)]);
  }
  if (errors?.unmeasured !== undefined) return { changes: [stop(progress, status, errors.unmeasured)] };
  if (isTrial) return { changes: [setStatus(state, { ...status, promoted: true, message: IN_PROGRESS })] };
  return { changes: [setStatus(state, { ...completed(progress, status), completedAtMs: nowMs })] };
}

/**
 * Returns the final status. With too many failures (action `continue`) or no tasks, the spec does not become the stable
 * revision.
 */
function completed(progress: Progress, status: UpdateStatus): UpdateStatus {
  const { state } = progress;
  const failures = failuresOf(progress, status);
  const but = failures.length === 0 ? '' : `, but ${failures.length} of ${state.slots.length} tasks failed`;
  const ended: UpdateStatus = isRollback(status)
    ? { ...status, state: 'rollback_completed', message: `rollback completed${but}${keptReason(status)}` }
    : { ...status, state: 'completed', message: `update completed${but}` };
  const ranWell = state.slots.length > 0 && !areTooMany(progress, failures);
  return ranWell
    ? withoutStableRevision(ended)
    : withStableRevision(state, ended, stableVersionOf(state, status));
}

/**
 * Returns the rollback's reason as a suffix; empty if it only names an ended task, whose error `docker service ps` shows.
 */
function keptReason({ message }: UpdateStatus): string {
  return / because | to revision /.test(message) ? `: ${message}` : '';
}

/** Writes to the status what the update waits for, if a user can do something about it. */
function maybeReport(
  state: ServiceState,
  status: UpdateStatus,
  canaries: number | undefined,
  unmeasured: string | undefined,
  move: AwaitedMove | undefined,
): Plan {
  if (status.state !== 'updating') return EMPTY_PLAN;
  const waiting = state.slots.map((slot) => taskToKeep(state, slot)).find((task) => task && isUnplaced(task));
  const { name } = state.service.spec;
  let message = IN_PROGRESS;
  if (move !== undefined) message += `: ${move.message}`;
  else if (waiting !== undefined)
    message += `: task ${taskNameOf(state.service, waiting)} waits: ${waiting.status.error}`;
  else if (canaries !== undefined)
    message += `: ${canaries} of ${tasksOfTrial(state)} tasks are canaries; "shoal service promote ${name}" replaces the others now, "shoal service rollback ${name}" goes back`;
  if (unmeasured !== undefined) message += `; it will be rolled back ${unmeasured}`;
  return message === status.message ? EMPTY_PLAN : { changes: [setStatus(state, { ...status, message })] };
}

/** Counts one task for each slot, and the old tasks that run beside a canary. */
function tasksOfTrial({ service, slots }: ServiceState): number {
  if (!hasCanariesBeside(service)) return slots.length;
  return slots.reduce((sum, slot) => sum + Math.max(1, activeOf(slot).length), 0);
}

function setStatus(state: ServiceState, status: UpdateStatus): Change {
  return { kind: 'setUpdateStatus', serviceId: state.service.id, update: status };
}
