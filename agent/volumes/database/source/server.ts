import type { ServiceId, TaskId } from '#proto/types/ids.ts';

/* What the data's node needs of a database server. Positions count the bytes of its log. */

/** A task of this node that mounts a volume with a database, from the beginning of its start to its end. */
export interface DatabaseTask {
  readonly taskId: TaskId;
  readonly serviceId: ServiceId;
  readonly isRunning: boolean;
  /** It was started with the label, so it sees the setting that makes commits wait. */
  readonly hasSetting: boolean;
  readonly mounts: readonly TaskMount[];
  /** Returns a number that grows with each pause for a copy; undefined during any pause. */
  pauses(): number | undefined;
  /** Writes the setting, which the server reads at its start or at a reload. Without a chain, commits do not wait. */
  setWaiting(chainId: string | undefined): void;
  /** Makes the server read its settings again, if it runs. Needs no connection. */
  reload(signal: AbortSignal): Promise<void>;
  /** Returns undefined while the server starts or stops. The session ends when the signal aborts. */
  connect(chainId: string | undefined, signal: AbortSignal): Promise<ServerSession | undefined>;
}

export interface TaskMount {
  readonly destination: string;
  /** Absent for other mounts than volumes. */
  readonly volume?: string | undefined;
  readonly subpath?: string | undefined;
}

/** A connection to the server, for one chain. It is of no use after a call has failed. */
export interface ServerSession {
  /** Cheap enough for each second. */
  progress(): Promise<ServerProgress>;
  inspect(): Promise<ServerFacts>;
  reload(): Promise<void>;
  /** Admits the follower, and makes the server read Shoal's setting. A new slot keeps the log from this call on. */
  setUp(password: string, opts: { readonly addsSlot: boolean }): Promise<void>;
  /** Drops the slots of other chains, or all of Shoal's. */
  dropSlots(which: 'others' | 'all'): Promise<void>;
  /** Removes everything that `setUp` has added. */
  clean(): Promise<void>;
  /**
   * Returns a position once all later commits wait for the follower. Throws if they do not. It may take minutes, and
   * runs beside the other calls.
   */
  barrier(): Promise<number>;
}

export interface ServerProgress {
  /** The end of the log on the server's disk. */
  readonly position: number;
  /** The chain for whose follower the server is set to wait. */
  readonly waitsFor?: string | undefined;
  /** Absent if the chain's slot is missing, or has lost its log. */
  readonly slot?: SlotProgress | undefined;
  /** The session is in the way of the server's users, and must end now. */
  readonly mustEnd: boolean;
}

interface SlotProgress {
  /** The end of the log on the follower's disk. */
  readonly position: number;
  /** The log that the slot keeps on the server's disk; 0 if the server needs all of it anyway. */
  readonly retainedBytes: number;
  /** The follower is connected, and has caught up once. */
  readonly isStreaming: boolean;
  /** The server releases commits at this follower's confirmation. */
  readonly isAwaited: boolean;
}

export interface ServerFacts {
  readonly port: number;
  /** Paths in the container, without symbolic links. */
  readonly dataPath: string;
  readonly logPath: string;
  readonly otherPaths: readonly string[];
  /** The chain's slot exists, even if it has lost its log. */
  readonly hasSlot: boolean;
  readonly hasOtherSlots: boolean;
  /** This session's `setUp` is in effect, as far as it can be. */
  readonly isSetUp: boolean;
  /** Changes with all settings that the log does not record. */
  readonly fingerprint: string;
  /** Why the log cannot be followed, with the remedy. */
  readonly obstacle?: string | undefined;
  /** Why commits cannot be made to wait for the follower, with the remedy. */
  readonly claimObstacle?: string | undefined;
}
