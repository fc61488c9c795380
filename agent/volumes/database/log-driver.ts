import type { LogServer, LogSetup } from '#proto/types/volumes/database-log.ts';
import type { HelperFolder } from '../../core/containers/container-types.ts';
import type { Segment } from './follower/plan/chain.ts';
import type { DatabaseCopy, ReplayLog } from './replay/replay-log.ts';

/** A program of the server's image, in a container of its own. */
export interface Program {
  readonly image: LogServer['image'];
  readonly argv: readonly string[];
  /** `NAME=value`. */
  readonly env: readonly string[];
  readonly user: { readonly uid: number; readonly gid: number };
  readonly folders: readonly HelperFolder[];
}

export interface ProgramOutcome {
  readonly exitCode: number;
  /** The ends of its two streams. */
  readonly out: string;
  readonly err: string;
}

/** Runs a program without a network to its end. Nothing of it is left when the call settles. */
export type RunProgram = (
  program: Program,
  signal: AbortSignal,
  onOutput?: (text: string) => void,
) => Promise<ProgramOutcome>;

/** All that is particular to one kind of database on the follower's node. */
export interface LogDriver {
  /** Returns the program that receives the log until it is killed. `secrets` are further variables. */
  follower(
    setup: LogSetup,
    address: string,
  ): Pick<Program, 'argv' | 'env'> & { readonly logPath: string; readonly secrets: readonly string[] };
  /** Returns whether the follower reaches the position that its server has now. `run` starts a program beside the follower. */
  catchUp(
    setup: LogSetup,
    address: string,
    run: (argv: readonly string[]) => Promise<string>,
  ): Promise<boolean>;
  /** Returns the last segment that the follower has completed, as its server knows it; undefined if that does not respond. */
  lastCompleted(
    setup: LogSetup,
    address: string,
    run: (argv: readonly string[]) => Promise<string>,
  ): Promise<string | undefined>;
  /** Returns the first segment from `first` on that is missing although the log goes on. */
  gapIn(segments: readonly Segment[], first: string): string | undefined;
  /** Returns the name of the oldest segment that a replay onto the copy may need. */
  neededFrom(copy: DatabaseCopy, signal: AbortSignal): Promise<string>;
  readonly replay: ReplayLog;
  /** Deletes Shoal's slots from a copy, and what an interrupted replay has left. */
  tidy(copy: DatabaseCopy): Promise<void>;
}
