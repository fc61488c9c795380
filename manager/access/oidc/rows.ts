import { refused } from '#proto/base/errors.ts';
import { type ExternalIdentity, SSO_PROVIDER_ID, type SsoProvider } from '#proto/types/access/oidc.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { credentialsWhere, removalOf } from '../login/rows.ts';

export function requireProvider(view: StoreView): SsoProvider {
  const provider = view.ssoProviders.get(SSO_PROVIDER_ID);
  if (provider !== undefined) return provider;
  throw refused('the cluster has no single sign-on: an administrator sets it up with "shoal sso set"');
}

/** Returns the changes that remove the credentials of some people or jobs. */
export function logoutsOf(view: StoreView, holds: (identity: ExternalIdentity) => boolean): Change[] {
  return credentialsWhere(view, ({ external }) => external !== undefined && holds(external)).map(removalOf);
}
