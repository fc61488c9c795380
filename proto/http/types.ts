import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { AuditFacts } from '../types/access/audit.ts';
import type { Caller } from '../types/access/caller.ts';
import type { Action } from './access.ts';
import type { Ownership } from './ownership.ts';

/** A version of the Engine API from 1.24. Versions are compared by the minor number. */
export interface ApiVersion {
  readonly major: number;
  readonly minor: number;
}

/** A request whose route is not known yet. */
export interface RawRequest {
  readonly caller: Caller;
  /** Node id of the manager that has forwarded the request. Only the RPC service sets it. */
  readonly forwardedBy?: string;
  /** Receives the facts for the audit record, if this request is part of another one, which is recorded. */
  readonly note?: (facts: AuditFacts) => void;
  readonly method: string;
  /** Path and query as received, with the version prefix. */
  readonly target: string;
  readonly headers: IncomingHttpHeaders;
  /** The body as a stream. Can be read only once. */
  readonly body: AsyncIterable<Uint8Array>;
  /** Aborts when the client closes the connection. */
  readonly signal: AbortSignal;
  /**
   * Takes over the connection as a raw stream (attach, exec). Replies 101 if the client requested an upgrade, else 200,
   * with this content type. NOT_IMPLEMENTED for a request without a connection.
   */
  readonly hijack: (contentType: string) => Duplex;
  /**
   * Returns the connection, for a handler that answers the upgrade itself. INVALID_ARGUMENT if the client has not asked
   * for this protocol.
   */
  readonly upgrade: (protocol: 'websocket' | 'h2c') => UpgradeEvent;
}

/** The arguments of the event `upgrade` of Node's server. `early` holds the bytes that arrived behind the request. */
export type UpgradeEvent = readonly [request: IncomingMessage, socket: Duplex, early: Buffer];

/** The fields of `RelayStart` in proto/relay.proto, and its sender. */
export interface RelayedBuild {
  readonly managerId: string;
  readonly builderId?: string;
  readonly buildId?: string;
}

/** What the cluster demands of a member's builds on this node. */
export interface BuildTerms {
  /** Every build fails with this error. Build clients do not show the reason of a refused connection. */
  readonly refusal?: Error;
  /** The manager that keeps the tags. `store` resolves when it has the image. */
  readonly receiver?: {
    readonly id: string;
    store(names: readonly string[], digest: string, signal: AbortSignal): Promise<void>;
  };
}

/** A request as its handler gets it. */
export interface ApiRequest extends RawRequest {
  /** The id or name of the object in the path, decoded; empty if the route names none. */
  readonly ref: string;
  /** All parameters of the path, in their order. */
  readonly refs?: readonly string[];
  /** The action of the route. The caller may take it in at least one project. */
  readonly action: Action;
  /** Adds facts to the request's audit record; later ones replace earlier ones. */
  readonly note: (facts: AuditFacts) => void;
  /** Records a call that has arrived on the connection after the handler took it over, with the HTTP status of its outcome. */
  readonly recordCall?: ((object: string, status: number) => void) | undefined;
  /** The answers of the manager that has relayed the request to this node. */
  readonly ownership?: Ownership;
  /** Set if a manager has relayed the connection of a build client to this node. */
  readonly relayedBuild?: RelayedBuild;
  readonly buildTerms?: BuildTerms;
  readonly query: URLSearchParams;
  /** The version in the path; without one, the newest supported version. */
  readonly version: ApiVersion;
  /**
   * Parses the body as JSON, up to LIMITS.httpBodyBytesMax. INVALID_ARGUMENT with Docker's message for a wrong content
   * type and for missing or malformed JSON.
   */
  json<T>(): Promise<T>;
}

interface ReplyHead {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface JsonReply<Body = unknown> extends ReplyHead {
  readonly kind: 'json';
  readonly body: Body;
}

export interface EmptyReply extends ReplyHead {
  readonly kind: 'empty';
}

export type CompleteReply =
  | JsonReply
  | EmptyReply
  | (ReplyHead & { readonly kind: 'bytes'; readonly contentType: string; readonly body: Uint8Array });

/** A streamed reply. Its headers are sent immediately; if the body fails later, the connection is closed. */
interface StreamReply extends ReplyHead {
  readonly kind: 'stream';
  readonly contentType: string;
  readonly body: AsyncIterable<Uint8Array | string>;
}

/** The reply of a handler; `hijacked` if it has taken over the connection. Failures are thrown as ShoalError. */
export type Reply = CompleteReply | StreamReply | { readonly kind: 'hijacked' };

export type ApiHandler<Answer = Reply> = (request: ApiRequest) => Promise<Answer> | Answer;

export function json<Body>(body: Body, status = 200): JsonReply<Body> {
  return { kind: 'json', status, body };
}

export function emptyReply(status = 204): EmptyReply {
  return { kind: 'empty', status };
}

export function streamReply(contentType: string, body: AsyncIterable<Uint8Array | string>): Reply {
  return { kind: 'stream', status: 200, contentType, body };
}

/**
 * Parses a boolean query parameter as Docker does: `1`, `true`, `yes` and any other text are true; `0`, `false`, `no`,
 * `none` and the empty text are false.
 */
export function boolQuery(query: URLSearchParams, name: string, otherwise = false): boolean {
  const value = query.get(name);
  if (value === null) return otherwise;
  return !['', '0', 'no', 'false', 'none'].includes(value.trim().toLowerCase());
}
