import type { NodeId } from '#proto/types/ids.ts';
import type { DataKey } from './log/keys.ts';

/** A manager in the Raft group. */
export interface Member {
  readonly raftId: number;
  readonly nodeId: NodeId;
  /** host:port of its Raft transport. */
  readonly raftAddr: string;
  /** host:port of its control service. */
  readonly controlAddr: string;
  readonly learner: boolean;
}

export interface Leadership {
  readonly term: number;
  /** Absent while no leader is known. */
  readonly leader?: Member;
  /** This member is the leader and has committed an entry of its term, so it accepts writes. */
  readonly leading: boolean;
  /**
   * On a follower: no recent message from the leader. On a leader: no recent messages from a quorum. This state can last up
   * to an election timeout. A change of this field does not call the `onLeadership` listeners.
   */
  readonly isOutOfContact?: boolean;
}

/**
 * A committed entry for the state machine. `data` is empty for a leader's first entry and for membership changes; these
 * only advance the index.
 */
export interface CommittedEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
}

/** The replicated state that committed entries are applied to. Entries arrive in index order, each exactly once. */
export interface StateMachine {
  apply(entries: readonly CommittedEntry[]): void;
  /** Returns the whole state as chunks. They must show the state as it was when the first chunk was requested. */
  snapshot(): Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  /** Replaces the whole state by the one in `chunks`. */
  restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void>;
}

export interface MemberStatus {
  readonly member: Member;
  /**
   * On the leader: the member answered recently. On a follower: the member sent a message recently or has a connection open.
   */
  readonly reachable: boolean;
  /** Last log index known to be stored by the member. Set on the leader only. */
  readonly matchIndex?: number;
  /** Raft id of the leader that the member follows. Set only while this manager knows no leader. */
  readonly follows?: number;
}

export interface ConsensusStatus {
  readonly self: Member;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly snapshotIndex: number;
  readonly members: readonly MemberStatus[];
}

/** The Raft group as this manager knows it. */
export interface Consensus {
  leadership(): Leadership;
  onLeadership(changed: (leadership: Leadership) => void): () => void;
  members(): readonly Member[];
  onMembers(changed: (members: readonly Member[]) => void): () => void;
  status(): Promise<ConsensusStatus>;
}

/** The replicated log, for the store. */
export interface RaftLog {
  /**
   * Resolves once the entry is committed and passed to the state machine. Rejects with UNAVAILABLE if the entry was not
   * and will not be committed, with RESOURCE_EXHAUSTED if too many proposals wait, and with DEADLINE_EXCEEDED if the
   * outcome can't be known here.
   */
  propose(data: Uint8Array): Promise<{ readonly index: number; readonly term: number }>;
  /** Resolves once every entry committed before the call is applied on this manager. */
  readBarrier(signal?: AbortSignal): Promise<void>;
}

/** Changes the members and the leader of the Raft group. */
export interface Membership {
  /** Leader only. Adds a manager as learner; it becomes a voter once its log has caught up. */
  addMember(member: Omit<Member, 'learner' | 'raftId'>): Promise<Member>;
  /** Leader only. Rejects with FAILED_PRECONDITION if the remaining members would have no reachable quorum. */
  removeMember(raftId: number): Promise<void>;
  /** Transfers leadership to another voter with an up-to-date log. Resolves once another manager leads. */
  transferLeadership(): Promise<void>;
  /**
   * Sets how long this manager waits for a silent leader beyond the election timeout. The wait is skipped if the leader
   * closes its connections. If all followers use this grace period, the leader sends heartbeats only every `heartbeatMs`.
   */
  setLeaderGrace(graceMs: number, heartbeatMs?: number): void;
  /** Sets the releases that the managers have last reported, by node id. Those more than one release away are refused. */
  setReleases(releases: ReadonlyMap<string, string>): void;
  /** Whether this manager was removed from the group. */
  isRemoved(): boolean;
  /**
   * Calls `removed` once when this manager is no longer a member: its removal is committed, or another manager refuses
   * it as removed.
   */
  onRemoved(removed: () => void): () => void;
}

/** When to take a snapshot, and what to keep on disk beside the newest one. */
export interface SnapshotPolicy {
  /** Entries between two snapshots. Large entries cause a snapshot sooner. */
  readonly everyEntries: number;
  /** Entries before the snapshot that stay in the log, for followers that are slightly behind. */
  readonly entriesForSlowFollowers: number;
  /** Number of snapshot files on disk, including the newest. */
  readonly filesKept: number;
}

/** Settings of the files in which consensus stores its state. */
export interface StorageControl {
  /** Applies from the next snapshot on. */
  setSnapshotPolicy(policy: SnapshotPolicy): void;
  /**
   * Encrypts new files with `key`, then re-encrypts the existing state. Resolves once no file uses an older key.
   * Rejects if consensus stops first; then call it again after the restart.
   */
  rotateKey(key: DataKey): Promise<void>;
}

/**
 * Raft on this manager, with one module for each kind of caller. Raft, its disk and its connections run in a worker
 * thread; disposing stops it.
 */
export interface RaftModules extends AsyncDisposable {
  readonly consensus: Consensus;
  readonly raftLog: RaftLog;
  readonly membership: Membership;
  readonly storage: StorageControl;
}
