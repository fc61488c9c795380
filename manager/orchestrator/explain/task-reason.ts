import type { Service, Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import type { NodeFilterResult } from '#scheduler/filter-nodes.ts';
import type { NodeLoad } from '#scheduler/node-load.ts';
import type { StoreView } from '../../store/view.ts';
import { leavesWithHost } from '../dependencies/lost-hosts.ts';
import { isUnhealthy } from '../lifecycle.ts';
import { activityOf } from '../rollout/causes.ts';
import { currentUpdateOf, type ServiceState } from '../service-state.ts';
import {
  activeOf,
  endedByItself,
  isRunning,
  isUnconfirmed,
  type NodeLookup,
  newestOf,
  type Slot,
} from '../slots.ts';
import { isLostStep, whyFinal } from '../steps.ts';
import { decideRestart } from '../succession.ts';
import { isReplaceable } from '../update-progress.ts';
import { ASLEEP, STOPPED } from '../updates/shown-status.ts';
import { mountsOf } from '../volumes/bindings.ts';
import { hostFolderPinOf } from '../volumes/host-folders.ts';
import { pinReason } from './volumes.ts';

/**
 * Returns the task that represents a slot: its newest active task, else its newest task. The two differ if a replacement has
 * failed while the old task still runs.
 */
export function shownTask(slot: Slot): Task {
  return activeOf(slot).at(-1) ?? newestOf(slot);
}

/** Returns why the shown task of a slot is on its node, or what it waits for. */
export function explainSlot(state: ServiceState, slot: Slot, found: NodeFilterResult): string {
  const task = shownTask(slot);
  if (state.service.asleep) return state.service.stopped ? STOPPED : ASLEEP;
  if (isTerminal(task.status.state)) return endReason(state, slot, task);
  const reason = unconfirmedStateMessage(task, state.view.nodes) ?? livingReason(state, slot, task, found);
  const before = activeOf(slot).find((other) => other !== task && isRunning(other));
  return before === undefined ? reason : `${reason}; task ${before.id} runs until it is replaced`;
}

/**
 * Returns a notice if a task has not ended and its node is not reporting, so that its state may be stale. Docker clients
 * show only the first 30 characters.
 */
export function unconfirmedStateMessage(task: Task, nodes: NodeLookup): string | undefined {
  const { status, nodeId } = task;
  if (status.state < TaskState.Assigned || isTerminal(status.state) || !isUnconfirmed(task, nodes))
    return undefined;
  const node = nodeId && nodes.get(nodeId);
  if (!node) return 'its node was removed';
  return `its node ${node.status.state === 'down' ? 'is down' : 'has not reported'}: this is the last known state`;
}

/**
 * Returns the error that users see for a task. The reason why a task waits is not renewed once it is asked to stop. For a task
 * with data, that reason may advise giving up data that is available again.
 */
export function shownErrorOf(view: StoreView, task: Task): string | undefined {
  const { error, state } = task.status;
  if (error === undefined) return unconfirmedStateMessage(task, view.nodes) ?? restartDelayMessage(task);
  if (state >= TaskState.Assigned || !isAskedToStop(task)) return error;
  const hasData = mountsOf(view, task).length > 0 || hostFolderPinOf(view, task) !== undefined;
  return hasData ? 'no longer needed: it was cancelled before it got a node' : error;
}

/** Whether the shown task of a slot has ended, and the restart policy starts no other. */
export function isFinal(state: ServiceState, slot: Slot): boolean {
  if (isLostStep(state, shownTask(slot))) return true;
  return endedByItself(shownTask(slot)) && decideRestart(state, slot, 0).kind === 'never';
}

function endReason(state: ServiceState, slot: Slot, task: Task): string {
  const { status } = task;
  if (status.state === TaskState.Complete && isJob(state.service.spec.mode)) return 'has completed';
  const end = status.error ?? status.message;
  if (isFinal(state, slot)) return `${end}; ${whyFinal(state, task)}`;
  if (!isReplaceable(state, slot)) return `${end}; its node takes no task of this service now`;
  return `${end}; no other task has been created yet`;
}

function livingReason(state: ServiceState, slot: Slot, task: Task, found: NodeFilterResult): string {
  const { status, nodeId } = task;
  if (isAskedToStop(task)) return 'was asked to stop';
  if (status.state < TaskState.Pending) return status.error ?? 'waits for its addresses';
  const pin = pinReason(state.view, task);
  if (status.state < TaskState.Assigned && pin !== undefined) return status.error ?? 'waits for its volumes';
  if (status.state < TaskState.Assigned)
    return found.fitting.length === 0 ? 'no node fits' : (status.error ?? 'waits for the scheduler');
  const load = nodeId && found.loads.get(nodeId);
  if (!load) return 'its node was removed';
  if (status.state < TaskState.Running) return startReason(slot, task);
  const misfit = isJob(state.service.spec.mode) ? undefined : misfitReason(state, task);
  if (misfit !== undefined) return misfit;
  if (isUnhealthy(task)) return activityOf(state, task);
  if (status.passesTraffic === false) return status.message;
  if (task.joinedTaskId !== undefined) return `it shares the namespaces of task ${task.joinedTaskId}`;
  if (state.isGlobal) return 'a global service has a task on each node that fits';
  return (
    pin ??
    placementReason(
      state.service,
      load,
      found.fitting.filter((other) => other.hasRoomFor(found.demand)),
    )
  );
}

/** Why a running task is to be replaced. */
function misfitReason(state: ServiceState, task: Task): string | undefined {
  if (leavesWithHost(state.view, task))
    return 'waits to be replaced: so is the task whose namespaces it shares';
  const misfit = state.misfitOf(task);
  if (misfit === 'drained') return 'waits to be moved: its node is draining';
  if (misfit === 'unsuitable') return 'waits to be moved: its node no longer satisfies the placement';
  if (!state.isOutdated(task)) return undefined;
  return `runs an earlier spec: ${currentUpdateOf(state.service)?.message ?? 'its update has not begun'}`;
}

/** Returns what an assigned task waits for before it runs. */
function startReason(slot: Slot, task: Task): string {
  const { status, desired } = task;
  if (status.state < TaskState.Ready)
    return status.error ?? 'its node prepares it, for example pulls the image';
  if (desired === TaskState.Running) return status.error ?? 'its container starts, or is not healthy yet';
  const nextTry = restartDelayMessage(task);
  if (nextTry === undefined) return 'starts when the task before it has stopped';
  const ended = slot.tasks.findLast((other) => other !== task && endedByItself(other));
  return ended === undefined ? nextTry : `${ended.status.error ?? ended.status.message}; ${nextTry}`;
}

/** Returns a message with the end of a task's restart delay. Docker clients show only the first 30 characters. */
function restartDelayMessage({ desired, startAfterMs }: Task): string | undefined {
  if (desired !== TaskState.Ready || startAfterMs === undefined) return undefined;
  const [date, time] = new Date(startAfterMs).toISOString().split(/[T.]/);
  return `next try at ${time} UTC, ${date}`;
}

/** Explains a task's node by the spread of tasks: the scheduler prefers the node with the fewest tasks of the service. */
function placementReason({ spec }: Service, load: NodeLoad, fitting: readonly NodeLoad[]): string {
  const others = fitting.filter((other) => other !== load).map((other) => other.serviceTasks);
  if (others.length === 0) return 'fits, and no other node can take the task now';
  const preferences = spec.task.placement?.preferences ?? [];
  if (preferences.length > 0) return `fits; tasks are spread over ${preferences.join(', then ')}`;
  const own = load.serviceTasks;
  const fewest = Math.min(...others);
  const counts = `${own} of the tasks here, ${rangeOf(fewest, Math.max(...others))} on each other node that fits`;
  if (own - fewest < 2) return `fits; tasks are spread evenly: ${counts}`;
  return `fits; ${counts}. Running tasks stay where they are: shoal service rebalance ${spec.name} spreads them again`;
}

function rangeOf(low: number, high: number): string {
  return low === high ? String(low) : `${low} to ${high}`;
}
