import { invalid, ShoalError } from '#proto/base/errors.ts';
import { SSO_PROVIDER_ID, type SsoProvider } from '#proto/types/access/oidc.ts';
import type { Rights } from '#proto/types/access/rights.ts';
import { newId } from '#proto/types/ids.ts';
import { endOf } from '../login/checks.ts';
import { changedRights, type RightsChange } from '../login/users.ts';
import type { ProviderRequest } from './bodies.ts';
import { ALGORITHMS } from './issuer.ts';
import type { OidcModules } from './modules.ts';
import { logoutsOf, requireProvider } from './rows.ts';

const GROUPS_MAX = 200;
const LOGIN_DAYS_MAX = 30;
/** Asked for by default, as far as the provider lists them. */
const USUAL_SCOPES = ['profile', 'email', 'groups'];

/** Changes the provider of single sign-on, and the roles of its groups. */
export class ProviderSettings {
  readonly #modules: OidcModules;

  constructor(modules: OidcModules) {
    this.#modules = modules;
  }

  /** Replaces all settings, if the provider answers. The groups keep their roles. */
  async set(request: ProviderRequest): Promise<void> {
    const { store, clock, random, mutex } = this.#modules;
    endOf(clock.wallMs(), request.loginMs, LOGIN_DAYS_MAX);
    const scopes = await this.#scopesOf(request);
    await mutex.run(async () => {
      const view = store.view();
      const before = view.ssoProviders.get(SSO_PROVIDER_ID);
      if (before && before.issuer !== request.issuer && before.groups.length > 0)
        throw new ShoalError(
          'CONFLICT',
          `groups of ${before.issuer} have roles, which would pass to groups of the same names at ${request.issuer}: run "shoal sso rm" first`,
        );
      const source = before && keepsLogins(before, request) ? before.source : newId(random);
      const ssoProvider = { ...request, id: SSO_PROVIDER_ID, source, scopes, groups: before?.groups ?? [] };
      const logouts =
        source === before?.source ? [] : logoutsOf(view, (each) => each.source === before?.source);
      await store.update({ changes: [...logouts, { kind: 'putSsoProvider', ssoProvider }] });
    });
  }

  remove(): Promise<void> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const { id, source } = requireProvider(store.view());
      const logouts = logoutsOf(store.view(), (each) => each.source === source);
      await store.update({ changes: [...logouts, { kind: 'delete', table: 'ssoProvider', id }] });
    });
  }

  /** Grants or revokes roles of a group, and returns those that it has then. A group without roles is forgotten. */
  changeGroup(group: string, change: RightsChange): Promise<Rights> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const provider = requireProvider(store.view());
      const before = provider.groups.find((each) => each.group === group)?.rights;
      const rights = changedRights(store.view(), before ?? { isAdministrator: false, grants: [] }, change);
      const hasRoles = rights.isAdministrator || rights.grants.length > 0;
      if (!hasRoles && before === undefined)
        throw invalid(`group ${group} has no role: "shoal sso show" lists the groups`);
      const others = provider.groups.filter((each) => each.group !== group);
      const groups = hasRoles ? [...others, { group, rights }] : others;
      if (groups.length > GROUPS_MAX)
        throw invalid(`${GROUPS_MAX} groups have roles, which is the limit: use "shoal sso revoke"`);
      await store.update({ changes: [{ kind: 'putSsoProvider', ssoProvider: { ...provider, groups } }] });
      return rights;
    });
  }

  /** Asks the provider anew: an administrator who has repaired it must not get an earlier failure. */
  async #scopesOf(request: ProviderRequest): Promise<string[]> {
    const metadata = await this.#modules.issuers.fresh(request).check();
    const { id_token_signing_alg_values_supported: algorithms, scopes_supported: known } = metadata;
    if (metadata.token_endpoint === undefined)
      throw invalid(
        `${request.issuer} has no logins of people: for the jobs of a CI system, use "shoal trust add"`,
      );
    if (algorithms?.some((each) => ALGORITHMS.includes(each)) === false)
      throw invalid(
        `${request.issuer} signs with none of ${ALGORITHMS.join(', ')}: turn one of them on there`,
      );
    const usual = USUAL_SCOPES.filter((scope) => known?.includes(scope) ?? scope !== 'groups');
    return [...new Set(['openid', ...(request.scopes.length > 0 ? request.scopes : usual)])];
  }
}

/** Whether the groups that were read at earlier logins still mean the same. */
function keepsLogins(before: SsoProvider, next: ProviderRequest): boolean {
  return (['issuer', 'clientId', 'groupsClaim'] as const).every((key) => before[key] === next[key]);
}
