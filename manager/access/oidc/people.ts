import { isDeepStrictEqual } from 'node:util';
import { ShoalError } from '#proto/base/errors.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import type { SsoProvider } from '#proto/types/access/oidc.ts';
import type { ClientKey } from '../login/logins.ts';
import { requirePort } from '../login/rows.ts';
import type { LoginView } from '../login/views.ts';
import { type Claims, listClaim, printable, textClaim } from './claims.ts';
import { REASON_CHARS_MAX } from './issuer.ts';
import type { OidcModules } from './modules.ts';
import { PersonFlows } from './person-flows.ts';
import { rightsOfGroups } from './rights.ts';
import { logoutsOf, requireProvider } from './rows.ts';
import type { CodeChecks, CodeFlowView, DeviceFlowView, WaitingView } from './views.ts';

/** A credential keeps groups without a role, too, in case they get one: up to this many characters of their names. */
const OTHER_GROUPS_CHARS_MAX = 4_096;

type Note = ApiRequest['note'];

/** Logs people in through the provider. */
export class People {
  readonly #modules: OidcModules;

  constructor(modules: OidcModules) {
    this.#modules = modules;
  }

  start(isDevice: boolean): Promise<CodeFlowView | DeviceFlowView> {
    const { flows } = this.#current();
    return isDevice ? flows.startDevice() : flows.startCode();
  }

  async byCode(query: string, checks: CodeChecks, key: ClientKey, note: Note): Promise<LoginView> {
    const { provider, flows } = this.#current();
    return await this.#logIn(provider, await flows.finishCode(query, checks), key, note);
  }

  async byDevice(deviceCode: string, key: ClientKey, note: Note): Promise<LoginView | WaitingView> {
    const { provider, flows } = this.#current();
    const answer = await flows.pollDevice(deviceCode);
    return typeof answer === 'string' ? { Waiting: answer } : await this.#logIn(provider, answer, key, note);
  }

  #current(): { readonly provider: SsoProvider; readonly flows: PersonFlows } {
    const { store, issuers } = this.#modules;
    requirePort(store.view());
    const provider = requireProvider(store.view());
    return { provider, flows: new PersonFlows(provider, issuers.of(provider)) };
  }

  /** Ends the person's earlier logins with other groups: the provider's newest word counts, also if it leaves no role. */
  #logIn(provider: SsoProvider, claims: Claims, key: ClientKey, note: Note): Promise<LoginView> {
    const { store, clock, logins, mutex } = this.#modules;
    const subject = String(claims['sub']);
    const name = `sso:${printable(textClaim(claims, provider.nameClaim) ?? textClaim(claims, 'email') ?? subject)}`;
    note({ user: name });
    const all = listClaim(claims, provider.groupsClaim);
    const external = { source: provider.source, subject, groups: keptGroups(provider, all ?? []) };
    return mutex.run(async () => {
      const outdated = logoutsOf(
        store.view(),
        (each) =>
          each.source === provider.source &&
          each.subject === subject &&
          !isDeepStrictEqual(each.groups, external.groups),
      );
      if (rightsOfGroups(provider, external.groups) === undefined) {
        if (outdated.length > 0) await store.update({ changes: outdated });
        throw withoutRole(name, provider, all);
      }
      const expiresAtMs = clock.wallMs() + provider.loginMs;
      return await logins.issue(
        { ...key, name, external, origin: `sso/${printable(subject)}`, expiresAtMs },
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

function withoutRole(
  name: string,
  { groupsClaim }: SsoProvider,
  groups: readonly string[] | undefined,
): ShoalError {
  const reason =
    groups === undefined
      ? `the provider has sent no claim "${groupsClaim}": an administrator must add it there, or change --groups-claim or --scope of "shoal sso set"`
      : `an administrator grants one with "shoal sso grant GROUP --role ROLE --project NAME". Your groups: ${printable(groups.join(', '), REASON_CHARS_MAX) || 'none'}`;
  return new ShoalError('FORBIDDEN', `${name} has no role in this cluster: ${reason}`);
}
