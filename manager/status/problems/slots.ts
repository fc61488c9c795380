import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { endedAtMs, isActive, runningSinceMs } from '#scheduler/slots.ts';
import { waitOfFirstTasks } from '../../orchestrator/dependencies/waiting.ts';
import { shownTask } from '../../orchestrator/explain/task-reason.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import {
  endedByItself,
  hasSucceeded,
  isLost,
  isRunning,
  isUnplaced,
  newestOf,
  type Slot,
} from '../../orchestrator/slots.ts';
import { isReplaceable } from '../../orchestrator/update-progress.ts';

/** This many failures of a slot within the window are a crash loop. At the longest restart delay they take 15 minutes. */
const FAILURES_MIN = 3;
const FAILURES_WINDOW_MS = 30 * 60_000;
/** A crash loop has ended when a task has run this long, and twice as long as those that failed. */
const RECOVERED_MS = 60_000;
/** A task may wait this long for a node, for example until its predecessor has released a port. */
const PLACEMENT_MS_MAX = 10_000;

export interface SlotFault {
  /** The task whose status tells the cause. */
  readonly task: Task;
  readonly sinceMs: number;
}

export interface CrashLoop extends SlotFault {
  readonly restarts: number;
}

export interface Vacancy extends SlotFault {
  /** The node that is down, if the slot's last task ran there or its data is there. */
  readonly lostNodeId: NodeId | undefined;
}

/** Returns the slots that may have a fault. Decodes no task of the others. */
export function doubtfulSlots(state: ServiceState): Slot[] {
  const runs = (task: LazyTask): boolean =>
    task.state === TaskState.Running && !isAskedToStop(task) && !isLost(task, state.view.nodes);
  const hasEnded = (task: LazyTask): boolean => isTerminal(task.state) && task.state !== TaskState.Shutdown;
  return state
    .slotsWhere((tasks) => !tasks.some(runs) || tasks.some(hasEnded))
    .filter((slot) => isReplaceable(state, slot));
}

/** Returns the last failure of a slot whose tasks keep failing. */
export function crashLoopOf({ service }: ServiceState, slot: Slot, nowMs: number): CrashLoop | undefined {
  const newest = newestOf(slot);
  const { attempt: restarts = 0 } = newest;
  if (restarts < FAILURES_MIN || hasSucceeded(service, newest)) return undefined;
  const failed = slot.tasks
    .filter((task) => endedByItself(task) && task.specVersion === newest.specVersion)
    .slice(-FAILURES_MIN);
  // With a short task history, the successor's creation dates the last failure.
  const sinceMs = failed[0] === undefined ? newest.createdAtMs : endedAtMs(failed[0]);
  if (nowMs - sinceMs > FAILURES_WINDOW_MS || !isActive(newest)) return undefined;
  const ranMs = (task: Task, untilMs: number): number => untilMs - (runningSinceMs(task) ?? untilMs);
  const neededMs = Math.max(RECOVERED_MS, ...failed.map((task) => 2 * ranMs(task, endedAtMs(task))));
  return ranMs(newest, nowMs) >= neededMs ? undefined : { task: failed.at(-1) ?? newest, sinceMs, restarts };
}

/** Returns why a slot has no running task; undefined if it has one, needs none, or is getting one in the usual time. */
export function vacancyOf(state: ServiceState, slot: Slot, nowMs: number): Vacancy | undefined {
  const task = shownTask(slot);
  if (slot.tasks.some(isRunning) || hasSucceeded(state.service, task)) return undefined;
  const sinceMs = isTerminal(task.status.state) ? endedAtMs(task) : task.createdAtMs;
  if (nowMs - sinceMs < patienceMsOf(state, slot, task, nowMs)) return undefined;
  return { task, sinceMs, lostNodeId: lostNodeOf(state, slot) };
}

function patienceMsOf(state: ServiceState, slot: Slot, task: Task, nowMs: number): number {
  const { view, service } = state;
  const { updateDeadlineMs } = settingsOf(service.spec);
  if (isActive(task) && !isUnplaced(task)) return updateDeadlineMs;
  if (state.volumesOf(slot.key).some(({ operation }) => operation !== undefined)) return updateDeadlineMs;
  const wait = waitOfFirstTasks(view, service, { nowMs });
  if (wait === undefined || wait.failure !== undefined) return PLACEMENT_MS_MAX;
  return wait.isProgressing ? Number.POSITIVE_INFINITY : updateDeadlineMs;
}

function lostNodeOf(state: ServiceState, slot: Slot): NodeId | undefined {
  const places = [
    slot.tasks.findLast(({ nodeId }) => nodeId !== undefined)?.nodeId,
    ...state.volumesOf(slot.key).map(({ data }) => data?.nodeId),
  ];
  return places.find((nodeId) => isLost({ nodeId }, state.view.nodes));
}

/** Returns a task's error or state, with its node. */
export function taskText(
  { view, service }: Pick<ServiceState, 'view' | 'service'>,
  { slot, nodeId, status }: Task,
): string {
  const node = nodeId && view.nodes.get(nodeId)?.description?.hostname;
  const name = slot === 0 ? service.spec.name : `${service.spec.name}.${slot}`;
  return `${name}${node ? ` on ${node}` : ''}: ${status.error ?? status.message}`;
}
