import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { isOneOff } from '#proto/types/settings/read.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { isActive, slotKeyOf } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import type { Controller, Plan } from './controller.ts';
import { jobStates } from './in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from './plans.ts';
import type { ServiceState } from './service-state.ts';
import { endedByItself, isAccepting, isUnplaced, newestOf, type Slot } from './slots.ts';
import { isFinishing, isLostStep } from './steps.ts';
import { decideRestart, mayStartAtMs, replacementTask, successorTask } from './succession.ts';

/**
 * Runs jobs. Every accepted update of a job starts a new run; for a scheduled job, `scheduledJobController` starts the runs.
 * A run is identified by the spec version of its tasks. Each slot gets tasks until one of them completes. A replicated job
 * has the slots 1 to `totalCompletions`, at most `maxConcurrent` of them active; a global job has a slot per suitable node.
 * Tasks of an earlier run are stopped, and must have ended before their successors start.
 */
export const jobController: Controller = {
  name: 'jobs',
  plan(view, { nowMs, scope }) {
    return joinPlans(jobStates(view, scope).map((state) => planJob(state, nowMs)));
  },
};

function planJob(state: ServiceState, nowMs: number): Plan {
  const slots = jobSlots(state);
  const wanted = new Set(slots);
  return joinPlans([
    { changes: state.slots.filter((slot) => !wanted.has(slot) && !state.isGlobal).flatMap(removeSlot) },
    { changes: state.slots.flatMap(({ tasks }) => tasks).flatMap((task) => stopTask(state, task)) },
    ...slots.map((slot) => startHeld(state, slot, nowMs)),
    runOf(state.service) === undefined ? EMPTY_PLAN : fillSlots(state, slots, nowMs),
  ]);
}

/** Returns the spec version of the tasks of the run in progress; undefined if the job has none. */
function runOf(service: Service): number | undefined {
  const hasRun = !service.withoutRun || service.spec.mode.kind === 'global-job';
  if (!isScheduled(service.spec)) return hasRun ? service.specVersion : undefined;
  const last = service.schedule?.runs.at(-1);
  return last?.endedAtMs === undefined ? last?.specVersion : undefined;
}

/** Returns the result of the current run; undefined while a slot still has an active task or will get another task. */
export function resultOfRun(state: ServiceState, nowMs: number): 'completed' | 'failed' | undefined {
  if (state.service.withoutRun && !isScheduled(state.service.spec)) return 'completed';
  const slots = jobSlots(state);
  if (state.isGlobal && slots.length === 0) return undefined;
  const open = slots.map((slot) => tasksOfRun(state, slot)).filter((tasks) => !tasks.some(isComplete));
  if (open.length === 0) return 'completed';
  return open.every((tasks) => hasGivenUp(state, tasks, nowMs)) ? 'failed' : undefined;
}

/** If the restart policy sets no limit, a slot that has failed this often is not expected to complete. */
export const FAILURES_MAX = 3;

/**
 * Returns the last failed task of a slot of the current run that the restart policy has given up; undefined if there is none.
 * With `countsRestarts`, also that of a slot that keeps failing.
 */
export function failedTaskOf(state: ServiceState, countsRestarts: boolean): Task | undefined {
  const isEndless = countsRestarts && !state.service.spec.task.restart?.maxAttempts;
  const failed = jobSlots(state)
    .map((slot) => tasksOfRun(state, slot))
    .filter((tasks) => !tasks.some(isComplete))
    .find(
      (tasks) =>
        hasGivenUp(state, tasks, 0) ||
        (isEndless && tasks.some(({ attempt = 0 }) => attempt >= FAILURES_MAX)),
    );
  return failed?.findLast(endedByItself) ?? failed?.at(-1);
}

/** Whether the run in progress is stuck: no node suits it, or a task of an unfinished slot has failed or found no node. */
export function isRunHeldUp(state: ServiceState): boolean {
  const slots = jobSlots(state).map((slot) => tasksOfRun(state, slot));
  if (state.isGlobal && slots.length === 0) return true;
  return slots.some(
    (tasks) => !tasks.some(isComplete) && tasks.some((task) => endedByItself(task) || isUnplaced(task)),
  );
}

/** Whether the last task of a slot has failed, and the restart policy allows no restart. */
function hasGivenUp(state: ServiceState, tasks: readonly Task[], nowMs: number): boolean {
  const [first] = tasks;
  if (first === undefined || tasks.some(isActive)) return false;
  const run: Slot = { key: slotKeyOf(first), tasks };
  if (isLostStep(state, newestOf(run))) return true;
  return endedByItself(newestOf(run)) && decideRestart(state, run, nowMs).kind === 'never';
}

function tasksOfRun(state: ServiceState, { tasks }: Slot): Task[] {
  return tasks.filter((task) => isOfCurrentRun(state, task));
}

function isComplete({ status }: Task): boolean {
  return status.state === TaskState.Complete;
}

