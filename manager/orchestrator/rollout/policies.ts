import { NS_PER_MS } from '#proto/base/duration.ts';
import type { Task, UpdateStatus } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import type { RolloutCause } from '#proto/types/verdict.ts';
import { endedAtMs, isActive } from '#scheduler/slots.ts';
import type { ReconcileContext } from '../controller.ts';
import { type Wait, waitOfFirstTasks } from '../dependencies/waiting.ts';
import { holdOf, outlookOfHold, waitForHeldTasks } from '../due-jobs/holds.ts';
import { type ServiceState, updateConfigOf } from '../service-state.ts';
import { activeOf, endedByItself, hasSucceeded, newestOf, type Slot } from '../slots.ts';
import { isOfUpdate } from '../update-progress.ts';
import { causeOfDelay, causeOfFailure } from './causes.ts';
import { isCurrent, readinessOf } from './readiness.ts';

/** The differences between rollouts that are meant: Swarm's updates, Compose's deployments, first starts. */
export interface RolloutPolicy {
  readonly sinceMs: number;
  /** Whether a task belongs to the rollout. */
  readonly includes: (task: Task) => boolean;
  /** How long each of its tasks must run. */
  readonly watchMs: number;
  /** The pause after each new task, before the next one is replaced. */
  readonly delayMs?: number;
  /** The share of slots in which a task may fail at all. */
  readonly failureRatioMax: number;
  /** The slots that must come to a result. Without it, the whole service must be ready. */
  readonly slots?: readonly Slot[];
  /**
   * Swarm's rules: a task fails only within `watchMs` or `delayMs`, or by missing its deadline. Nothing but the share of failed
   * slots ends the rollout. An exit with 0 is a failure, whatever the restart policy, unless a deployment has written the spec.
   */
  readonly followsSwarm?: boolean;
  /** With too many failures, the rollout fails only when all slots have a result. */
  readonly continues?: boolean;
  /** Compose's rule: a job is tried again only if its restart policy asks for that. */
  readonly triesJobsOnce?: boolean;
  /** A kill for lack of memory in a task that was created since `sinceMs` ends the rollout, even if the task survives. */
  readonly failsOnOomKill?: boolean;
  /** From when its dependencies can be expected to answer. Until then, tasks may fail as long as they are restarted. */
  readonly answeredFromMs?: number;
  /** Until then, tasks may crash as long as they are restarted: they may need a service that they do not name. */
  readonly crashesUntilMs?: number;
  /** From then on, a single failure ends the rollout, unless `answeredFromMs` or `crashesUntilMs` excuses it. */
  readonly retriesUntilMs?: number;
  /** Tasks that start later, for example by autoscaling, do not prolong the watch unless they follow a failure. */
  readonly startedByMs?: number;
  /** The earliest time of a success. */
  readonly notBeforeMs?: number;
  /** What ends the rollout apart from its tasks. */
  readonly obstacles?: readonly Limit[];
  /** Why the rollout fails at the time at which it would succeed. */
  readonly unproven?: RolloutCause | undefined;
}

/** A time at which a rollout fails, unless something changes before. */
export interface Limit {
  readonly atMs: number;
  cause(): RolloutCause;
}

export function limitOf(atMs: number, cause: RolloutCause): Limit {
  return { atMs, cause: () => cause };
}

/** A server that refuses its data usually exits within this time. */
const VOLUME_WATCH_MS = 1_000;
/** Longer than the usual delay of a restart. A task that has no node by then waits for something else than the volume. */
const VOLUME_UNPLACED_MS_MAX = 30_000;

/** Returns the rules for the tasks of an update or rollback. */
export function updatePolicy(state: ServiceState, status: UpdateStatus, nowMs: number): RolloutPolicy {
  const config = updateConfigOf(state.service);
  return {
    sinceMs: status.startedAtMs,
    includes: (task) => isOfUpdate(status, task, nowMs) && !state.isOutdated(task),
    watchMs: config.monitorNs / NS_PER_MS,
    delayMs: config.delayNs / NS_PER_MS,
    failureRatioMax: config.maxFailureRatio,
    followsSwarm: true,
    continues: config.failureAction === 'continue',
  };
}

