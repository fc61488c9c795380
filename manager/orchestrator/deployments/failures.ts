import { NS_PER_MS } from '#proto/base/duration.ts';
import { STOP_GRACE_DEFAULT_NS } from '#proto/types/defaults.ts';
import type { DeploymentFailure } from '#proto/types/deployment.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState, UNHEALTHY_ERROR } from '#proto/types/states.ts';
import { endedAtMs, isActive } from '#scheduler/slots.ts';
import type { ServiceState } from '../service-state.ts';
import {
  endedByItself,
  hasSucceeded,
  isUnplaced,
  newestOf,
  nodeNameOf,
  type Slot,
  taskNameOf,
  tasksStillStopping,
} from '../slots.ts';
import { decideRestart } from '../succession.ts';
import { overdueAtMs } from '../update-progress.ts';
import { endsDone } from './done.ts';
import { desiredOf, isCurrent, missingPortOf } from './readiness.ts';
import { activityOf, endOf } from './waits.ts';

/* Decides whether a service has failed to run the spec that a deployment gave it. */

/** Many programs exit until their database answers, so a slot may fail twice, and any number of times at first. */
const FAILURES_MAX = 3;
const FIRST_MS = 10_000;
/** How long a service may find no node or port. That is longer than a node takes to restart its daemon. */
const UNPLACED_MS_MAX = 60_000;

export type Cause = Omit<DeploymentFailure, 'stage' | 'logLines'>;

export interface Watch {
  readonly nowMs: number;
  /** When the service got its spec. Earlier failures do not count. */
  readonly sinceMs: number;
  /** From when its dependencies can be expected to answer. Until then, tasks may fail as long as they are restarted. */
  readonly answeredFromMs: number;
  /** The share of slots in which tasks may fail at all. */
  readonly failureRatioMax: number;
}

/** The failure of a service, or else the time at which it fails unless its tasks make progress. */
export type Verdict = { readonly cause: Cause } | { readonly cause?: undefined; readonly dueAtMs: number };

export function judge(state: ServiceState, watch: Watch): Verdict {
  const failed = fatalTask(state, watch);
  if (failed !== undefined) return { cause: causeOfEnd(state, failed) };
  const limits = [...state.slots.flatMap((slot) => taskLimits(state, slot)), ...serviceLimits(state, watch)];
  const missed = limits.find(({ atMs }) => atMs <= watch.nowMs);
  if (missed !== undefined) return { cause: missed.cause() };
  return { dueAtMs: limits.reduce((first, { atMs }) => Math.min(first, atMs), Number.POSITIVE_INFINITY) };
}

/** Returns the tasks of a slot that have failed with the current spec since the given time, the oldest first. */
export function failedTasks(state: ServiceState, { tasks }: Slot, sinceMs: number): Task[] {
  return tasks.filter(
    (task) =>
      endedByItself(task) &&
      (task.createdAtMs >= sinceMs || endedAtMs(task) > sinceMs) &&
      isCurrent(state, task) &&
      !hasSucceeded(state.service, task) &&
      !endsDone(state, task),
  );
}

function fatalTask(state: ServiceState, watch: Watch): Task | undefined {
  const failing = state.slots
    .map((slot) => ({ slot, failed: failedTasks(state, slot, watch.sinceMs) }))
    .filter(({ failed }) => failed.length > 0);
  if (failing.length > watch.failureRatioMax * state.slots.length) return failing[0]?.failed[0];
  return failing.find(({ slot, failed }) => hasGivenUp(state, slot, failed, watch))?.failed.at(-1);
}

function hasGivenUp(state: ServiceState, slot: Slot, failed: readonly Task[], watch: Watch): boolean {
  const last = failed.at(-1) as Task;
  if (newestOf(slot) === last && decideRestart(state, slot, watch.nowMs).kind === 'never') return true;
  const { mode, task } = state.service.spec;
  // A job is tried again only if its restart policy asks for that, and then as often as the policy says.
  if (isJob(mode) && task.restart === undefined) return true;
  if (isJob(mode) && (task.restart?.maxAttempts || slot.tasks.some((each) => hasCompleted(state, each))))
    return false;
  if ((last.startAfterMs ?? last.createdAtMs) < watch.answeredFromMs) return false;
  // A health check has had retries of its own.
  if (last.status.error?.includes(UNHEALTHY_ERROR)) return true;
  const failures = Math.max(failed.length, (last.attempt ?? 0) + 1);
  return failures >= FAILURES_MAX && endedAtMs(last) >= watch.sinceMs + FIRST_MS;
}

