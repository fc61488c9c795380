import { NS_PER_MS } from '#proto/base/duration.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { STOP_GRACE_DEFAULT_NS } from '#proto/types/defaults.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { RolloutCause, Verdict } from '#proto/types/verdict.ts';
import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import { compareAge, endedAtMs, isActive, slotKeyOf, watchedSinceMs } from '#scheduler/slots.ts';
import type { ReconcileContext } from '../controller.ts';
import { endpointWaitOf } from '../endpoints.ts';
import { causeOfUnfinished } from '../first-starts/causes.ts';
import { isInFirstStart, isUnhealthy, keepsData } from '../lifecycle.ts';
import { lacksRestart, roleOf } from '../roles.ts';
import type { ServiceState } from '../service-state.ts';
import {
  activeOf,
  endedByItself,
  hasSucceeded,
  isRunning,
  isUnplaced,
  newestOf,
  type Slot,
  taskNameOf,
  tasksStillStopping,
} from '../slots.ts';
import { isLostStep } from '../steps.ts';
import { decideRestart } from '../succession.ts';
import { overdueAtMs, taskToKeep } from '../update-progress.ts';
import { causeOfDelay, causeOfFailure } from './causes.ts';
import { isMeantToEnd } from './done.ts';
import { type Limit, limitOf, type RolloutPolicy } from './policies.ts';
import { desiredOf, readinessOf, refusingTasksOf } from './readiness.ts';
import { slotsLeftWaiting } from './room.ts';

/* The one answer to "does this version run?". All times are the leader's; of a node's clock, only durations are used. */

/** Many programs exit until their database answers, so a slot may fail twice, and any number of times at first. */
const FAILURES_MAX = 3;
const FIRST_MS = 10_000;
/** How long a service may find no node or port. That is longer than a node takes to restart its daemon. */
export const UNPLACED_MS_MAX = 60_000;

export interface Judgement {
  /** Absent while the rollout goes on. */
  readonly verdict?: Verdict;
  /** The slots in which a task has failed. */
  readonly failedSlots: number;
  /** When the verdict may change although no task does. */
  readonly dueAtMs: number;
}

export type JudgingTime = Pick<ReconcileContext, 'nowMs' | 'leadsSinceMs'>;

/** Judges the rollout of a service's current spec. */
export function judgeRollout(state: ServiceState, policy: RolloutPolicy, time: JudgingTime): Judgement {
  const { nowMs } = time;
  const failures = failuresOf(state, policy, nowMs);
  const first = failures[0] && causeOfFailure(state, failures[0]);
  const counts = { failedSlots: failures.length, dueAtMs: Number.POSITIVE_INFINITY };
  const ended = (result: Verdict['result'], cause: RolloutCause | undefined): Judgement => ({
    ...counts,
    verdict: {
      result,
      slots: (policy.followsSwarm ? state.slotKeys : (policy.slots ?? state.slotKeys)).length,
      ...(cause && { cause }),
    },
  });
  const unfinished = causeOfUnfinished(state, policy);
  if (unfinished !== undefined) return ended('failed', unfinished);
  const settledMs = Math.max(policy.notBeforeMs ?? 0, settledAtMs(state, policy, nowMs));
  const areTooMany = failures.length > policy.failureRatioMax * state.slotKeys.length;
  if (areTooMany && (!policy.continues || settledMs <= nowMs)) return ended('failed', first);
  const obstacle = policy.obstacles?.find(({ atMs }) => atMs <= nowMs);
  if (obstacle !== undefined) return ended('failed', obstacle.cause());
  if (settledMs <= nowMs) {
    const closed = endpointLimitOf(state, policy) ?? trafficLimitOf(state);
    const dueAtMs = Math.max(closed?.atMs ?? 0, settledMs > 0 ? ownWatchEndMs(policy, time) : 0);
    if (dueAtMs > nowMs) return { ...counts, dueAtMs };
    const failure = policy.unproven ?? closed?.cause();
    return ended(failure ? 'failed' : 'succeeded', failure ?? first);
  }
  const limits = policy.followsSwarm ? [] : limitsOf(state, policy, nowMs);
  const missed = limits.find(({ atMs }) => atMs <= nowMs);
  // The verdict becomes a success if the tasks that run now last until then.
  if (missed !== undefined) return { ...ended('failed', missed.cause()), dueAtMs: settledMs };
  const deadlines = [...limits, ...(policy.obstacles ?? [])].map(({ atMs }) => atMs);
  return { ...counts, dueAtMs: deadlines.reduce((a, b) => Math.min(a, b), settledMs) };
}

