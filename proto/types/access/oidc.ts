import type { Stored } from '../objects.ts';
import type { Rights } from './rights.ts';

/** The id of the only row of the table of providers. */
export const SSO_PROVIDER_ID = 'sso';

/** A server that signs tokens by OpenID Connect. */
export interface TokenIssuer {
  /** An HTTPS URL, exactly as in the claim `iss`. */
  readonly issuer: string;
  /** PEM: the authorities of the server's TLS certificate, in place of the public ones. */
  readonly ca?: string;
}

/** The provider through which people log in. */
export interface SsoProvider extends Stored, TokenIssuer {
  readonly id: string;
  /** See ExternalIdentity. Changes with the issuer, the client and the claim of groups. */
  readonly source: string;
  readonly clientId: string;
  /** Absent for a public client; empty after a restore from a backup without secrets. */
  readonly clientSecret?: string;
  /** The address on the user's machine at which `shoal login` receives the code. */
  readonly redirectUri: string;
  readonly scopes: readonly string[];
  readonly nameClaim: string;
  readonly groupsClaim: string;
  /** How long a login lasts. */
  readonly loginMs: number;
  readonly groups: readonly GroupRights[];
}

export interface GroupRights {
  readonly group: string;
  readonly rights: Rights;
}

/** Gives rights to the CI jobs of one repository. */
export interface TrustRule extends Stored, TokenIssuer {
  /** The rule's name. */
  readonly id: string;
  /** See ExternalIdentity. */
  readonly source: string;
  readonly audience: string;
  /** A claim that identifies the repository and never passes to another. Compared exactly. */
  readonly repository: ClaimValue;
  /** Further claims that a token must have. A value that ends in `*` stands for all that begin like it. */
  readonly conditions: readonly ClaimValue[];
  /** The claims with the readable names of the repository and of the person who started the job. */
  readonly nameClaim: string;
  readonly actorClaim: string;
  readonly rights: Rights;
}

export interface ClaimValue {
  readonly claim: string;
  readonly value: string;
}

/** A job's token that has been exchanged. The row outlives the credential, so that a logout does not free the token. */
export interface SpentToken extends Stored {
  /** The digest of the token's signed part. */
  readonly id: string;
  /** The name of the rule that accepted it. */
  readonly rule: string;
  /** From then on the token is refused for its age. */
  readonly expiresAtMs: number;
}

/** The holder of a credential that was issued for a provider's token. Its rights are looked up for each request. */
export interface ExternalIdentity {
  /** The random id of a provider or rule. One that is removed and added again has another, so no old credential revives. */
  readonly source: string;
  /** For a person, the claim `sub`; for a job, the digest of its token. */
  readonly subject: string;
  /** The person's groups at the time of the login. */
  readonly groups: readonly string[];
}

/** Whether `shoal login` can listen at this URI. The provider compares it exactly, so it must be in its normal form. */
export function isLoopbackUri(text: string): boolean {
  return /^http:\/\/(127\.0\.0\.1|localhost):[1-9]\d*\/[^?#]*$/.test(text) && URL.parse(text)?.href === text;
}

/** Returns the audience of rules and of jobs' tokens that name none. With it, no other server can use a token meant for this one. */
export function defaultAudience(host: string): string {
  return `shoal:${host.toLowerCase()}`;
}
