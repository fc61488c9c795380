import type { TaskId } from '../ids.ts';

/** The ways in which a first start is cut short, each with its words for users. */
export const CUTS = {
  crashed: 'crashed',
  killed: 'was killed',
  stopped: 'was stopped',
  'out-of-memory': 'ran out of memory',
  lost: 'was lost with its node',
} as const;
export type Cut = keyof typeof CUTS;

/** How far the first start with a volume or a node's directory has come. Only the leader writes it. */
export interface FirstStart {
  readonly state: 'begun' | 'finished' | Cut;
  /** The tasks that are in it. Afterwards, the task that has finished it or was cut short. */
  readonly taskIds: readonly TaskId[];
  /** The names of the service and the stack of these tasks. */
  readonly service?: string;
  readonly stack?: string;
  /** When the task that was cut short was created. */
  readonly sinceMs?: number;
  /** The data began without files, so all that it has comes from the first start. A finished one keeps this until its task listens. */
  readonly wasEmpty?: boolean;
  /** The tasks that, after a finished first start, are starting a new version with the data. */
  readonly updateIds?: readonly TaskId[];
  /** It is the first start of a new version that was cut short. The versions that have run well still start with the data. */
  readonly isUpdate?: boolean;
}

/** The first start with data that has no volume's row to follow it. A node keeps a finished one only for its `updateIds`. */
export interface NodeFirstStart extends FirstStart {
  /** The path of a bind mount, or the name of a volume. */
  readonly name: string;
}

/** A mount in which a task has written a file. */
export interface MountWrite {
  readonly target: string;
  /** It had no file with content when the task started. */
  readonly wasEmpty: boolean;
  /** The task has created a directory, and a file in it. */
  readonly hasNewDirectory?: boolean;
}

export function isCut<Start extends FirstStart>(start: Start | undefined): start is Start & { state: Cut } {
  return start !== undefined && start.state in CUTS;
}
