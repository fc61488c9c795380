import { ShoalError } from '#proto/base/errors.ts';
import type { AssignedOperation, AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { OperationStatus, WriteMark } from '#proto/types/volumes/volume.ts';
import type { Staging } from './disk.ts';

/** One phase of an operation on a volume, for the node that does the work. */
export interface PhaseJob {
  readonly volume: AssignedVolume;
  readonly operation: AssignedOperation;
  /** The folder that containers on this node get. It may not exist on the target of a move or restore. */
  readonly dataPath: string;
  /** The operation's staging folder. It exists, and keeps its files between phases and across restarts of the daemon. */
  readonly stagingPath: string;
  /** An existing folder for the runner's own files, which lasts as long as the staging folder. */
  readonly workPath: string;
  /** The folder of this node's standby copy, if it has one. */
  readonly standbyPath?: string;
  /** In the phase `upload` of a backup: the staging folder has the complete copy of this operation. */
  readonly isStaged?: boolean;
  /** In a phase that reads the data: the mark of the files that it reads. */
  readonly mark?: WriteMark;
  readonly onProgress: (progress: Pick<OperationStatus, 'copiedBytes' | 'totalBytes'>) => void;
  /** Aborts when the operation has ended or reached another phase, or the daemon stops. */
  readonly signal: AbortSignal;
}

/**
 * Performs a phase. A phase may be repeated after a restart. When one with `completesStaging` resolves, the
 * staging folder is synced. A rejection fails the operation, and users read its message.
 */
export type PhaseRunner = (job: PhaseJob) => Promise<PhaseResult>;

/** A pause has run into its limit. The leader then delays the next one. */
export class PauseOverrunError extends ShoalError {}

export type PhaseResult = Pick<
  OperationStatus,
  'backup' | 'pauseMs' | 'asOfMs' | 'hostname' | 'isInterrupted' | 'mark'
> &
  Pick<Staging, 'takesAside'>;
