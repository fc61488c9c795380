import type { AuditFacts, AuditQuery, AuditRecord } from '../types/access/audit.ts';
import type { Caller } from '../types/access/caller.ts';
import type { Route } from './router.ts';
import type { Reply } from './types.ts';

export interface AuditedRequest {
  readonly caller: Caller;
  /** Undefined if no route matches. */
  readonly route: Pick<Route, 'line' | 'action'> | undefined;
  readonly ref: string;
  readonly query: URLSearchParams;
}

/** Collects the audit record of one request. */
export interface AuditEntry {
  readonly note: (facts: AuditFacts) => void;
  readonly recordCall: (object: string, status: number) => void;
  readonly end: (reply: Reply) => void;
}

/** The audit records of one node. */
export interface AuditSource {
  /** Returns the matching records, the oldest first. */
  read(query: AuditQuery, signal: AbortSignal): Promise<readonly AuditRecord[]>;
  /** Returns the copies that this node keeps as a manager of a cluster. */
  copiesFor?(clusterId: string): AuditCopies;
}

/** A byte in the files of one node. They only grow, so a copy is as complete as it is long. */
export interface AuditPosition {
  /** Identifies the node's folder, which outlasts its id in a cluster. */
  readonly origin: string;
  readonly series: string;
  readonly file: number;
  readonly offset: number;
}

export interface AuditOrigin {
  readonly nodeId: string;
  readonly hostname: string;
  /** When its node has last sent something. */
  readonly copiedAtMs: number;
}

export interface AuditPiece extends AuditOrigin {
  readonly at: AuditPosition;
  readonly data: Uint8Array;
}

/** The records of other managers, which must outlast those managers. */
export interface AuditCopies {
  /** Returns the ends of the copies, and a position beyond all of this node's own files. */
  ends(): Promise<AuditPosition[]>;
  /** Yields what this node has beyond the positions. `self` describes its own files. */
  after(positions: readonly AuditPosition[], self: AuditOrigin): AsyncIterable<AuditPiece>;
  /** Resolves after the next write of a record or a copy, or when the signal aborts. */
  nextWrite(signal: AbortSignal): Promise<void>;
  store(piece: AuditPiece): Promise<void>;
  /** Searches the copies, except those of the nodes that have answered for themselves. */
  read(
    query: AuditQuery,
    answered: ReadonlySet<string>,
    signal: AbortSignal,
  ): Promise<(AuditOrigin & { readonly records: readonly AuditRecord[] })[]>;
}
