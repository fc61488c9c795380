import type { Need } from '../version.ts';
import type { ExternalIdentity } from './oidc.ts';

export const MAKERS: Need = { release: '0.7.0', what: 'the makers of tokens, invitations and sockets' };

/**
 * The person whose present rights limit a token, an invitation or a task's socket. With only a name there is no limit, as for
 * a caller of the daemon's own listeners.
 */
export interface Maker {
  /** The caller's name. */
  readonly name: string;
  /** For a user: a time at which the account existed. A later account of that name is another person's. */
  readonly userAtMs?: number;
  /** For a person of single sign-on, with the groups of the last login, and for a CI job. */
  readonly external?: ExternalIdentity;
  readonly isRemoved?: boolean;
}