/**
 * Returns until when a new leader watches the tasks itself. Nodes could report no failure during the election, and its clock may
 * be ahead of the last leader's by a step that is too small to be corrected.
 */
function ownWatchEndMs({ watchMs }: RolloutPolicy, { leadsSinceMs }: JudgingTime): number {
  return leadsSinceMs === undefined ? 0 : leadsSinceMs + Math.min(watchMs, LIMITS.clockStepMsMin);
}

/** A database needs some time to elect its primary. */
const TRAFFIC_WAIT_MS_MAX = 60_000;

/** Returns when a rollout fails whose tasks run, but get no traffic. */
function trafficLimitOf(state: ServiceState): Limit | undefined {
  const [task] = refusingTasksOf(state);
  if (task === undefined) return undefined;
  const message = `no task passes the traffic check: task ${taskNameOf(state.service, task)} has ${task.status.message}`;
  return limitOf(lastStartMs(state) + TRAFFIC_WAIT_MS_MAX, { kind: 'not-ready', message });
}

/** Whether a task counts against a rollout. */
export function isFailure(state: ServiceState, policy: RolloutPolicy, task: Task, nowMs: number): boolean {
  if (!policy.includes(task)) return false;
  if (isActive(task))
    return (
      policy.followsSwarm === true &&
      overdueAtMs(state, task) <= nowMs &&
      !slotsLeftWaiting(state).has(slotKeyOf(task))
    );
  if (!endedByItself(task) || isMeantToEnd(state, task)) return false;
  if (!policy.followsSwarm) return !hasSucceeded(state.service, task);
  const { startedAtMs, atMs } = task.status;
  return startedAtMs === undefined || atMs - startedAtMs <= Math.max(policy.watchMs, policy.delayMs ?? 0);
}

/** Returns the first failure of each slot, ordered by time. */
function failuresOf(state: ServiceState, policy: RolloutPolicy, nowMs: number): Task[] {
  return state.slots
    .flatMap(({ tasks }) => tasks.find((task) => isFailure(state, policy, task, nowMs)) ?? [])
    .sort((a, b) => endedAtMs(a) - endedAtMs(b) || compareAge(a, b));
}

/** Returns when the tasks have run long enough; Infinity if one of them must change first. */
function settledAtMs(state: ServiceState, policy: RolloutPolicy, nowMs: number): number {
  if (policy.slots !== undefined)
    return policy.slots.reduce((ms, slot) => Math.max(ms, slotSettledAtMs(state, policy, slot, nowMs)), 0);
  if (!readinessOf(state).isUp) return Number.POSITIVE_INFINITY;
  const lastMs = isJob(state.service.spec.mode) ? 0 : lastStartMs(state, policy.startedByMs);
  return lastMs && lastMs + policy.watchMs;
}

/** The result in a slot is final at once if a task has failed, or if it runs a task that need not be replaced. */
function slotSettledAtMs(state: ServiceState, policy: RolloutPolicy, slot: Slot, nowMs: number): number {
  if (slot.tasks.some((task) => isFailure(state, policy, task, nowMs))) return 0;
  const isOutdated = state.isOutdatedSlot(slot);
  const task = isOutdated ? activeOf(slot).findLast(policy.includes) : taskToKeep(state, slot);
  if (task === undefined) return isOutdated ? Number.POSITIVE_INFINITY : 0;
  if (task.status.state !== TaskState.Running || isUnhealthy(task))
    return policy.followsSwarm ? overdueAtMs(state, task) : Number.POSITIVE_INFINITY;
  return policy.includes(task) ? watchedSinceMs(task) + policy.watchMs : 0;
}