function hasCompleted(state: ServiceState, task: Task): boolean {
  return isCurrent(state, task) && hasSucceeded(state.service, task);
}

/** A time at which something must have happened, and the cause of the failure otherwise. */
interface Limit {
  readonly atMs: number;
  cause(): Cause;
}

function taskLimits(state: ServiceState, slot: Slot): Limit[] {
  // A job need not become healthy, and may run as long as it takes.
  const reached = isJob(state.service.spec.mode) ? TaskState.Starting : TaskState.Running;
  return slot.tasks
    .filter((task) => isActive(task) && task.status.state < reached && isCurrent(state, task))
    .map((task) => ({
      atMs: startsByMs(state, slot, task),
      cause: () => causeOfTask(state, task, `did not become ready in time: it ${activityOf(state, task)}`),
    }));
}

/** Returns the time by which a task must be healthy; Infinity during an operation on its volumes, which has its own limits. */
function startsByMs(state: ServiceState, slot: Slot, task: Task): number {
  const { service } = state;
  const overdueMs = overdueAtMs(state, task);
  const volumes = state.volumesOf(slot.key, task.specVersion);
  if (volumes.some(({ operation }) => operation !== undefined)) return overdueMs;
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
  return (
    graceNs / NS_PER_MS +
    (settingsOf(previousSpec).drainMs ?? 0) +
    UNPLACED_MS_MAX +
    settingsOf(spec).updateDeadlineMs
  );
}

function serviceLimits(state: ServiceState, { sinceMs }: Watch): Limit[] {
  const { spec, withoutRun, schedule } = state.service;
  const limit = (reason: string): Limit[] => [
    {
      atMs: sinceMs + UNPLACED_MS_MAX,
      cause: () => ({ service: spec.name, message: `service ${spec.name} ${reason}` }),
    },
  ];
  const port = missingPortOf(state.service);
  if (port !== undefined && !isJob(spec.mode))
    return limit(`did not get port ${port.publishedPort}, or no address`);
  const needsNode = spec.mode.kind === 'global-job' && !withoutRun && schedule === undefined;
  return needsNode && desiredOf(spec, state) === 0 ? limit('finds no node that can run it') : [];
}

/** Returns the cause for a task that has ended by itself. */
function causeOfEnd(state: ServiceState, task: Task): Cause {
  if (task.status.state !== TaskState.Complete) return causeOfTask(state, task, failureOf(task));
  const advice = 'if it is meant to end, set `restart: "no"`';
  return causeOfTask(
    state,
    task,
    `exited with code 0, but its restart policy expects it to keep running: ${advice}`,
  );
}

/** Puts Swarm's text for a failed task in plain words. An unhealthy task was stopped, so its exit code is no cause. */
function failureOf(task: Task): string {
  const error = endOf(task);
  const unhealthyAt = error.indexOf(UNHEALTHY_ERROR);
  if (unhealthyAt >= 0) return `is unhealthy${error.slice(unhealthyAt + UNHEALTHY_ERROR.length)}`;
  return `failed: ${error.replace(/^task: non-zero exit \((\d+)\)/, 'exit code $1')}`;
}

function causeOfTask({ service, view }: ServiceState, task: Task, what: string): Cause {
  const { id, nodeId, status } = task;
  const name = taskNameOf(service, task);
  const exitCode = endedByItself(task) ? status.container?.exitCode : undefined;
  return {
    message: `task ${name} ${what}`,
    service: service.spec.name,
    task: {
      id,
      name,
      ...(nodeId !== undefined && { node: nodeNameOf(view.nodes, nodeId) }),
      ...(exitCode !== undefined && { exitCode }),
    },
  };
}

/** Returns the cause for an update that has paused or rolled back, with the first task that has failed since the given time. */
export function causeOfStoppedUpdate(state: ServiceState, sinceMs: number): Cause {
  const { spec, update } = state.service;
  const created = state.slots
    .flatMap(({ tasks }) => tasks)
    .filter(({ createdAtMs }) => createdAtMs >= sinceMs);
  const failed = created.find((task) => endedByItself(task) && !hasSucceeded(state.service, task));
  if (failed !== undefined) return causeOfEnd(state, failed);
  const message = `service ${spec.name}: ${update?.message}`;
  const named = created.find((task) => message.includes(`task ${taskNameOf(state.service, task)} `));
  return { ...(named && causeOfTask(state, named, '')), service: spec.name, message };
}