/**
 * Returns the slots that must complete, also those without a task. A global job that got its spec without a run, as in a
 * rollback, still runs on the nodes that join later.
 */
function jobSlots(state: ServiceState): Slot[] {
  const { id, spec, specVersion, withoutRun } = state.service;
  const { mode } = spec;
  const skippedAtMs = withoutRun ? state.view.revision(id, specVersion)?.createdAtMs : undefined;
  const existing = new Map(state.slots.map((slot) => [slot.key, slot]));
  const keys =
    mode.kind === 'replicated-job'
      ? Array.from({ length: mode.totalCompletions }, (_, index) => index + 1)
      : [...state.view.nodes.all()]
          .filter((node) => isAccepting(node) && state.suits(node) && node.createdAtMs > (skippedAtMs ?? -1))
          .map(({ id }) => id);
  return keys.map((key) => existing.get(key) ?? { key, tasks: [] });
}

function removeSlot({ tasks }: Slot): Change[] {
  return tasks.map((task) => ({ kind: 'setDesired', taskId: task.id, desired: TaskState.Remove }));
}

/** Stops a task of an earlier run or on an unsuitable node. Also sets the desired state of a failed task to Shutdown. */
function stopTask(state: ServiceState, task: Task): Change[] {
  const stop: Change = { kind: 'setDesired', taskId: task.id, desired: TaskState.Shutdown };
  if (isTerminal(task.status.state))
    return task.desired < TaskState.Shutdown && task.status.state !== TaskState.Complete ? [stop] : [];
  if (!isActive(task) || (isOfCurrentRun(state, task) && isFinishing(state, task))) return [];
  const misfit = state.misfitOf(task);
  const isStopped = !isOfCurrentRun(state, task) || misfit === 'drained' || misfit === 'unsuitable';
  return isStopped ? [stop] : [];
}

function isOfCurrentRun({ service }: ServiceState, { specVersion }: Task): boolean {
  return specVersion === runOf(service);
}

/** Starts tasks that were held until their start delay had passed and their predecessor had ended. */
function startHeld(state: ServiceState, slot: Slot, nowMs: number): Plan {
  const heldTasks = slot.tasks.filter(
    (task) => isActive(task) && isOfCurrentRun(state, task) && task.desired === TaskState.Ready,
  );
  return joinPlans(
    heldTasks.map((task): Plan => {
      const fromMs = mayStartAtMs(state, slot, task, false);
      if (fromMs > nowMs) return waitUntil(fromMs);
      return { changes: [{ kind: 'setDesired', taskId: task.id, desired: TaskState.Complete }] };
    }),
  );
}

/** Creates tasks for slots that have neither an active nor a completed one, as many as may run at the same time. */
function fillSlots(state: ServiceState, slots: readonly Slot[], nowMs: number): Plan {
  const runs = slots.map((slot) => ({ slot, tasks: tasksOfRun(state, slot) }));
  const active = runs.filter(({ tasks }) => tasks.some(isActive)).length;
  let free = concurrencyOf(state) - active;
  const plans: Plan[] = [];
  for (const { slot, tasks } of runs) {
    if (free <= 0) break;
    if (tasks.some((task) => isActive(task) || isComplete(task))) continue;
    const plan = nextTask(state, slot, tasks, nowMs);
    if (plan.changes.length > 0) free--;
    plans.push(plan);
  }
  return joinPlans(plans);
}

function concurrencyOf({ service: { spec } }: ServiceState): number {
  const maxConcurrent = spec.mode.kind === 'replicated-job' ? spec.mode.maxConcurrent : 0;
  return maxConcurrent || Number.POSITIVE_INFINITY;
}

/** Plans the next task of a slot whose tasks in this run have all ended without success. */
function nextTask(state: ServiceState, slot: Slot, tasks: readonly Task[], nowMs: number): Plan {
  if (tasks.length === 0)
    return { changes: [toCompletion(successorTask(state, slot, { startFirst: false }))] };
  // The command of a one-off task may have had effects, so it does not run again after its node was lost.
  if (isOneOff(state.service.spec)) return EMPTY_PLAN;
  const run: Slot = { key: slot.key, tasks };
  if (isLostStep(state, newestOf(run))) return EMPTY_PLAN;
  if (!endedByItself(newestOf(run))) return { changes: [toCompletion(replacementTask(state, run))] };
  const decision = decideRestart(state, run, nowMs);
  if (decision.kind === 'never') return { changes: [] };
  if (decision.kind === 'wait') return waitUntil(decision.untilMs);
  const { kind: _, ...when } = decision;
  return { changes: [toCompletion(successorTask(state, slot, { startFirst: false, ...when }))] };
}

/** Changes the desired state of a new task from Running to Complete, because tasks of jobs run to completion. */
function toCompletion(change: Change): Change {
  const isStarted = change.kind === 'createTask' && change.desired === TaskState.Running;
  return isStarted ? { ...change, desired: TaskState.Complete } : change;
}