/** Returns when the last running task started. Only a restart after a failure counts beyond `untilMs`. */
export function lastStartMs({ slots }: ServiceState, untilMs = Number.POSITIVE_INFINITY): number {
  return slots
    .flatMap(({ tasks }) => tasks.filter(isRunning))
    .map((task) => Math.min(watchedSinceMs(task), task.attempt ? Number.POSITIVE_INFINITY : untilMs))
    .reduce((last, ms) => Math.max(last, ms), 0);
}

/** Returns the limits whose miss ends a rollout, however few slots it concerns. */
function limitsOf(state: ServiceState, policy: RolloutPolicy, nowMs: number): Limit[] {
  const waiting = slotsLeftWaiting(state);
  const slots = (policy.slots ?? state.slots).filter(({ key }) => !waiting.has(key));
  const hopeless = slots.flatMap((slot) => hopelessTaskOf(state, policy, slot, nowMs) ?? []);
  // A job need not become healthy, and may run as long as it takes.
  const isAwaited = (task: Task): boolean =>
    isJob(state.service.spec.mode)
      ? task.status.state < TaskState.Starting
      : task.status.state < TaskState.Running || isUnhealthy(task);
  const starts = slots.flatMap((slot) =>
    slot.tasks
      .filter((task) => isActive(task) && isAwaited(task) && policy.includes(task))
      .map((task) => startLimitOf(state, policy, slot, task)),
  );
  return [
    ...hopeless.map((task) => ({ atMs: 0, cause: () => causeOfFailure(state, task) })),
    ...starts,
    ...serviceLimits(state, policy),
  ];
}

/**
 * A first start that turns unhealthy ends its rollout, as it ends `docker compose up --wait`, although the task runs on. The next
 * rollout waits for that task with a deadline of its own.
 */
function startLimitOf(state: ServiceState, policy: RolloutPolicy, slot: Slot, task: Task): Limit {
  const limit = { atMs: startsByMs(state, slot, task), cause: () => causeOfDelay(state, task) };
  if (staysUnhealthy(state, task) && task.updatedAtMs >= (policy.answeredFromMs ?? 0))
    return { ...limit, atMs: 0 };
  if (!isInFirstStart(state.view, task)) return limit;
  if (task.createdAtMs < policy.sinceMs)
    return { ...limit, atMs: Math.max(limit.atMs, state.deadlineOf(policy.sinceMs)) };
  // A changed service would keep its new spec, so it gets all its time.
  const endsRollout =
    isUnhealthy(task) && policy.failureRatioMax === 1 && task.updatedAtMs >= (policy.answeredFromMs ?? 0);
  return endsRollout ? { ...limit, atMs: 0 } : limit;
}

/** A worker without `restart` is not stopped when it is unhealthy. A step may have inherited a check that it cannot pass. */
function staysUnhealthy({ view, service }: ServiceState, task: Task): boolean {
  return (
    isUnhealthy(task) && lacksRestart(service) && !keepsData(view, service) && roleOf(service) === 'worker'
  );
}

