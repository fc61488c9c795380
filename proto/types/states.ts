import { type FailureCode, ShoalError } from '../base/errors.ts';

/**
 * States of a task in the order of its life; a task never returns to an earlier one. Numbers have gaps for future
 * states. Each state has one writer:
 * New: orchestrator · Pending: allocator · Assigned: scheduler · Accepted to Shutdown: the agent ·
 * Orphaned: node-down handling · Remove: only used as desired state.
 */
export const TaskState = {
  New: 0,
  Pending: 64,
  Assigned: 192,
  Accepted: 256,
  Preparing: 320,
  Ready: 384,
  /** Lasts until the task is healthy, or listens on its service's ports. */
  Starting: 448,
  Running: 512,
  Complete: 576,
  Shutdown: 640,
  Failed: 704,
  Rejected: 768,
  Remove: 800,
  Orphaned: 832,
} as const;
export type TaskState = (typeof TaskState)[keyof typeof TaskState];

const taskStateNames: ReadonlyMap<TaskState, string> = new Map(
  Object.entries(TaskState).map(([name, state]) => [state as TaskState, name.toLowerCase()]),
);

/** Returns the state's name in the Engine API, such as `running`. */
export function taskStateName(state: TaskState): string {
  return taskStateNames.get(state) ?? 'unknown';
}

/** Whether the task has ended and has no running process. */
export function isTerminal(state: TaskState): boolean {
  return state > TaskState.Running;
}

/**
 * The state that the agent must bring the task to; it only grows. Ready: prepared but not started. Complete: run to the
 * end (jobs).
 */
export type DesiredState =
  | typeof TaskState.Ready
  | typeof TaskState.Running
  | typeof TaskState.Complete
  | typeof TaskState.Shutdown
  | typeof TaskState.Remove;

/** Whether a task was asked to stop. */
export function isAskedToStop({ desired }: { readonly desired: DesiredState }): boolean {
  return desired > TaskState.Complete;
}

/** The words that the error of a task contains for each fault. Those for `unhealthy` are Docker's. */
export const FAULT_WORDS = {
  unhealthy: 'dockerexec: unhealthy container',
  /** The kernel has killed a process of the task. */
  'out-of-memory': ': out of memory',
  'login-refused': ': the registry has refused the stored login',
} as const;
export type TaskFault = keyof typeof FAULT_WORDS;

/** Ends a task with a fault. */
export class TaskFaultError extends ShoalError {
  readonly fault: TaskFault | undefined;

  constructor(
    code: FailureCode,
    message: string,
    { fault, ...opts }: ErrorOptions & { fault?: TaskFault | undefined },
  ) {
    super(code, message, opts);
    this.fault = fault;
  }
}

export type NodeState = 'unknown' | 'down' | 'ready' | 'disconnected';
export type NodeRole = 'worker' | 'manager';
export type NodeAvailability = 'active' | 'pause' | 'drain';
export type Reachability = 'unknown' | 'unreachable' | 'reachable';

export type UpdateState =
  'updating' | 'paused' | 'completed' | 'rollback_started' | 'rollback_paused' | 'rollback_completed';
