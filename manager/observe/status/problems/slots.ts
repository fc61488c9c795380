import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { endedAtMs, isActive, runningSinceMs } from '#scheduler/slots.ts';
import { lostHostText } from '../../../orchestrator/dependencies/lost-hosts.ts';
import { waitOfFirstTasks } from '../../../orchestrator/dependencies/waiting.ts';
import { holdOf } from '../../../orchestrator/due-jobs/holds.ts';
import { shownTask } from '../../../orchestrator/explain/task-reason.ts';
import { writtenDataOf } from '../../../orchestrator/lifecycle.ts';
import { isServer, lacksRestart } from '../../../orchestrator/roles.ts';
import type { ServiceState } from '../../../orchestrator/service-state.ts';
import {
  endedByItself,
  hasSucceeded,
  isLost,
  isRunning,
  isUnplaced,
  newestOf,
  type Slot,
} from '../../../orchestrator/slots.ts';
import { servicesOfStack, stackOf } from '../../../orchestrator/stacks.ts';
import { decideRestart } from '../../../orchestrator/succession.ts';
import { isReplaceable } from '../../../orchestrator/update-progress.ts';
import { waitForNewerMembers } from '../../../orchestrator/volumes/members.ts';
import { isServedTask } from '../../../orchestrator/volumes/operations/serving.ts';
import { dueKey } from './due-jobs.ts';
import { obstacleKeyOf } from './nodes.ts';
import { oomReasonOf } from './oom-kills.ts';

/** This many failures of a slot within the window are a crash loop. At the longest restart delay they take 15 minutes. */
const FAILURES_MIN = 3;
const FAILURES_WINDOW_MS = 30 * 60_000;
/** A crash loop has ended when a task has run this long, and twice as long as the tasks between the failures. */
const RECOVERED_MS = 60_000;
/** The history of load may have no measurement of a task that has run for less. */
const MEASURED_MS = 30_000;
/** A task may wait this long for a node, for example until its predecessor has released a port. */
const PLACEMENT_MS_MAX = 10_000;
/** The exit code after SIGKILL. A node also reports it for the containers that it finds gone after a power cut. */
const KILLED = 137;

interface SlotFault {
  /** The task whose status tells the cause. */
  readonly task: Task;
  readonly sinceMs: number;
}

export interface CrashLoop extends Pick<SlotFault, 'task'> {
  /** Undefined if the first failure has left the task history. */
  readonly sinceMs: number | undefined;
  readonly restarts: number;
}

