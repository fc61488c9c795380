import type { ClaimValue, SsoProvider, TrustRule } from '#proto/types/access/oidc.ts';
import { timestamp } from '../../api/convert/time.ts';
import { type RightsView, rightsView } from '../login/views.ts';

/* The replies of the routes of single sign-on and of trusted jobs. None has the client's secret. */

export interface ProviderView {
  readonly Issuer: string;
  readonly HasAuthority: boolean;
  readonly ClientID: string;
  readonly HasClientSecret: boolean;
  readonly RedirectUri: string;
  readonly Scopes: readonly string[];
  readonly NameClaim: string;
  readonly GroupsClaim: string;
  readonly LifetimeSeconds: number;
  readonly Groups: readonly ({ readonly Group: string } & RightsView)[];
}

export interface ClaimView {
  readonly Claim: string;
  readonly Value: string;
}

export interface RuleView extends RightsView {
  readonly Name: string;
  readonly Issuer: string;
  readonly HasAuthority: boolean;
  readonly Audience: string;
  readonly Repository: ClaimView;
  readonly Conditions: readonly ClaimView[];
  readonly CreatedAt: string;
}

/** The random values that tie the end of a code flow to its start. */
export interface CodeChecks {
  readonly State: string;
  readonly Nonce: string;
  readonly Verifier: string;
}

export interface CodeFlowView {
  /** The page for the user's browser. */
  readonly Url: string;
  readonly RedirectUri: string;
  readonly Checks: CodeChecks;
}

export interface DeviceFlowView {
  readonly Url: string;
  readonly UserCode: string;
  readonly DeviceCode: string;
  readonly IntervalSeconds: number;
  readonly ExpiresInSeconds: number;
}

/** The reply, with status 202, while the user has not confirmed a device. */
export interface WaitingView {
  readonly Waiting: 'authorization_pending' | 'slow_down';
}

export function providerView(provider: SsoProvider): ProviderView {
  return {
    Issuer: provider.issuer,
    HasAuthority: provider.ca !== undefined,
    ClientID: provider.clientId,
    HasClientSecret: Boolean(provider.clientSecret),
    RedirectUri: provider.redirectUri,
    Scopes: provider.scopes,
    NameClaim: provider.nameClaim,
    GroupsClaim: provider.groupsClaim,
    LifetimeSeconds: provider.loginMs / 1_000,
    Groups: provider.groups.map(({ group, rights }) => ({ Group: group, ...rightsView(rights) })),
  };
}

export function ruleView(rule: TrustRule): RuleView {
  return {
    Name: rule.id,
    Issuer: rule.issuer,
    HasAuthority: rule.ca !== undefined,
    Audience: rule.audience,
    Repository: claimView(rule.repository),
    Conditions: rule.conditions.map(claimView),
    ...rightsView(rule.rights),
    CreatedAt: timestamp(rule.createdAtMs),
  };
}

function claimView({ claim, value }: ClaimValue): ClaimView {
  return { Claim: claim, Value: value };
}
