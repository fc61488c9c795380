import { isIpv4, isIpv6 } from '../../base/ip.ts';
import type { Stored } from '../objects.ts';
import type { Maker } from './maker.ts';
import type { ExternalIdentity } from './oidc.ts';
import type { Rights } from './rights.ts';

export const DEFAULT_ACCESS_PORT = 2443;
export const ACCESS_HOSTS_MAX = 16;
/** The id of the only row of its table. */
export const ACCESS_PORT_ID = 'port';

/** The HTTPS port on which every manager serves the API to users. */
export interface AccessPort extends Stored {
  readonly id: string;
  /** The row stays while the port is off, so that logins work again when it is turned on. */
  readonly isEnabled: boolean;
  readonly port: number;
  /** The names and addresses by which clients reach the managers, apart from the managers' own. */
  readonly hosts: readonly string[];
  /** Where the certificate that clients get for the host names comes from. */
  readonly source: 'authority' | 'acme' | 'secret';
  /** With the source `secret`: the name of the secret that holds chain and key. */
  readonly secretName?: string;
  /** The root certificate of the users' authority, in PEM. It signs the certificates of users and of the port. */
  readonly root: string;
  /** The root's key, in PEM. */
  readonly key: string;
}

export interface User extends Stored {
  /** The user's name. */
  readonly id: string;
  readonly rights: Rights;
  /** The hash of the password, in the PHC string format. */
  readonly secret?: string;
}

export const LOGIN_ADDRESSES = { release: '0.7.0', what: 'the address of a login' } as const;

/** A proof of identity. It is valid while its row exists, until `expiresAtMs`. */
export interface Credential extends Stored {
  readonly id: string;
  /** A `session` is the login of a browser; a `link` is exchanged for one. */
  readonly kind: 'certificate' | 'token' | 'invitation' | 'session' | 'link';
  /** The caller's name. */
  readonly name: string;
  /** The user whose rights apply. */
  readonly user?: string;
  /** The credential's own rights. With `user`, only those apply that the user has, too. */
  readonly rights?: Rights;
  /** An identity at another issuer, whose rules give the rights. */
  readonly external?: ExternalIdentity;
  /** The maker of a token or an invitation. If absent, it is found by `origin`. */
  readonly maker?: Maker;
  /** The project of new objects. */
  readonly project?: string;
  /** What the credential was issued for, such as `password` or `token/ID`. For a token or an invitation, the caller's name. */
  readonly origin: string;
  /** The IP address from which a login was made. */
  readonly address?: string;
  /** The SHA-256 digest of a code, or of a certificate's public key. */
  readonly secret: string;
  readonly expiresAtMs: number;
}

/** Returns the host names for which the port needs a certificate from this source. */
export function hostNamesFrom(source: 'acme' | 'secret', port: AccessPort | undefined): string[] {
  if (!port?.isEnabled || port.source !== source) return [];
  return port.hosts.filter((host) => !isIpv4(host) && !isIpv6(host));
}
