import type { AssignedTask } from '#proto/types/assignments.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';

/**
 * The next transition of a task. `mark` changes only the state. `perform` calls the controller and changes the state on
 * success. `rest` waits for a change, or until a time.
 */
export type Transition =
  | { readonly kind: 'mark'; readonly to: TaskState }
  | { readonly kind: 'perform'; readonly action: TaskAction; readonly to: TaskState }
  | { readonly kind: 'rest'; readonly untilMs?: number };

/** Actions of the executor's TaskController. `leave` is drain followed by shutdown. */
export type TaskAction = 'prepare' | 'start' | 'wait' | 'leave' | 'shutdown';

export interface TransitionInput {
  readonly observed: TaskState;
  readonly task: Pick<AssignedTask, 'desired' | 'released'>;
  /** Time at which the task was asked to stop, on this node's clock. Absent if it has not been asked. */
  readonly leavingSinceMs?: number;
  /** How long a leaving task waits to be released, that is until no node balances to it. */
  readonly releaseWaitMs: number;
  readonly nowMs: number;
}

const REST: Transition = { kind: 'rest' };

/** Returns the next transition of a task, from Accepted to its end. Never leads to an earlier state. */
export function nextTransition(input: TransitionInput): Transition {
  if (isTerminal(input.observed)) return REST;
  if (input.task.desired >= TaskState.Shutdown) return leavingTransition(input);
  return runningTransition(input);
}

function runningTransition({ observed, task }: TransitionInput): Transition {
  switch (observed) {
    case TaskState.Assigned:
      return { kind: 'mark', to: TaskState.Accepted };
    case TaskState.Accepted:
      return { kind: 'mark', to: TaskState.Preparing };
    case TaskState.Preparing:
      return { kind: 'perform', action: 'prepare', to: TaskState.Ready };
    case TaskState.Ready:
      return task.desired === TaskState.Ready ? REST : { kind: 'mark', to: TaskState.Starting };
    case TaskState.Starting:
      return { kind: 'perform', action: 'start', to: TaskState.Running };
    case TaskState.Running:
      return { kind: 'perform', action: 'wait', to: TaskState.Complete };
    default:
      return REST;
  }
}

/**
 * Returns the next transition of a task that must stop. A running task may still receive requests: it first waits until it is
 * released or its waiting time is over, and then for its open connections (`leave`). Other tasks stop at once.
 */
function leavingTransition({
  observed,
  task,
  leavingSinceMs,
  releaseWaitMs,
  nowMs,
}: TransitionInput): Transition {
  if (observed !== TaskState.Running) return { kind: 'perform', action: 'shutdown', to: TaskState.Shutdown };
  const overdueMs = (leavingSinceMs ?? nowMs) + releaseWaitMs;
  if (task.released || nowMs >= overdueMs)
    return { kind: 'perform', action: 'leave', to: TaskState.Shutdown };
  return { kind: 'rest', untilMs: overdueMs };
}