/** Returns the rules for tasks that replace none: those of a new service, of scaling, or of a job's run. */
export function startPolicy(state: ServiceState, sinceMs: number): RolloutPolicy {
  return {
    sinceMs,
    includes: (task) => isCurrent(state, task) && isRecent(task, sinceMs),
    watchMs: updateConfigOf(state.service).monitorNs / NS_PER_MS,
    failureRatioMax: 1,
  };
}

function isRecent(task: Task, sinceMs: number): boolean {
  return isActive(task) || task.createdAtMs >= sinceMs || endedAtMs(task) > sinceMs;
}

/** Like `startPolicy`, for a spec that no deployment has written, and whose first tasks may wait for dependencies. */
export function ownStartPolicy(
  state: ServiceState,
  sinceMs: number,
  context: Pick<ReconcileContext, 'nowMs'>,
): RolloutPolicy {
  const wait = waitOfFirstTasks(state.view, state.service, context);
  const policy = startPolicy(state, sinceMs);
  // A spec that starts no task, such as a job that a rollback has restored, needs no dependency.
  if (wait === undefined || readinessOf(state).isUp) return policy;
  return { ...policy, ...awaiting(state, wait, sinceMs) };
}

/** Returns the rules while no task may start. The rollout fails with the dependency, or if that makes no progress in time. */
export function awaiting(state: ServiceState, wait: Wait, sinceMs: number): Partial<RolloutPolicy> {
  const limitMs = settingsOf(state.service.spec).updateDeadlineMs;
  const deadlineMs = wait.isProgressing ? Number.POSITIVE_INFINITY : sinceMs + limitMs;
  const message = wait.failure ?? `after ${limitMs / 1_000} s it still ${wait.reason}`;
  return {
    includes: () => false,
    notBeforeMs: Number.POSITIVE_INFINITY,
    obstacles: [limitOf(wait.failure ? 0 : deadlineMs, { kind: 'dependency', message })],
  };
}

/** Returns the rules for the tasks that start with a volume after its move or restore, whichever spec they have. */
export function volumeStartPolicy(state: ServiceState, volume: string, sinceMs: number): RolloutPolicy {
  const hold = holdOf(state.view, state.service);
  // The plan of a restore has said that the service starts only with the next deployment.
  const isUndecided = hold !== undefined && outlookOfHold(hold) === 'undecided';
  const wait = hold && !isUndecided && waitOfFirstTasks(state.view, state.service, { nowMs: sinceMs });
  const slots = state.slots.filter(
    (slot) =>
      !isUndecided &&
      isMeantToRun(state, slot) &&
      state.volumesOf(slot.key, newestOf(slot).specVersion).some(({ id }) => id === volume),
  );
  const unplaced = slots
    .filter((slot) => activeOf(slot).every(({ nodeId }) => nodeId === undefined))
    .map(newestOf);
  const isRestored =
    state.view.volumes.get(volume)?.outcomes.findLast(({ kind }) => kind !== 'standby')?.kind === 'restore';
  const keys = new Set(slots.map(({ key }) => key));
  return {
    sinceMs,
    includes: (task) => keys.has(task.slot) && isRecent(task, sinceMs),
    // Restored data is new to the tasks, so they are observed like a new version.
    watchMs: isRestored ? Math.max(VOLUME_WATCH_MS, startPolicy(state, sinceMs).watchMs) : VOLUME_WATCH_MS,
    failureRatioMax: 0,
    slots,
    notBeforeMs: unplaced.length > 0 ? Number.POSITIVE_INFINITY : 0,
    obstacles: unplaced.map((task) => ({
      atMs: (waitForHeldTasks(state.view, task, sinceMs)?.untilMs ?? sinceMs) + VOLUME_UNPLACED_MS_MAX,
      cause: () => (endedByItself(task) ? causeOfFailure : causeOfDelay)(state, task),
    })),
    ...(wait && awaiting(state, wait, sinceMs)),
  };
}

/** A finished step, a job between its runs and a service that sleeps start no task after an operation. */
function isMeantToRun({ service }: ServiceState, slot: Slot): boolean {
  if (activeOf(slot).length > 0) return true;
  return !(service.asleep || isJob(service.spec.mode) || hasSucceeded(service, newestOf(slot)));
}