export interface Vacancy extends SlotFault {
  /** The key of the problem that keeps tasks from the node of the slot's last task or of its data. */
  readonly causedBy: string | undefined;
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
export function crashLoopOf(state: ServiceState, slot: Slot, nowMs: number): CrashLoop | undefined {
  const { service } = state;
  const newest = newestOf(slot);
  const { attempt: restarts = 0 } = newest;
  if (restarts < FAILURES_MIN || hasSucceeded(service, newest)) return undefined;
  const ended = slot.tasks.filter((task) => endedByItself(task) && task.specVersion === newest.specVersion);
  const listed = ended.filter((task) => !endedWithNode(state, task));
  if (listed.length < Math.min(ended.length, FAILURES_MIN)) return undefined;
  const failed = listed.slice(-FAILURES_MIN);
  // With a short task history, the successor's creation dates the last failure.
  const fromMs = failed[0] === undefined ? newest.createdAtMs : endedAtMs(failed[0]);
  // A task that is rejected before its start gets its successor only after the restart delay.
  const goesOn =
    isActive(newest) || (endedByItself(newest) && decideRestart(state, slot, nowMs).kind !== 'never');
  if (nowMs - fromMs > FAILURES_WINDOW_MS || !goesOn) return undefined;
  // The first of these tasks may have run for days before a short outage, such as a failover of its database.
  const between = failed.length < FAILURES_MIN ? failed : failed.slice(1);
  const neededMs = Math.max(RECOVERED_MS, ...between.map((task) => 2 * ranMs(task, endedAtMs(task))));
  if (ranMs(newest, nowMs) >= neededMs) return undefined;
  return { task: failed.at(-1) ?? newest, sinceMs: firstFailureMs(listed), restarts };
}

/** Whether a task from before its node's last return was killed for no known reason, as by a power cut. */
function endedWithNode({ view }: ServiceState, { nodeId, status, createdAtMs }: Task): boolean {
  const node = nodeId && view.nodes.get(nodeId)?.status;
  const isOlder = node?.state === 'ready' && createdAtMs < (node.sinceMs ?? 0);
  return isOlder && status.container?.exitCode === KILLED && status.fault === undefined;
}

function ranMs(task: Task, untilMs: number): number {
  return untilMs - (runningSinceMs(task) ?? untilMs);
}

/** Returns when the last series of failures began, if these tasks reach back that far. */
function firstFailureMs(failed: readonly Task[]): number | undefined {
  const first = failed.findLast(
    (task) => !task.attempt || endedAtMs(task) - task.createdAtMs > FAILURES_WINDOW_MS,
  );
  return first && endedAtMs(first);
}

/** Returns why a slot has no running task; undefined if it has one, needs none, or is getting one in the usual time. */
export function vacancyOf(state: ServiceState, slot: Slot, nowMs: number): Vacancy | undefined {
  if (slot.lost?.some(({ serviceId, id }) => isServedTask(state.view, serviceId, id))) return undefined;
  const task = shownTask(slot);
  if (slot.tasks.some(isRunning) || (hasSucceeded(state.service, task) && !shouldRun(state)))
    return undefined;
  const sinceMs = isTerminal(task.status.state) ? endedAtMs(task) : task.createdAtMs;
  if (nowMs - sinceMs < patienceMsOf(state, slot, task, nowMs)) return undefined;
  return { task, sinceMs, causedBy: causeOf(state, slot) };
}

/** Exit code 0 is no success for a server. Nor for a service whose file is silent, and whose data no other service uses. */
function shouldRun({ view, service }: ServiceState): boolean {
  if (!followsCompose(service.spec) || isJob(service.spec.mode)) return false;
  if (!lacksRestart(service)) return isServer(service);
  const others = servicesOfStack(view, stackOf(service) ?? '').filter(({ id }) => id !== service.id);
  const used = others.flatMap(({ spec }) => spec.task.container.mounts ?? []).map(({ source }) => source);
  const data = writtenDataOf(service.spec);
  return data.length > 0 && data.every((name) => !used.includes(name));
}

function patienceMsOf(state: ServiceState, slot: Slot, task: Task, nowMs: number): number {
  const { view, service } = state;
  const { updateDeadlineMs } = settingsOf(service.spec);
  if (isActive(task) && !isUnplaced(task)) return updateDeadlineMs;
  if (state.volumesOf(slot.key).some(({ operation }) => operation !== undefined)) return updateDeadlineMs;
  if (isActive(task) && waitForNewerMembers(view, task, nowMs) !== undefined) return updateDeadlineMs;
  const wait = waitOfFirstTasks(view, service, { nowMs });
  if (wait === undefined || wait.failure !== undefined) return PLACEMENT_MS_MAX;
  return wait.isProgressing ? Number.POSITIVE_INFINITY : updateDeadlineMs;
}

function causeOf(state: ServiceState, slot: Slot): string | undefined {
  const hold = holdOf(state.view, state.service);
  if (hold !== undefined) return dueKey(hold.step.service.id);
  const places = [
    slot.tasks.findLast(({ nodeId }) => nodeId !== undefined)?.nodeId,
    ...state.volumesOf(slot.key).map(({ data }) => data?.nodeId),
  ];
  const nodes = places.flatMap((id) => (id && state.view.nodes.get(id)) ?? []);
  return nodes.map(obstacleKeyOf).find((key) => key !== undefined);
}

/** Returns a task's error or state, with its node. */
export function taskText({ view, service }: Pick<ServiceState, 'view' | 'service'>, task: Task): string {
  const { slot, nodeId, status } = task;
  const node = nodeId && view.nodes.get(nodeId)?.description?.hostname;
  const note = status.fault === 'out-of-memory' ? ` (${oomReasonOf({ view, service }, task)})` : '';
  const ofHost = lostHostText(view, service, task);
  return `${slotName(service, slot)}${node ? ` on ${node}` : ''}: ${status.error ?? status.message}${note}${ofHost ? `; ${ofHost}` : ''}`;
}

/** Returns the command that tells why a task has failed. A process that is killed for lack of memory logs nothing about it. */
export function nextAfterFailure({ service }: ServiceState, task: Task): string {
  const { slot, status } = task;
  const { name } = service.spec;
  const isInHistory = ranMs(task, endedAtMs(task)) >= MEASURED_MS;
  if (isInHistory && status.fault === 'out-of-memory') return `shoal service load ${name} --since 12h`;
  return status.container ? lastLinesCommand(slotName(service, slot)) : `shoal service explain ${name}`;
}

/** Without a limit, the command would begin with the lines of a week ago. */
export function lastLinesCommand(name: string): string {
  return `shoal logs ${name} -n 100`;
}

function slotName({ spec }: Service, slot: number): string {
  return slot === 0 ? spec.name : `${spec.name}.${slot}`;
}
