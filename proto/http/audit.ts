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
}
