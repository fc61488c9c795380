import type { Action } from '../http/access.ts';

/** What a request and its reply consist of. A route without `reply`, `lines` and `streams` answers with an empty body. */
export interface Shape {
  readonly query?: object;
  /** JSON. */
  readonly body?: unknown;
  /** The type of a body that is no JSON. */
  readonly takes?: string;
  /** JSON. */
  readonly reply?: unknown;
  /** Each line of a reply that is a stream of JSON. */
  readonly lines?: unknown;
  /** The type of any other reply, or the protocol that takes over the connection. */
  readonly streams?: string;
}

/** A route's declaration. `shape` exists only for the compiler, and for the generator of the reference. */
export interface Operation<Own extends Shape> {
  readonly action: Action;
  readonly shape?: Own;
}

export function operation<Own extends Shape = Record<never, never>>(action: Action): Operation<Own> {
  return { action };
}