/** Returns the last failed task of a slot that cannot be expected to run. */
function hopelessTaskOf(
  state: ServiceState,
  policy: RolloutPolicy,
  slot: Slot,
  nowMs: number,
): Task | undefined {
  if (policy.includes(newestOf(slot)) && isLostStep(state, newestOf(slot))) return newestOf(slot);
  const failed = slot.tasks.filter((task) => isFailure(state, policy, task, nowMs));
  const last = failed.at(-1);
  if (last === undefined) return undefined;
  if (newestOf(slot) === last && decideRestart(state, slot, nowMs).kind === 'never') return last;
  const { mode, task } = state.service.spec;
  if (isJob(mode) && task.restart === undefined && policy.triesJobsOnce) return last;
  const hasCompleted = slot.tasks.some((each) => policy.includes(each) && hasSucceeded(state.service, each));
  if (isJob(mode) && (task.restart?.maxAttempts || hasCompleted)) return undefined;
  if ((last.startAfterMs ?? last.createdAtMs) < (policy.answeredFromMs ?? 0)) return undefined;
  // A health check has had retries of its own.
  if (last.status.fault === 'unhealthy') return last;
  if (last.status.state === TaskState.Failed && endedAtMs(last) < (policy.crashesUntilMs ?? 0))
    return undefined;
  if (endedAtMs(last) >= (policy.retriesUntilMs ?? Number.POSITIVE_INFINITY)) return last;
  const failures = Math.max(failed.length, (last.attempt ?? 0) + 1);
  return failures >= FAILURES_MAX && endedAtMs(last) >= policy.sinceMs + FIRST_MS ? last : undefined;
}

/** Returns the time by which a task must be healthy; Infinity during an operation on its volumes, which has its own limits. */
function startsByMs(state: ServiceState, slot: Slot, task: Task): number {
  const { service } = state;
  const overdueMs = overdueAtMs(state, task);
  const volumes = state.volumesOf(slot.key, task.specVersion);
  if (volumes.some(majorOperationOf)) return overdueMs;
  if (!Number.isFinite(overdueMs))
    return Math.max(task.updatedAtMs, task.startAfterMs ?? 0) + heldMsMax(service);
  const mayGetNode = volumes.length > 0 || tasksStillStopping(slot.tasks, state.view.nodes).length > 0;
  const hasOwnLimit = service.spec.labels?.[SERVICE_SETTINGS.updateDeadlineMs.label] !== undefined;
  if (!isUnplaced(task) || task.status.state !== TaskState.Pending || mayGetNode || hasOwnLimit)
    return overdueMs;
  return Math.min(overdueMs, task.updatedAtMs + UNPLACED_MS_MAX);
}

/** How long a task may wait for the task before it to stop. */
function heldMsMax({ spec, previousSpec = spec }: Service): number {
  const graceNs = previousSpec.task.container.stopGracePeriodNs ?? STOP_GRACE_DEFAULT_NS;
  const stopMs = graceNs / NS_PER_MS + (settingsOf(previousSpec).drainMs ?? 0);
  return stopMs + UNPLACED_MS_MAX + settingsOf(spec).updateDeadlineMs;
}

function serviceLimits(state: ServiceState, policy: RolloutPolicy): Limit[] {
  const { spec, withoutRun, schedule } = state.service;
  const ofEndpoint = endpointLimitOf(state, policy);
  if (ofEndpoint !== undefined) return [ofEndpoint];
  const needsNode = spec.mode.kind === 'global-job' && !withoutRun && schedule === undefined;
  return needsNode && desiredOf(spec, state) === 0
    ? [unplacedLimitOf(state.service, policy, 'finds no node that can run it')]
    : [];
}

/** Returns when a rollout fails whose service lacks a published port or a virtual IP. */
function endpointLimitOf({ view, service }: ServiceState, policy: RolloutPolicy): Limit | undefined {
  const wait = isJob(service.spec.mode) ? undefined : endpointWaitOf(view, service);
  return wait && unplacedLimitOf(service, policy, `did not get ${wait.what}: ${wait.why}`);
}

function unplacedLimitOf({ spec }: Service, { sinceMs }: RolloutPolicy, reason: string): Limit {
  return limitOf(sinceMs + UNPLACED_MS_MAX, {
    kind: 'not-placed',
    message: `service ${spec.name} ${reason}`,
  });
}
