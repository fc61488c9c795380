import type { Rights } from './rights.ts';

/** Begins the name of a task's caller, before the name of its service. */
export const TASK_CALLER_PREFIX = 'service:';

/** The sender of a request. It is determined by the listener and the credential, never by what a request says of itself. */
export interface Caller {
  /** The name of a user, token or service, as histories and the audit log show it. */
  readonly name: string;
  /** The id of the credential, which is no secret; empty on the daemon's own listeners. */
  readonly credential: string;
  /** The client's IP address; empty for a Unix socket. */
  readonly address: string;
  readonly rights: Rights;
  /** The project of new objects, if the credential names one. */
  readonly project?: string;
  /** Present if a token or socket has lost rights with its maker. It only explains refusals. */
  readonly loss?: RightsLoss;
}

export interface RightsLoss {
  readonly maker: string;
  /** The rights that the token or socket was made with. */
  readonly granted: Rights;
}
