import type { TaskId } from './ids.ts';

/** `rolled-back`: it has failed, and the leader has undone it. `replaced`: another spec came before it could be judged. */
export type RolloutResult = 'succeeded' | 'failed' | 'rolled-back' | 'replaced';

/** How the rollout of one spec of a service has ended. The leader stores it with the revision. */
export interface Verdict {
  readonly result: RolloutResult;
  /** The number of slots that were judged. */
  readonly slots: number;
  /** Why it has failed. If it has succeeded: the first failure that its policy has allowed, or that it has recovered from. */
  readonly cause?: RolloutCause;
  /** Another spec came before the update had ended. It has succeeded if all slots had a running task by then. */
  readonly isCutShort?: boolean;
}

export const CAUSE_KINDS = {
  /** A task has ended with an error, or with 0 although it was to keep running. */
  'task-ended': true,
  unhealthy: true,
  /** A task has not become healthy in time, for example because it has found no node. */
  'not-ready': true,
  /** The service has got no port or address, or no node suits it. */
  'not-placed': true,
  dependency: true,
  /** A volume that the new placement must take along has not moved. */
  move: true,
  /** The new tasks have failed more requests or connections than the others, were slower, or were not measured. */
  requests: true,
  /** The first start with the service's data was cut short. */
  'unfinished-start': true,
  /** The kernel has killed a process of a new task. */
  'out-of-memory': true,
  /** A release before 0.5.0 has stored only a sentence. */
  unknown: true,
} as const;

export interface RolloutCause {
  readonly kind: keyof typeof CAUSE_KINDS;
  /** A sentence for users, such as `task web.1 failed: exit code 1`. */
  readonly message: string;
  readonly task?: FailedTask;
}

export interface FailedTask {
  readonly id: TaskId;
  readonly name: string;
  /** The hostname of its node. */
  readonly node?: string;
  readonly exitCode?: number;
}

export function hasFailed(verdict: Pick<Verdict, 'result'> | undefined): boolean {
  return verdict?.result === 'failed' || verdict?.result === 'rolled-back';
}

/** Whether a spec has shown that it runs. A rollout without tasks, or without its watch, can succeed and show nothing. */
export function ranWell(verdict: Verdict | undefined): boolean {
  return verdict?.result === 'succeeded' && verdict.slots > 0 && !verdict.isCutShort;
}
