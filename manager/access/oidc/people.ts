import { isDeepStrictEqual } from 'node:util';
import type { IdentityView, LoginView } from '#proto/api/access.ts';
import type { CodeFlowView, DeviceFlowView, WaitingView } from '#proto/api/single-sign-on.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import type { SsoProvider } from '#proto/types/access/oidc.ts';
import type { Certified, LoginClient } from '../login/clients.ts';
import { rightsOfGroups } from '../login/external-rights.ts';
import { SSO_PREFIX } from '../login/holdings.ts';
import { requirePort } from '../login/rows.ts';
import type { Redirect } from './bodies.ts';
import { type Claims, hasTooManyGroups, lacksProof, listClaim, printable, textClaim } from './claims.ts';
import { REASON_CHARS_MAX } from './issuer.ts';
import type { OidcModules } from './modules.ts';
import { PersonFlows } from './person-flows.ts';
import { logoutsOf, requireProvider } from './rows.ts';

/** A credential keeps groups without a role, too, in case they get one: up to this many characters of their names. */
const OTHER_GROUPS_CHARS_MAX = 4_096;

type Note = ApiRequest['note'];

/** Logs people in through the provider. */
export class People {
  readonly #modules: OidcModules;

  constructor(modules: OidcModules) {
    this.#modules = modules;
  }

  /** `redirectUri` replaces that of `shoal login`. */
  startCode(redirectUri?: string): Promise<CodeFlowView> {
    return this.#current().flows.startCode(redirectUri);
  }

  startDevice(): Promise<DeviceFlowView> {
    return this.#current().flows.startDevice();
  }

  /** `uri` is the `redirectUri` of the start. */
  async byCode<Given>(
    { query, checks, uri }: Redirect & { readonly uri?: string },
    client: LoginClient<Given>,
    note: Note,
  ): Promise<IdentityView & Given> {
    const { provider, flows } = this.#current();
    return await this.#logIn(provider, await flows.finishCode(query, checks, uri), client, note);
  }

  async byDevice(
    deviceCode: string,
    client: LoginClient<Certified>,
    note: Note,
  ): Promise<LoginView | WaitingView> {
    const { provider, flows } = this.#current();
    const answer = await flows.pollDevice(deviceCode);
    return typeof answer === 'string'
      ? { Waiting: answer }
      : await this.#logIn(provider, answer, client, note);
  }

  #current(): { readonly provider: SsoProvider; readonly flows: PersonFlows } {
    const { store, issuers } = this.#modules;
    requirePort(store.view());
    const provider = requireProvider(store.view());
    return { provider, flows: new PersonFlows(provider, issuers.of(provider)) };
  }

  /** Ends the person's earlier logins with other groups: the provider's newest word counts, also if it leaves no role. */
  #logIn<Given>(
    provider: SsoProvider,
    claims: Claims,
    client: LoginClient<Given>,
    note: Note,
  ): Promise<IdentityView & Given> {
    const { store, clock, logins, mutex } = this.#modules;
    const subject = String(claims['sub']);
    const name = `${SSO_PREFIX}${printable(textClaim(claims, provider.nameClaim) ?? textClaim(claims, 'email') ?? subject)}`;
    note({ user: name });
    const all = lacksProof(claims, provider.groupsClaim)
      ? undefined
      : listClaim(claims, provider.groupsClaim);
    const external = { source: provider.source, subject, groups: keptGroups(provider, all ?? []) };
    return mutex.run(async () => {
      await logins.users.renewMaker({ name, external });
      const outdated = logoutsOf(
        store.view(),
        (each) =>
          each.source === provider.source &&
          each.subject === subject &&
          !isDeepStrictEqual(each.groups, external.groups),
      );
      if (rightsOfGroups(provider, external.groups) === undefined) {
        if (outdated.length > 0) await store.update({ changes: outdated });
        throw new ShoalError(
          'FORBIDDEN',
          `${name} has no role in this cluster: ${whyWithoutRole(provider, claims)}`,
        );
      }
      const expiresAtMs = clock.wallMs() + provider.loginMs;
      return await logins.issue(
        { name, external, origin: `sso/${printable(subject)}`, expiresAtMs },
        client,
        outdated,
      );
    });
  }
}

function keptGroups(provider: SsoProvider, groups: readonly string[]): string[] {
  const mapped = new Set(provider.groups.map(({ group }) => group));
  let otherChars = 0;
  return [...new Set(groups)].sort().filter((group) => {
    if (mapped.has(group)) return true;
    otherChars += group.length;
    return otherChars <= OTHER_GROUPS_CHARS_MAX;
  });
}

function whyWithoutRole({ groupsClaim }: SsoProvider, claims: Claims): string {
  const groups = listClaim(claims, groupsClaim);
  if (groups !== undefined && lacksProof(claims, groupsClaim))
    return 'roles go by e-mail address, and the provider does not say that yours is verified (claim "email_verified"): verify it there';
  if (groups !== undefined)
    return `an administrator grants one with "shoal sso grant GROUP --role ROLE --project NAME". Your groups: ${printable(groups.join(', '), REASON_CHARS_MAX) || 'none'}`;
  if (hasTooManyGroups(claims, groupsClaim))
    return 'you are in more groups than the provider puts into a token: an administrator must have it send only the groups that are assigned to the application, or use its roles with --groups-claim roles';
  return `the provider has sent no claim "${groupsClaim}": an administrator must add it there, or change --groups-claim or --scope of "shoal sso set". Google has no groups: use --groups-claim email, or hd for a whole domain`;
}
