import type { BuildStyle } from '#proto/dockerfile/style.ts';
import type { MemoryFile } from '../../engine.ts';
import type { RunConfig } from '../../image/run-config.ts';
import type { HostConfig } from '../container-types.ts';
import type { MountPoint } from '../record.ts';

/** The command of a RUN instruction and its environment. */
export interface RunRequest {
  /** Container id of 64 hex digits. The build output shows its first digits. */
  readonly id: string;
  /**
   * The image that the instruction starts from. Set if the container is to be kept after a failure, that is without
   * `--force-rm`.
   */
  readonly image?: { readonly id: string; readonly config: RunConfig };
  /** Set if the container is to be kept after a success, too. Copies `upper` into an empty folder. */
  readonly copyChanges?: (target: string) => Promise<void>;
  /** `buildkit`: the command sees BuildKit's sandbox instead of an ordinary container. */
  readonly style: BuildStyle;
  /** Layer folders, top first. There is at least one. */
  readonly lowers: readonly string[];
  /** Empty folder that receives the changed files. `upper` and `work` are different folders on the same file system. */
  readonly upper: string;
  readonly work: string;
  readonly args: readonly string[];
  /** Environment variables as `NAME=value`. */
  readonly env: readonly string[];
  /** Absolute path of the working directory. It is created if it does not exist. */
  readonly workdir: string;
  /** User and group as `user[:group]`, by name or number; empty means root. */
  readonly user: string;
  /** Network: `default`, `host`, `none` or another value of `docker run --network`. */
  readonly network: string;
  /** The project of a member's build. */
  readonly project?: string;
  readonly mounts: readonly MountPoint[];
  /** Files that only exist in memory: secrets. */
  readonly files: readonly MemoryFile[];
  /** Sources of `mounts` that are SSH agents, with the owner and mode that the command is to see. */
  readonly sockets: readonly (Pick<MemoryFile, 'uid' | 'gid' | 'mode'> & { readonly path: string })[];
  /** Default: that of BuildKit's sandbox, or the start of the id. */
  readonly hostname?: string;
  /** Resource limits and similar settings from the build options. */
  readonly host: Partial<HostConfig>;
  /** Receives the command's output in order. The next chunk is sent only after the promise has resolved. */
  readonly output: (stream: 'stdout' | 'stderr', data: Buffer) => Promise<void>;
  /** Aborts when the build is cancelled. The command is then killed, and `run` rejects with the signal's reason. */
  readonly signal: AbortSignal;
}

export interface InstructionResult {
  readonly exitCode: number;
  /** Set if the kernel has killed a process of the instruction for lack of memory. `isRequested`: the build has set the limit. */
  readonly outOfMemory?: {
    readonly limitBytes: number;
    readonly swapBytes: number;
    readonly isRequested: boolean;
  };
}

/**
 * Runs the commands of RUN instructions; the container engine implements it.
 *
 * After `run` has returned or thrown, no process of the command exists and nothing is mounted. `upper` then contains
 * exactly the files that the command changed, and nothing writes to it. Mount points that the runner needs (/dev,
 * /proc, /etc/hosts, …) must be in a lower folder of its own. If the runner keeps the container of a failed command, it
 * may move `upper`.
 */
export interface InstructionRunner {
  /** Throws a ShoalError with Docker's message if the command cannot be started. */
  run(request: RunRequest): Promise<InstructionResult>;
}
