import type { PeerProgress } from './membership/progress.ts';
import type { ConfChange, ConfState, MessageType, PeerId, Role } from './types.ts';

/** Index and term of an entry. */
export interface EntryId {
  readonly term: number;
  readonly index: number;
}

/** A vote request and the voter's own state. */
interface Ballot {
  readonly pre: boolean;
  readonly from: PeerId;
  /** The last entry of the candidate's log. */
  readonly last: EntryId;
  readonly ownLast: EntryId;
  readonly ownVote: PeerId;
  readonly ownTerm: number;
}

/** Why a proposal was dropped. */
export type DroppedProposal =
  'no-leader' | 'forwarding-disabled' | 'transferring' | 'removed' | 'no-room' | 'empty';

/** Why a membership change is not allowed now. */
export type RefusedConfChange =
  | { readonly why: 'pending'; readonly index: number; readonly applied: number }
  | { readonly why: 'joint' | 'not-joint' | 'malformed' };

/** The fields of each kind of trace event. */
interface TraceKinds {
  started: {
    readonly voters: readonly PeerId[];
    readonly term: number;
    readonly commit: number;
    readonly applied: number;
    readonly last: EntryId;
  };
  'role-changed': { readonly role: Role; readonly term: number };
  'conf-switched': { readonly conf: ConfState };
  'conf-change-refused': {
    readonly change: ConfChange | undefined;
    readonly conf: ConfState;
    readonly reason: RefusedConfChange;
  };
  'leaving-joint': { readonly conf: ConfState };

  'election-started': { readonly term: number };
  'election-unpromotable': Record<never, never>;
  'election-conf-pending': { readonly term: number };
  'vote-requested': {
    readonly pre: boolean;
    readonly to: PeerId;
    readonly last: EntryId;
    readonly term: number;
  };
  'vote-cast': Ballot;
  'vote-rejected': Ballot;
  /** A leader is known: the vote request and its term are ignored. */
  'vote-ignored': Ballot & { readonly remainingTicks: number };
  'vote-received': {
    readonly pre: boolean;
    readonly from: PeerId;
    readonly granted: boolean;
    readonly term: number;
  };
  'votes-counted': { readonly pre: boolean; readonly granted: number; readonly rejected: number };
  'quorum-lost': Record<never, never>;
  'leader-forgotten': { readonly leader: PeerId; readonly term: number };
  'leader-kept': { readonly why: 'lease-reads' };
  'leader-gone': { readonly leader: PeerId; readonly term: number };

  'term-raised': {
    readonly type: MessageType;
    readonly from: PeerId;
    readonly term: number;
    readonly ownTerm: number;
  };
  'message-outdated': {
    readonly type: MessageType;
    readonly from: PeerId;
    readonly term: number;
    readonly ownTerm: number;
  };
  'message-unexpected': { readonly type: MessageType; readonly from: PeerId };
  /** An answer of a peer that is not, or no longer, a member. */
  'message-from-stranger': { readonly type: MessageType; readonly from: PeerId };

  'proposal-dropped': { readonly why: DroppedProposal; readonly term: number };
  'read-dropped': { readonly why: 'no-leader' | 'no-room'; readonly from: PeerId };

  'append-refused': { readonly from: PeerId; readonly prev: EntryId; readonly ownTermThere: number };
  'append-rejected': { readonly from: PeerId; readonly index: number; readonly hint: EntryId };
  'progress-decreased': { readonly progress: PeerProgress };
  'peer-unreachable': { readonly progress: PeerProgress };

  'snapshot-sent': {
    readonly firstIndex: number;
    readonly commit: number;
    readonly snapshot: EntryId;
    readonly before: PeerProgress;
    readonly after: PeerProgress;
  };
  'snapshot-held-back': { readonly to: PeerId; readonly why: 'inactive' | 'unavailable' };
  'snapshot-reported': { readonly ok: boolean; readonly progress: PeerProgress };
  'snapshot-recovered': { readonly progress: PeerProgress };
  'snapshot-restoring': {
    readonly snapshot: EntryId;
    readonly commit: number;
    readonly applied: number;
    readonly applying: number;
    readonly unstableOffset: number;
    readonly unstableOffsetInProgress: number;
    readonly unstableLength: number;
  };
  'snapshot-restored': { readonly snapshot: EntryId; readonly commit: number; readonly last: EntryId };
  'snapshot-fast-forwarded': { readonly snapshot: EntryId; readonly commit: number };
  'snapshot-ignored': { readonly snapshot: EntryId; readonly commit: number };

  'log-conflict': { readonly index: number; readonly term: number; readonly ownTerm: number };
  /** Entries that were not durable were replaced: all of them, or those from `from` on. */
  'log-overwritten': { readonly from: number; readonly whole: boolean };
  'stable-missing': { readonly index: number };
  'stable-overwritten': { readonly index: number; readonly term: number; readonly ownTerm: number };

  'transfer-started': { readonly to: PeerId; readonly term: number };
  'transfer-ignored': { readonly to: PeerId; readonly why: 'no-leader' | 'learner' | 'under-way' | 'self' };
  'transfer-aborted': { readonly to: PeerId; readonly term: number };
  'timeout-now-sent': { readonly to: PeerId };
  'timeout-now-received': { readonly from: PeerId; readonly term: number };
}

/** The kind of a trace event. */
export type TraceKind = keyof TraceKinds;

/** An event inside a member, as plain data for logs, counters and tests. */
export type TraceEvent = { [K in TraceKind]: { readonly kind: K } & TraceKinds[K] }[TraceKind];

/** Called synchronously; must not call back into the member. */
export type Tracer = (event: TraceEvent) => void;

/** Level at which an event should be logged. */
export type TraceLevel = 'debug' | 'info' | 'warn' | 'error';

const LEVELS: Partial<Record<TraceKind, TraceLevel>> = {
  'append-refused': 'debug',
  'append-rejected': 'debug',
  'progress-decreased': 'debug',
  'peer-unreachable': 'debug',
  'snapshot-sent': 'debug',
  'snapshot-held-back': 'debug',
  'snapshot-reported': 'debug',
  'snapshot-recovered': 'debug',
  'message-unexpected': 'debug',
  'message-from-stranger': 'debug',
  'read-dropped': 'debug',
  'transfer-ignored': 'debug',
  'election-unpromotable': 'warn',
  'election-conf-pending': 'warn',
  'quorum-lost': 'warn',
  'leader-kept': 'error',
};

/** Returns the level of an event. */
export function traceLevel(kind: TraceKind): TraceLevel {
  return LEVELS[kind] ?? 'info';
}
