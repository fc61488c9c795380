/** A program that sees only the given folders, and the machine's programs and libraries read-only. */
export interface ConfinedSpec {
  /** Absolute path of the program. */
  readonly program: string;
  readonly args: readonly string[];
  /** Added to PATH and the locale. It reaches the program through a socket, so it may hold secrets. */
  readonly env?: Readonly<Record<string, string>>;
  readonly mounts: readonly ConfinedMount[];
  /** The contents of further files by their absolute paths. They are kept in memory, so they may hold secrets. */
  readonly files?: Readonly<Record<string, string>>;
  /** Shares the machine's network, with its files for name resolution and its root certificates. */
  readonly hasNetwork?: boolean;
  /** The host name that the program sees. Default: the machine's. */
  readonly hostname?: string;
  /**
   * The program gets no PID namespace, and keeps the pid of its launcher. Its children must stay in its session, and
   * end by themselves if the daemon is killed.
   */
  readonly isSingleProcess?: boolean;
  /** Runs the program with a low CPU and I/O priority; with `cgroup`, also beside the cgroups that have the same parent. */
  readonly background?: { readonly oomScoreAdj: number; readonly cgroup?: string | undefined };
}

/** A folder or file of the machine. The kernel follows no symbolic link in it, and opens no device. */
export interface ConfinedMount {
  readonly source: string;
  /** Absolute path at which the program sees it. The rest of the root folder is in memory, with an empty /tmp. */
  readonly target: string;
  readonly isWritable?: boolean;
}

/** What the daemon sends to the launcher, as one line of JSON. */
export interface LaunchRequest {
  readonly spec: ConfinedSpec;
  /** For the launcher's own work before it starts the program. */
  readonly input: unknown;
  readonly daemonPid: number;
}

/** Carries the LaunchRequest. When the daemon's end closes, all confined processes are killed. */
export const CONTROL_FD = 3;
/** A socket to the daemon, in addition to the standard streams. */
export const CHANNEL_FD = 4;
/** Exit code of a launcher that has not started its program. The reason is on standard error. */
export const LAUNCH_FAILED = 125;
