import { NS_PER_MS } from '#proto/base/duration.ts';
import { absenceOf } from '#proto/types/conditions.ts';
import { preStopMsMax, STOP_GRACE_DEFAULT_NS } from '#proto/types/defaults.ts';
import { taskVersionOf } from '#proto/types/job-schedule.ts';
import type { Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { RestartPolicy } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { endedAtMs, isActive, runningSinceMs } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import { settingsOfTask } from './dependencies/joins.ts';
import { triesAnotherNode } from './rejections.ts';
import { isStep, lacksRestart, restartPolicyOf } from './roles.ts';
import { endsDone } from './rollout/done.ts';
import type { ServiceState } from './service-state.ts';
import { activeOf, endedByItself, newestOf, type Slot, tasksStillStopping } from './slots.ts';
import { waitsForWriter } from './volumes/writers.ts';

/*
 * Decides which task follows another in a slot, and when it starts. Reads only the stored tasks, so that a new leader
 * decides as the old one would have.
 */

/** If a task has not stopped this long after its grace period, its successor starts anyway, unless they share a volume. */
const STOP_WAIT_MS = 60_000;

/** The decision of the restart policy after the newest task of a slot has ended by itself. */
export type Restart =
  | { readonly kind: 'never' }
  /** The task failed before its delayed start, for example during preparation. Decide again at that time. */
  | { readonly kind: 'wait'; readonly untilMs: number }
  | { readonly kind: 'now'; readonly startAfterMs?: number; readonly attempt: number };

export function decideRestart(state: ServiceState, slot: Slot, nowMs: number): Restart {
  const ended = newestOf(slot);
  const policy = policyOf(state, ended);
  const restarts = restartsBefore(state, slot, ended, policy);
  if (!asksForRestart(policy, ended) || endsDone(state, ended)) return { kind: 'never' };
  if (policy.maxAttempts > 0 && restarts >= policy.maxAttempts) return { kind: 'never' };
  // A new spec may fix the failures of the old spec, so start at once and reset the attempt count.
  if (!keepsSpec(state, slot, ended)) return { kind: 'now', attempt: 0 };
  if (ended.startAfterMs !== undefined && nowMs < ended.startAfterMs)
    return { kind: 'wait', untilMs: ended.startAfterMs };
  if (endedWithNode(state, ended)) return { kind: 'now', attempt: ended.attempt ?? 0 };
  // The last attempt always waits for the restart delay, so that a short registry outage cannot use up all attempts.
  const isLast = restarts + 1 === policy.maxAttempts;
  const delayMs = !isLast && triesAnotherNode(state, slot, ended) ? 0 : restartDelayMs(ended, policy);
  return {
    kind: 'now',
    attempt: restarts + 1,
    ...(delayMs > 0 ? { startAfterMs: Math.ceil(nowMs + delayMs) } : {}),
  };
}

/**
 * Whether the successor of a task gets the same task spec. That can be so even after the service has changed: while an
 * update waits for its canaries, or during a run of a scheduled job.
 */
function keepsSpec(state: ServiceState, slot: Slot, ended: Task): boolean {
  const next = state.versionFor(slot).specVersion ?? taskVersionOf(state.service);
  return next === ended.specVersion || (next === state.service.specVersion && !state.isOutdated(ended));
}

/** A task that ends with its machine has not crashed. */
function endedWithNode({ view }: ServiceState, { nodeId }: Task): boolean {
  return absenceOf(nodeId && view.nodes.get(nodeId)) === 'ShuttingDown';
}

/** Without `restart`, only the end of the program is final. Shoal repeats a failed preparation, and moves a worker. */
function policyOf(state: ServiceState, ended: Task): Required<RestartPolicy> {
  const { view, service } = state;
  const { task } = view.revision(ended.serviceId, ended.specVersion) ?? service.spec;
  const policy = restartPolicyOf(service, task);
  const isInterrupted =
    ended.status.state === TaskState.Rejected || (endedWithNode(state, ended) && !isStep(service));
  return isInterrupted && lacksRestart(service, task) ? { ...policy, condition: 'on-failure' } : policy;
}

function asksForRestart({ condition }: Required<RestartPolicy>, ended: Task): boolean {
  return condition === 'any' || (condition === 'on-failure' && ended.status.state !== TaskState.Complete);
}

/**
 * Returns the number of restarts up to `ended` that count against `maxAttempts`: all restarts with this spec or, if the
 * policy has a window, the restarts within it. If the task history does not reach back to the start of the window, the
 * restarts that were deleted from it are inferred from the attempt number of the oldest restart left.
 */
function restartsBefore(
  state: ServiceState,
  slot: Slot,
  ended: Task,
  { windowNs }: Required<RestartPolicy>,
): number {
  if (windowNs === 0) return ended.attempt ?? 0;
  const fromMs = endedAtMs(ended) - windowNs / NS_PER_MS;
  const sameSpec = slot.tasks.filter((task) => isSameSpec(state, task, ended));
  const within = sameSpec.filter((task) => (task.attempt ?? 0) > 0 && task.createdAtMs >= fromMs);
  const oldest = within[0];
  if (oldest === undefined) return 0;
  const reachesBack = sameSpec.some((task) => task.createdAtMs < fromMs);
  return within.length + (reachesBack ? 0 : (oldest.attempt ?? 1) - 1);
}

function isSameSpec(state: ServiceState, a: Task, b: Task): boolean {
  return a.specVersion === b.specVersion || (!state.isOutdated(a) && !state.isOutdated(b));
}

/**
 * Creates a task for a slot. It is held in state Ready while it has a start delay or must wait for other tasks of the
 * slot to stop.
 */
export function successorTask(
  state: ServiceState,
  slot: Slot,
  opts: {
    readonly startFirst: boolean;
    /** The task updates the slot to the current spec. */
    readonly isUpdate?: boolean;
    readonly startAfterMs?: number;
    readonly attempt?: number;
  },
): Change {
  const { startFirst, startAfterMs, attempt } = opts;
  const blocking =
    tasksStillStopping(slot.tasks, state.view.nodes).length + (startFirst ? 0 : activeOf(slot).length);
  return {
    kind: 'createTask',
    serviceId: state.service.id,
    ...(typeof slot.key === 'number' ? { slot: slot.key } : { slot: 0, nodeId: slot.key }),
    desired: blocking > 0 || startAfterMs !== undefined ? TaskState.Ready : TaskState.Running,
    ...(startAfterMs === undefined ? {} : { startAfterMs }),
    ...(attempt ? { attempt } : {}),
    ...(opts.isUpdate ? {} : state.versionFor(slot)),
  };
}

/**
 * Replaces a task that was shut down, for example because its node was lost. Has no delay and does not count as a restart.
 */
export function replacementTask(state: ServiceState, slot: Slot): Change {
  const replacedTask = newestOf(slot);
  const attempt = keepsSpec(state, slot, replacedTask) ? (replacedTask.attempt ?? 0) : 0;
  return successorTask(state, slot, { startFirst: true, attempt });
}

/** When a task held in state Ready may start: 0 for now, Infinity while another task must stop first. */
export function mayStartAtMs(state: ServiceState, slot: Slot, task: Task, startFirst: boolean): number {
  const others = slot.tasks.filter((other) => other !== task);
  if (!startFirst && others.some(isActive)) return Number.POSITIVE_INFINITY;
  if (waitsForWriter(state.view, slot, task)) return Number.POSITIVE_INFINITY;
  const dueMs = task.startAfterMs ?? 0;
  const leaving = tasksStillStopping(others, state.view.nodes);
  return Math.max(dueMs, ...leaving.map((other) => other.updatedAtMs + stopWaitMs(state, other)));
}

/** How long a successor waits for a task that was asked to stop. */
export function stopWaitMs(state: ServiceState, task: Task): number {
  const container = state.view.revision(task.serviceId, task.specVersion)?.task.container;
  const preStop = settingsOf(state.service.spec).preStop ?? settingsOfTask(state.view, task).preStop;
  return (
    STOP_WAIT_MS +
    (preStop ? preStopMsMax(container ?? {}) : 0) +
    (container?.stopGracePeriodNs ?? STOP_GRACE_DEFAULT_NS) / NS_PER_MS
  );
}

/** Whether the restart policy must decide: the newest task of the slot ended by itself and no other is active. */
export function needsRestartDecision(slot: Slot): boolean {
  return activeOf(slot).length === 0 && endedByItself(newestOf(slot));
}

/** Cap on the restart delay of a crash loop, as in Kubernetes. A longer delay in the restart policy still applies. */
const DELAY_MS_MAX = 5 * 60_000;
/** The delay after the second failure in a row if the policy has no delay. */
const DELAY_MS_MIN = 1_000;
/** A task that ran this long counts as started successfully: its failure resets the delay to that of the policy. */
const SUCCESS_MS = 60_000;
/** Fraction by which the delay varies between tasks, so that tasks that failed together do not restart together. */
const JITTER = 0.1;

/**
 * Returns how long the successor of an ended task waits. The policy's delay doubles with each consecutive failure. With
 * `maxAttempts` the restarts are limited anyway, so the delay stays constant, as in Swarm.
 */
function restartDelayMs(ended: Task, { delayNs, maxAttempts }: Required<RestartPolicy>): number {
  const policyMs = delayNs / NS_PER_MS;
  if (maxAttempts > 0 || !hasFailedAgain(ended)) return policyMs;
  const lastMs = Math.max(0, (ended.startAfterMs ?? 0) - ended.createdAtMs);
  const nextMs = Math.min(DELAY_MS_MAX, Math.max(DELAY_MS_MIN, 2 * lastMs));
  return Math.max(policyMs, nextMs * (1 - JITTER * fractionOf(ended.id)));
}

function hasFailedAgain(ended: Task): boolean {
  const { state } = ended.status;
  const hasFailed = state === TaskState.Failed || state === TaskState.Rejected;
  const ranMs = endedAtMs(ended) - (runningSinceMs(ended) ?? endedAtMs(ended));
  return hasFailed && (ended.attempt ?? 0) > 0 && ranMs < SUCCESS_MS;
}

/** Returns a number from 0 to 1 that differs between tasks and is the same on every manager. */
function fractionOf(id: string): number {
  let hash = 0;
  for (const char of id) hash = (hash * 31 + char.charCodeAt(0)) % 1_009;
  return hash / 1_009;
}
