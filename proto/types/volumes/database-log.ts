import type { NetworkId, NodeId, ServiceId, TaskId } from '../ids.ts';
import type { RegistryAuth } from '../specs.ts';
import type { VolumeStamp } from './stamp.ts';

/* The transaction log of a database, which a follower receives. docs/design/volumes.md#the-log-of-a-database has the protocol. */

export type DatabaseKind = 'postgres';

/** Present in a volume's row from its label `shoal.volume.database` on, until the nodes have removed what they added for it. */
export interface DatabaseLog {
  readonly kind: DatabaseKind;
  /** The service whose task is the database server. */
  readonly serviceId: ServiceId;
  /** Read it with `chainOf`. Without a chain, the data's node takes its additions out of the database. */
  readonly chain?: LogChain;
  readonly claim: LogClaim;
  /** The last report of the data's node. */
  readonly source?: LogSource;
  /** The last reports of all nodes that have a directory with the log of a chain; sorted by node. */
  readonly copies: readonly (LogCopy & { readonly nodeId: NodeId })[];
  /** As its last task ran. A failover needs that, also when the service has been removed. */
  readonly lastServer?: Pick<LogBase, 'image' | 'mounts'>;
  /** The last backup that a chain continues. */
  readonly lastBase?: { readonly chainId: string; readonly beganAtMs: number };
}

/** One unbroken log in one directory. A replay never crosses chains. */
export interface LogChain {
  /** Lowercase letters and digits. It names the directory, the slot and the follower's connection. */
  readonly id: string;
  /** The follower's node: that of the standby copy, or else that of the data. */
  readonly nodeId: NodeId;
  /** The data whose log it is. A move changes the stamp, and any other new generation ends the chain. */
  readonly stamp: VolumeStamp;
  readonly sinceMs: number;
  /** The follower never receives anything again: a failover has reached `replay`, or the managers have gone back in time. */
  readonly isClosed?: boolean;
  /** A replay has found a gap or damage. */
  readonly isDamaged?: boolean;
}

/**
 * - async: commits need not wait for the follower.
 * - joining: the data's node makes them wait.
 * - sync: the follower has every confirmed commit, and the standby copy belongs to the chain.
 */
export type ClaimState = 'async' | 'joining' | 'sync';

/** Commits wait before the row says `sync`, and until it says `async`. */
export interface LogClaim {
  readonly state: ClaimState;
  /** Grows whenever commits begin or cease to wait, also across chains and restores of the managers. */
  readonly term: number;
  /** When the state began. */
  readonly sinceMs: number;
  /** Present unless `async`: the one task that the claim is about. No other task of the server starts until `async`. */
  readonly taskId?: TaskId;
  /** Only in `async`: why the last claim has ended. */
  readonly cause?: LeaveCause;
  /** When `sync` last ended. The follower of the present chain has all commits from before this time. */
  readonly completeUntilMs?: number;
}

/**
 * Why the data's node asks for `async`.
 * - stalled: the follower is behind, and has not advanced for some seconds.
 * - new-task: another task of the server waits for its start.
 * - obstacle: see `LogSource.obstacle` and `LogSource.isBroken`.
 */
export type SourceLeaveCause = 'stalled' | 'new-task' | 'obstacle';

/**
 * - ended: the task of the claim has ended.
 * - absence: one of the two nodes has announced its absence.
 * - chain: the chain ends.
 * - managers: the managers have gone back in time.
 */
export type LeaveCause = SourceLeaveCause | 'ended' | 'absence' | 'chain' | 'managers';

/** What the data's node reports of the database server. It has no counter that changes with each commit. */
export interface LogSource {
  /** The highest term that the node has stored on its disk, and applied. 0 before the first. */
  readonly term: number;
  /** The term in which the node has seen that commits wait, and that the follower has all earlier ones. */
  readonly confirmedTerm?: number;
  /**
   * Asks for `async`. It counts only while the row has this term. The node asks only after a synced write to its data root:
   * a task that fails with its disk must not end the claim, which the failover needs.
   */
  readonly leave?: { readonly term: number; readonly cause: SourceLeaveCause };
  /** Present once the database keeps its log for the follower of a chain, and admits it. */
  readonly setup?: LogSetup;
  /** The task of the server that runs, has the setup, and whose follower is connected and keeps up. */
  readonly followedTaskId?: TaskId;
  /** The chain of `setup` cannot continue: its slot is gone, or the database is another one. */
  readonly isBroken?: boolean;
  /** Why the log cannot be followed, or commits cannot be made to wait, with the remedy. */
  readonly obstacle?: string;
  /** The id of a standby copy that should be renewed, because much log or a change of settings has followed it. */
  readonly outgrownCopyId?: number;
  /** The database has no slot, role or setting of Shoal. */
  readonly isClean?: boolean;
  /** A random number, which asks where the follower's log ends. No server starts meanwhile. Read it with `questionOf`. */
  readonly question?: number;
  /** The database lacks the end of the follower's log, as after a return from a snapshot. Read it with `isBehindLog`. */
  readonly isBehind?: boolean;
}

