import { ShoalError } from '#proto/base/errors.ts';
import type { LogServer } from '#proto/types/volumes/database-log.ts';

/** The files of a database that does not run. */
export interface DatabaseCopy {
  readonly server: Pick<LogServer, 'image' | 'mounts'>;
  /** Directories of this node, by the names under which the server mounts them. */
  readonly folders: ReadonlyMap<string, string>;
  /** `LogSetup.dataPath` at the time of the copy. */
  readonly dataPath: string;
}

/** A copy, and the log that continues it. */
export interface ReplayJob extends DatabaseCopy {
  /** A directory with the segments of one chain, named as by the follower. Nothing may write to it meanwhile. */
  readonly logPath: string;
  /** Commits after this time are left out. */
  readonly untilMs?: number | undefined;
  /** Data after the last valid record counts as damage. Not for a segment that was read while the follower wrote to it. */
  readonly checksTail?: boolean;
  /** Awaited after the check, before the first change of the copy. */
  readonly beforeChange?: () => Promise<void>;
  readonly onProgress?: (progress: { copiedBytes: number; totalBytes: number }) => void;
  readonly signal: AbortSignal;
}

export interface ReplayResult {
  /** The time of the last commit; absent if it is unknown, as when nothing was left to replay. */
  readonly asOfMs?: number;
}

/**
 * Checks the log, applies it to the copy, and syncs that. The result has no slot of Shoal and no recovery settings.
 * The same job may be repeated after any interruption, and after its end.
 */
export type ReplayLog = (job: ReplayJob) => Promise<ReplayResult>;

/** The log cannot continue the copy, which is unchanged. */
export class BrokenLogError extends ShoalError {}

/** The log has a gap or damage. */
export class LogDamageError extends BrokenLogError {
  readonly segment: string;

  constructor(segment: string, problem: string) {
    super('FAILED_PRECONDITION', `segment ${segment} of the database's log ${problem}`);
    this.segment = segment;
  }
}

/** The copy is from after `untilMs`, so an earlier one is needed. The copy is unchanged. */
export class TargetBeforeCopyError extends ShoalError {
  constructor(untilMs: number) {
    super('FAILED_PRECONDITION', `the copy of the database is from after ${new Date(untilMs).toISOString()}`);
  }
}
