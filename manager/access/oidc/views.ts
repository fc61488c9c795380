import type { ClaimView, ProviderView, RuleView } from '#proto/api/single-sign-on.ts';
import type { ClaimValue, SsoProvider, TrustRule } from '#proto/types/access/oidc.ts';
import { timestamp } from '../../api/convert/time.ts';
import { rightsView } from '../login/views.ts';

/* The replies of the routes of single sign-on and of trusted jobs. None has the client's secret. */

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
