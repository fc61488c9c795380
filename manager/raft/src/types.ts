/*
 * The types of raft-ts: plain values, no classes. Numbers are integers below 2^53. Neither side changes a value after
 * it was passed.
 */

/** Id of a member; 0 means none. */
export type PeerId = number;

/**
 * ConfChange: one member in one step. ConfChangeV2: any membership change. The data of both come from encodeConfChange.
 */
export const EntryType = { Normal: 0, ConfChange: 1, ConfChangeV2: 2 } as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

/** An entry of the replicated log. */
export interface Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  /** An empty Normal entry has no effect: it is a new leader's first entry or a rejected membership change. */
  readonly data: Uint8Array;
}

/** Must be durable before any message that depends on it is sent. */
export interface HardState {
  readonly term: number;
  /** The member voted for in `term`. */
  readonly vote: PeerId;
  readonly commit: number;
}

/** Role and leader; need not be stored. */
export interface SoftState {
  readonly leader: PeerId;
  readonly role: Role;
}

/** Role of a member in its current term. */
export type Role = 'follower' | 'candidate' | 'pre-candidate' | 'leader';

/** Voters and learners. Joint while votersOutgoing is not empty (Raft thesis, section 4.3). */
export interface ConfState {
  readonly voters: readonly PeerId[];
  readonly learners: readonly PeerId[];
  readonly votersOutgoing: readonly PeerId[];
  readonly learnersNext: readonly PeerId[];
  readonly autoLeave: boolean;
}

/** Position of a snapshot in the log and the members at that entry. */
export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
}

/** A snapshot's metadata. The caller transfers the state machine's data separately, and may use `data` to identify it. */
export interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly data: Uint8Array;
}

export const ConfChangeType = { AddNode: 0, RemoveNode: 1, UpdateNode: 2, AddLearnerNode: 3 } as const;
export type ConfChangeType = (typeof ConfChangeType)[keyof typeof ConfChangeType];

/** The change of one member. */
export interface ConfChangeSingle {
  readonly type: ConfChangeType;
  readonly nodeId: PeerId;
}

/** How several members are changed: `auto` uses joint consensus only if one step is not enough. */
export type ConfChangeTransition = 'auto' | 'joint-implicit' | 'joint-explicit';

/** A membership change, stored in one entry. */
export interface ConfChange {
  readonly transition: ConfChangeTransition;
  /** Empty, with `auto`: leaves the joint configuration. */
  readonly changes: readonly ConfChangeSingle[];
  /** Any data of the caller, such as the member's address. */
  readonly context: Uint8Array;
}

export const MessageType = {
  Prop: 2,
  App: 3,
  AppResp: 4,
  Vote: 5,
  VoteResp: 6,
  Snap: 7,
  Heartbeat: 8,
  HeartbeatResp: 9,
  TransferLeader: 13,
  TimeoutNow: 14,
  ReadIndex: 15,
  ReadIndexResp: 16,
  PreVote: 17,
  PreVoteResp: 18,
  StorageAppend: 19,
  StorageAppendResp: 20,
  StorageApply: 21,
  StorageApplyResp: 22,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

/** Addresses of the local storage threads, used with asynchronous storage writes. */
export const LOCAL_APPEND = Number.MAX_SAFE_INTEGER;
export const LOCAL_APPLY = Number.MAX_SAFE_INTEGER - 1;

/**
 * A message between members. Fields that its type does not use are absent. Prop and ReadIndex have term 0, because they
 * do not depend on the term.
 */
export interface Message {
  readonly type: MessageType;
  readonly to: PeerId;
  readonly from: PeerId;
  readonly term: number;
  /**
   * Term of the entry before the first one (App), of the candidate's last entry (Vote), of the hint (AppResp), or of
   * the entry at `commit` (VoteResp).
   */
  readonly logTerm?: number;
  readonly index?: number;
  /** In Prop, terms and indexes are 0; the leader assigns them. */
  readonly entries?: readonly Entry[];
  /** In a rejecting VoteResp: the voter's commit index. */
  readonly commit?: number;
  /** StorageAppend: the vote to store. TransferLeader: the new leader. */
  readonly vote?: PeerId;
  readonly snapshot?: Snapshot;
  readonly reject?: boolean;
  /** AppResp: the logs may match up to this index. */
  readonly rejectHint?: number;
  /**
   * ReadIndex and its answer: the caller's context. Vote: set if the leader requested the election. Heartbeat: returned
   * in the answer.
   */
  readonly context?: Uint8Array;
  /** StorageAppend and StorageApply: messages to deliver once the write is durable or the entries are applied. */
  readonly responses?: readonly Message[];
}

/** A read that may be answered once everything up to `index` is applied (Raft thesis, section 6.4). */
export interface ReadState {
  readonly index: number;
  readonly context: Uint8Array;
}

/**
 * The work that a member requests from its caller. In this order: make the snapshot, entries and hard state durable,
 * send the messages, apply the committed entries, then call advance(). With asynchronous storage writes, messages to
 * LOCAL_APPEND and LOCAL_APPLY contain the same work, and their responses replace advance().
 */
export interface Ready {
  readonly softState?: SoftState;
  readonly hardState?: HardState;
  readonly readStates: readonly ReadState[];
  readonly entries: readonly Entry[];
  readonly snapshot?: Snapshot;
  readonly committedEntries: readonly Entry[];
  readonly messages: readonly Message[];
  /**
   * Whether hard state and entries must be synced before the messages are sent; false if only the commit index changed,
   * which a restart can recover. A snapshot must always be durable first.
   */
  readonly mustSync: boolean;
}

/** Read access to the durable part of the log. Synchronous: the caller keeps most of it in memory. */
export interface Storage {
  initialState(): { readonly hardState: HardState; readonly confState: ConfState };
  /**
   * Returns the entries lo <= index < hi, up to `bytesMax` bytes (as counted by entryBytes) but at least one entry; fewer if
   * reading more would be slow. The caller owns the array. Throws CompactedError, UnavailableError.
   */
  entries(lo: number, hi: number, bytesMax: number): readonly Entry[];
  /** Returns the term of an entry, or of the one before the first. Throws CompactedError, UnavailableError. */
  term(index: number): number;
  firstIndex(): number;
  lastIndex(): number;
  /**
   * Index of the first entry that is fast to read. For a peer that needs earlier entries, the leader keeps only a few
   * messages in flight. If absent, all entries are fast.
   */
  firstAtHand?(): number;
  /** Throws SnapshotTemporarilyUnavailableError while a snapshot is being created. */
  snapshot(): Snapshot;
}
