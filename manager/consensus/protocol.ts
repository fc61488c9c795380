import { codeOf, type FailureCode, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Leadership, Member, MemberStatus, SnapshotPolicy } from './consensus.ts';
import type { DataKey } from './log/keys.ts';
import type { PackedBuffers } from './packed.ts';
import type { ProposalOutcomes } from './proposals.ts';

/*
 * Messages between the main thread (ConsensusClient) and the Raft thread (ConsensusServer). Both directions keep their
 * order. Large data is sent in pieces, each only after the receiver asked for it.
 */

/** An error in a form that can be posted to another thread. */
export interface PostedError {
  readonly code: FailureCode;
  readonly message: string;
}

export function toPostedError(error: unknown): PostedError {
  return { code: codeOf(error), message: messageOf(error) };
}

export function fromPostedError({ code, message }: PostedError): ShoalError {
  return new ShoalError(code, message);
}

/** Requests of the main thread; each is answered by one `reply` or `denied`. */
export type Request =
  | { readonly ask: 'add-member'; readonly member: Omit<Member, 'learner' | 'raftId'> }
  | { readonly ask: 'remove-member'; readonly raftId: number }
  | { readonly ask: 'transfer-leadership' }
  | { readonly ask: 'rotate-key'; readonly key: DataKey }
  | { readonly ask: 'status' }
  | { readonly ask: 'stop' };

/** Answer to `status`. The main thread adds the applied index. */
export interface ServerStatus {
  readonly self: Member;
  readonly term: number;
  readonly commitIndex: number;
  readonly snapshotIndex: number;
  readonly members: readonly MemberStatus[];
}

/** The type of the answer to each request. */
export interface Answers {
  'add-member': Member;
  'remove-member': undefined;
  'transfer-leadership': undefined;
  'rotate-key': undefined;
  status: ServerStatus;
  stop: undefined;
}

export type Answer = Answers[keyof Answers];

/** From the main thread to the Raft thread. */
export type ToServer =
  /** New entries; their proposal ids are `firstId`, `firstId` + 1, … */
  | { readonly kind: 'propose'; readonly firstId: number; readonly data: PackedBuffers }
  /** All entries up to `index` are applied. */
  | { readonly kind: 'applied'; readonly index: number }
  /** Starts a linearizable read. The answer `read` says which index must be applied first. */
  | { readonly kind: 'read'; readonly id: number }
  | { readonly kind: 'request'; readonly id: number; readonly request: Request }
  | { readonly kind: 'leader-grace'; readonly graceMs: number; readonly heartbeatMs: number }
  | { readonly kind: 'releases'; readonly releases: ReadonlyMap<string, string> }
  | SnapshotToServer;

export type SnapshotToServer =
  | { readonly kind: 'snapshot-policy'; readonly policy: SnapshotPolicy }
  /** A snapshot of the main thread's state, after `take-snapshot`. Each piece is answered by `snapshot-more`. */
  | { readonly kind: 'snapshot-begin'; readonly index: number }
  | { readonly kind: 'snapshot-piece'; readonly piece: Uint8Array }
  | { readonly kind: 'snapshot-end' }
  | { readonly kind: 'snapshot-failed'; readonly failure: PostedError }
  /** Requests the next piece of the snapshot that is being restored. */
  | { readonly kind: 'restore-more' };

/** `count` consecutive entries of one term. */
export interface TermRun {
  readonly term: number;
  readonly count: number;
}

/** From the Raft thread to the main thread. */
export type ToClient = OrderedToClient | UnorderedToClient;

/** Handled in order: while a restore runs, these messages wait. */
export type OrderedToClient =
  /** The state on disk is restored and the Raft loop runs. */
  | { readonly kind: 'started' }
  /** Committed entries from `firstIndex` on, and the outcome of the proposals that they decide. */
  | {
      readonly kind: 'committed';
      readonly firstIndex: number;
      readonly terms: readonly TermRun[];
      readonly data: PackedBuffers;
      readonly outcomes: ProposalOutcomes;
      /** If true, the main thread must answer with `applied` once it has applied these entries. */
      readonly asks: boolean;
    }
  /** Asks the main thread to answer with `applied`, covering all entries sent so far. */
  | { readonly kind: 'confirm-applied' }
  | { readonly kind: 'outcomes'; readonly outcomes: ProposalOutcomes }
  /** These proposals were never appended to the log, or these reads timed out. */
  | {
      readonly kind: 'refused';
      readonly what: 'proposal' | 'read';
      readonly ids: readonly number[];
      readonly failure: PostedError;
    }
  /** These reads may continue once `index` is applied. */
  | { readonly kind: 'read'; readonly ids: readonly number[]; readonly index: number }
  | { readonly kind: 'leadership'; readonly leadership: Leadership }
  /** See Leadership.isOutOfContact. */
  | { readonly kind: 'contact'; readonly isLost: boolean }
  | { readonly kind: 'members'; readonly members: readonly Member[] }
  /** This manager was removed from the Raft group. A removed Raft id is never used again. */
  | { readonly kind: 'removed' }
  | { readonly kind: 'take-snapshot' }
  /**
   * Replaces the whole state. The main thread requests the pieces with `restore-more`; the last `restore-piece` is
   * empty.
   */
  | { readonly kind: 'restore'; readonly index: number };

/** Handled at once, even while a restore runs. */
type UnorderedToClient =
  /** The Raft thread could not start, or stopped after an unrecoverable error. No message follows. */
  | { readonly kind: 'failed'; readonly failure: PostedError }
  | { readonly kind: 'reply'; readonly id: number; readonly answer: Answer }
  | { readonly kind: 'denied'; readonly id: number; readonly failure: PostedError }
  | { readonly kind: 'snapshot-more' }
  | { readonly kind: 'restore-piece'; readonly piece: Uint8Array | undefined };

/** One end of a message channel. */
interface Port<Out, In> {
  /** `transfer` lists the buffers that move to the receiver instead of being copied. */
  post(message: Out, transfer?: readonly ArrayBuffer[]): void;
  onMessage(receive: (message: In) => void): void;
}

export type ServerPort = Port<ToClient, ToServer>;
export type ClientPort = Port<ToServer, ToClient>;
