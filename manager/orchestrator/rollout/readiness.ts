import { isScheduled } from '#proto/types/job-schedule.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { slotKeyOf } from '#scheduler/slots.ts';
import { keepsHost } from '../dependencies/joins.ts';
import { endpointWaitOf } from '../endpoints.ts';
import { resultOfRun } from '../jobs.ts';
import { isUnhealthy, keepsData, unhealthyMsMaxOf } from '../lifecycle.ts';
import { tasksAwaitingRelease } from '../release.ts';
import type { ServiceState } from '../service-state.ts';
import {
  decodeSlot,
  groupBySlot,
  hasSucceeded,
  isAccepting,
  isLost,
  isRunning,
  isUnconfirmed,
  newestOf,
} from '../slots.ts';
import { slotsLeftWaiting } from './room.ts';

/** How far the tasks of a service have come with its current spec. */
export interface Readiness {
  readonly desired: number;
  /** Slots whose task is healthy or has succeeded, and that have no task of an older spec. */
  readonly ready: number;
  /** Like `ready`, plus the slots whose task has started and is not healthy yet. */
  readonly started: number;
  /** All slots are ready or left waiting for a node, and no other task gets requests. For a job: its run has completed. */
  readonly isUp: boolean;
}

export function readinessOf(state: ServiceState): Readiness {
  const { service, view } = state;
  if (isScheduled(service.spec) || service.asleep) return { desired: 0, ready: 0, started: 0, isUp: true };
  const slots = groupBySlot(state.tasks).filter((tasks) => isWantedSlot(state, tasks));
  const desired =
    desiredOf(service.spec, state) + slots.filter((tasks) => isOnSilentNode(state, tasks)).length;
  if (service.withoutRun && isJob(service.spec.mode))
    return { desired, ready: desired, started: desired, isUp: true };
  const unhealthy = new Set(unhealthyTasksOf(state).map(slotKeyOf));
  const states = slots.map((tasks) => {
    const found = stateOfSlot(state, tasks);
    return found === 'ready' && tasks[0] && unhealthy.has(slotKeyOf(tasks[0])) ? 'started' : found;
  });
  const ready = states.filter((each) => each === 'ready').length;
  const started = states.filter((each) => each !== 'other').length;
  if (isJob(service.spec.mode))
    return { desired, ready, started, isUp: resultOfRun(state, 0) === 'completed' };
  const left = slotsLeftWaiting(state);
  const waiting = slots.filter(([task]) => task && left.has(slotKeyOf(task))).length;
  const isLeaving = tasksAwaitingRelease(view, service.id).some((task) => !isLost(task, view.nodes));
  const isUp =
    ready + waiting === desired && slots.length === desired && !isLeaving && !endpointWaitOf(view, service);
  return { desired, ready, started, isUp };
}

/** Returns the number of tasks that a spec asks for. Without `state`, a global service counts as one task. */
export function desiredOf({ mode }: ServiceSpec, state?: ServiceState): number {
  if (mode.kind === 'replicated') return mode.replicas;
  if (mode.kind === 'replicated-job') return mode.totalCompletions;
  if (state === undefined) return 1;
  return [...state.view.nodes.all()].filter((node) => isAccepting(node) && state.suits(node)).length;
}

/** A global service needs a task only on the nodes that accept one. */
function isWantedSlot(state: ServiceState, tasks: readonly LazyTask[]): boolean {
  if (!state.isGlobal || isOnSilentNode(state, tasks)) return true;
  const node = nodeOf(state, tasks);
  return isAccepting(node) && state.suits(node);
}

/**
 * Whether the slot of a global service is on a node that has not reported to a new leader. The node is ready or down within
 * seconds; until then its task may run an old spec.
 */
function isOnSilentNode(state: ServiceState, tasks: readonly LazyTask[]): boolean {
  const node = state.service.spec.mode.kind === 'global' ? nodeOf(state, tasks) : undefined;
  return node?.status.state === 'unknown' && node.spec.availability === 'active' && state.suits(node);
}

function nodeOf({ view }: ServiceState, [first]: readonly LazyTask[]): Node | undefined {
  return first?.nodeId && view.nodes.get(first.nodeId);
}

function stateOfSlot(state: ServiceState, tasks: readonly LazyTask[]): 'ready' | 'started' | 'other' {
  const { nodes } = state.view;
  const active = tasks.filter(
    (task) => !isAskedToStop(task) && !isTerminal(task.state) && !isLost(task, nodes),
  );
  if (active.length === 0) {
    const last = newestOf(decodeSlot(tasks, nodes));
    return isCurrent(state, last) && hasSucceeded(state.service, last) ? 'ready' : 'other';
  }
  if (!active.every((task) => isCurrent(state, task))) return 'other';
  if (settingsOf(state.service.spec).joins && active.some(({ task }) => !keepsHost(state.view, task)))
    return 'other';
  const has = (wanted: TaskState): boolean =>
    active.some((task) => task.state === wanted && !isUnconfirmed(task, nodes));
  if (has(TaskState.Running)) return isJob(state.service.spec.mode) ? 'started' : 'ready';
  return has(TaskState.Starting) ? 'started' : 'other';
}

/** Whether a task runs the current spec of its service; for a job, whether it belongs to the current run. */
export function isCurrent(state: ServiceState, task: Task | LazyTask): boolean {
  const { spec, specVersion } = state.service;
  return isJob(spec.mode) ? task.specVersion === specVersion : !state.isOutdated(task);
}

/** Whether an update or rollback of a service is in progress, also if it only monitors its last tasks. */
export function isUpdating({ update }: Service): boolean {
  return update?.state === 'updating' || update?.state === 'rollback_started';
}

/** Returns the running tasks of a service if all fail their traffic check; otherwise none. */
export function refusingTasksOf(state: ServiceState): Task[] {
  if (settingsOf(state.service.spec).trafficCheck === undefined) return [];
  const running = state.slots.flatMap(({ tasks }) => tasks.filter(isRunning));
  return running.every(({ status }) => status.passesTraffic === false) ? running : [];
}

/** Returns the tasks that fail their health check and are left running. Decodes no task of a service that can have none. */
export function unhealthyTasksOf({ view, service, tasks }: ServiceState): Task[] {
  if (isJob(service.spec.mode) || (unhealthyMsMaxOf(view, service) === 0 && !keepsData(view, service)))
    return [];
  return tasks.flatMap((each) =>
    !isTerminal(each.state) && !isLost(each, view.nodes) && isUnhealthy(each.task) ? each.task : [],
  );
}