/** How a follower connects, and what a replay must know of the server. */
export interface LogSetup {
  readonly chainId: string;
  readonly port: number;
  /** Chosen by the data's node for this chain. Only the follower's node gets it, and no API shows it. */
  readonly password: string;
  /** The server's data directory, as its container sees it. */
  readonly dataPath: string;
  /**
   * The volumes that hold the database: its data directory, its log and its tablespaces. A failover records no loss for these.
   * It is an obstacle if the volume with the label lacks the data directory, or if a part lies outside the task's named volumes.
   */
  readonly volumes: readonly string[];
  /** The directory with the server's own log. */
  readonly logPlace?: { readonly volume: string; readonly subpath: string };
}

/** What a node reports of its directory with the log of one chain. */
export interface LogCopy {
  readonly chainId: string;
  /** The directory has a gap, or is gone, so the chain cannot continue. */
  readonly isBroken?: boolean;
  /** Why the follower keeps failing, with the remedy. */
  readonly error?: string;
  /** Absent unless the log goes to a backup repository. */
  readonly archive?: LogArchive;
  /** To `LogSource.question`. Only the database's driver reads `tail`, which is absent if the log is empty. */
  readonly answer?: { readonly question: number; readonly tail?: string };
}

/** How far the backup repository has the log of a chain. It changes every few minutes. */
export interface LogArchive {
  /** A backup that began before this time lacks a part of its log. */
  readonly sinceMs: number;
  /** The repository has all commits from before this time; 0 before the first upload. */
  readonly untilMs: number;
  /** The time that the last snapshot names. It is earlier than `untilMs` if no log has followed. */
  readonly uploadedUntilMs: number;
  /** Why the last upload has failed. */
  readonly error?: string;
  /** Since the last upload, the node has deleted log that the repository lacks. */
  readonly hasDropped?: boolean;
}

/** What a replay must know of a backup that a chain continues. The backup has it as tags, so that it needs no service. */
export interface LogBase {
  readonly kind: DatabaseKind;
  readonly chainId: string;
  readonly image: string;
  /** See `LogSetup`. */
  readonly dataPath: string;
  /** The mounts of the volumes that hold the database. All of them are in the same pause. */
  readonly mounts: readonly BaseMount[];
}

export interface BaseMount {
  readonly volume: string;
  readonly target: string;
  readonly subpath?: string;
}

/** Asks a restore to apply the archived log to its backups. If one volume of a restore has it, all do. */
export interface LogTarget {
  /** The volume of this restore whose backup names the chain. Absent for a volume that only waits for the others. */
  readonly database?: string;
  /** Later commits are left out. Absent for all that the repository has. */
  readonly untilMs?: number;
}

/** What the follower's node knows of the server: of its task, or without one, of its service or its last task. */
export interface LogServer {
  readonly image: { readonly image: string; readonly registryAuth?: RegistryAuth };
  /** Its named volumes. */
  readonly mounts: readonly BaseMount[];
  /** Present from the start of a task to its end, also while its node is down. */
  readonly task?: LogServerTask;
}

/** Where the follower finds the server, and as what it connects. `zone` and `service` are those of `Reach`. */
export interface LogServerTask {
  readonly networkId: NetworkId;
  readonly networkName: string;
  /** Without a prefix length. */
  readonly address: string;
  readonly zone?: string;
  readonly service?: string;
}

/** Asks an operation to apply the log of a chain to the files, before they become the data. */
export interface LogReplay {
  /** The volume with the label. The others of the operation are mounted beside it, and do no work of their own. */
  readonly volume: string;
  readonly chainId: string;
  /** The claim was `sync` when the failover began. It stays so while the failover lasts. */
  readonly isComplete?: boolean;
  /** Only the server writes to the volumes. So the wait for the lease may end once the follower has lost the server, too. */
  readonly mayHurry?: boolean;
}

interface Logged {
  readonly data?: { readonly stamp: VolumeStamp; readonly nodeId?: NodeId };
  readonly log?: Pick<DatabaseLog, 'chain' | 'source'>;
}

/** Returns the chain of a volume's present data. */
export function chainOf({ data, log }: Logged): LogChain | undefined {
  const { uid, generation } = log?.chain?.stamp ?? {};
  return data && data.stamp.uid === uid && data.stamp.generation === generation ? log?.chain : undefined;
}

/** Returns the setup of the present chain, if that can continue. A copy or backup that begins now belongs to this chain. */
export function setupOf(volume: Logged): LogSetup | undefined {
  const [chain, source] = [chainOf(volume), volume.log?.source];
  const isOpen = chain !== undefined && !chain.isClosed && !source?.isBroken;
  return isOpen && source?.setup?.chainId === chain.id ? source.setup : undefined;
}

/** Returns the setup of the present chain, if another node has its log. That can show that the data has gone back in time. */
export function comparableSetupOf(volume: Logged): LogSetup | undefined {
  const [chain, { setup, isBroken } = {}] = [chainOf(volume), volume.log?.source];
  const isApart = chain !== undefined && chain.nodeId !== volume.data?.nodeId;
  return isApart && !isBroken && setup?.chainId === chain.id && setup.logPlace ? setup : undefined;
}

/** Returns the question that the data's node has for the present follower. */
export function questionOf(volume: Logged): number | undefined {
  return comparableSetupOf(volume) && volume.log?.source?.question;
}

export function isBehindLog(volume: Logged): boolean {
  return comparableSetupOf(volume) !== undefined && volume.log?.source?.isBehind === true;
}
