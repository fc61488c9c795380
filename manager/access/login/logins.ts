import type { CodeKind, IdentityView, LoginView } from '#proto/api/access.ts';
import { assert } from '#proto/base/assert.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { unauthenticated } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { type Credential, LOGIN_ADDRESSES, type User } from '#proto/types/access/login.ts';
import { hasRole } from '#proto/types/access/rights.ts';
import { newId } from '#proto/types/ids.ts';
import type { Change } from '../../store/changes.ts';
import { managersRun } from '../../store/releases.ts';
import {
  callerOf,
  credentialOf,
  isBacked,
  type LoginFields,
  type NewCredential,
  proofOfCode,
  userOf,
} from './callers.ts';
import { checkProject } from './checks.ts';
import { keyHolder, type LoginClient } from './clients.ts';
import { FailedLogins } from './failed-logins.ts';
import { createLink, loginOfLink } from './links.ts';
import { Passwords } from './passwords.ts';
import { disablePort, type EnableRequest, enablePort } from './port-settings.ts';
import {
  additionOf,
  isKept,
  isLogin,
  type LoginModules,
  type Minted,
  originOf,
  removalOf,
  requirePort,
  revocationsOf,
  SSH_ORIGIN,
} from './rows.ts';
import { createToken, revoke, type TokenRequest } from './tokens.ts';
import { requireUser, Users } from './users.ts';
import { identityView } from './views.ts';

const LOGIN_MS = 30 * DAY_MS;
/** CI jobs log in anew each time, and seldom log out. */
const TOKEN_LOGIN_MS = DAY_MS;
const CHANGES_WAITING_MAX = 1_000;

/** The port, users and credentials. Works only on the leader, so the limits on failed logins hold for the whole cluster. */
export class Logins {
  readonly users: Users;
  readonly #modules: LoginModules;
  readonly #passwords: Passwords;
  readonly #failures: FailedLogins;

  constructor(modules: Omit<LoginModules, 'mutex'>) {
    // Not the mutex of other changes: a revocation must not wait for a deployment.
    this.#modules = { ...modules, mutex: new Mutex({ callsMax: CHANGES_WAITING_MAX }) };
    this.users = new Users(this.#modules);
    this.#passwords = new Passwords(modules.random);
    this.#failures = new FailedLogins(modules.clock);
  }

  enable(request: EnableRequest): Promise<Minted | undefined> {
    return enablePort(request, this.#modules);
  }

  disable(): Promise<void> {
    return disablePort(this.#modules);
  }

  createToken(request: TokenRequest, caller: Caller): Promise<Minted> {
    return createToken(request, caller, this.#modules);
  }

  createLink(caller: Caller): Promise<Minted> {
    return createLink(caller, this.#modules);
  }

  revoke(ref: string, caller: Caller): Promise<Credential> {
    return revoke(ref, caller, this.#modules);
  }

  /** Stores a credential, in one transaction with `changes`, and returns what the client needs to use it. */
  issue<Given>(
    fields: LoginFields,
    client: LoginClient<Given>,
    changes: readonly Change[],
  ): Promise<IdentityView & Given> {
    return this.#modules.mutex.run(() => this.#issue(fields, client, changes));
  }

  async byPassword<Given>(
    name: string,
    password: string,
    client: LoginClient<Given>,
    address: string,
  ): Promise<IdentityView & Given> {
    const { store, mutex } = this.#modules;
    requirePort(store.view());
    const hash = await this.#verify(name, password, address);
    if (hash === undefined) throw unauthenticated();
    return await mutex.run(() => this.#logIn(this.#unchanged(name, hash), 'password', client, []));
  }

  /** Uses up an invitation. A password replaces the user's, and ends the user's other logins. */
  async byInvitation<Given>(
    code: string,
    password: string | undefined,
    client: LoginClient<Given>,
  ): Promise<IdentityView & Given> {
    const { store, mutex } = this.#modules;
    // Checked first, so that a wrong invitation costs no hash.
    this.#require('invitation', code);
    const secret = password === undefined ? undefined : await this.#passwords.hash(password);
    return await mutex.run(() => {
      const invitation = this.#require('invitation', code);
      const user = requireUser(store.view(), invitation.name);
      const changes = secret === undefined ? [] : this.#passwordChanges(user, secret, '');
      return this.#logIn(user, 'invitation', client, [removalOf(invitation), ...changes]);
    });
  }

  async byToken<Given>(code: string, client: LoginClient<Given>): Promise<IdentityView & Given> {
    const { clock, mutex } = this.#modules;
    // Checked first, so that wrong tokens cannot fill the queue in which revocations wait.
    this.#require('token', code);
    return await mutex.run(() => {
      const token = this.#require('token', code);
      const { name, user, rights } = token;
      const holder = { name, ...(user !== undefined && { user }), ...(rights && { rights }) };
      const expiresAtMs = Math.min(token.expiresAtMs, clock.wallMs() + TOKEN_LOGIN_MS);
      return this.#issue({ ...holder, origin: originOf(token), expiresAtMs }, client, []);
    });
  }

  /** Uses up a link. */
  async byLink<Given>(code: string, client: LoginClient<Given>): Promise<IdentityView & Given> {
    const { store, clock, mutex } = this.#modules;
    this.#require('link', code);
    return await mutex.run(() => {
      const link = this.#require('link', code);
      return this.#issue(loginOfLink(store.view(), link, clock.wallMs()), client, [removalOf(link)]);
    });
  }

  /** Extends the login of a user. Its id and key stay, so open requests go on, and two renewals at once do no harm. */
  renew(id: string, publicKey: string, asker: Caller): Promise<LoginView> {
    const { store, clock, mutex } = this.#modules;
    return mutex.run(async () => {
      if (asker.credential !== '')
        throw refused(
          'a login is renewed only on the Unix socket of a manager: use "shoal login ssh://USER@HOST"',
        );
      const view = store.view();
      const expiresAtMs = Math.floor(clock.wallMs() + LOGIN_MS);
      const { secret, given } = await keyHolder({ publicKey }).equip(
        { port: requirePort(view), id, expiresAtMs },
        this.#modules,
      );
      const row = view.credentials.get(id);
      const caller = row && callerOf(view, row, '');
      if (
        !caller ||
        row.secret !== secret ||
        !isKept(row, clock.wallMs()) ||
        userOf(view, caller) === undefined
      )
        throw new ShoalError(
          'NOT_FOUND',
          `no user has a login ${id} with this key: it was revoked, or has ended`,
        );
      const credential = { ...row, origin: SSH_ORIGIN, expiresAtMs };
      await store.update({ changes: [{ kind: 'putCredential', credential }] });
      return { ...identityView(caller, credential), ...given };
    });
  }

  /** Replaces the caller's password, and ends the user's other logins. The first password comes with an invitation. */
  async changePassword(caller: Caller, current: string, next: string): Promise<void> {
    const { store, mutex } = this.#modules;
    const name = userOf(store.view(), caller);
    if (name === undefined || store.view().users.get(name)?.secret === undefined)
      throw refused(
        `${caller.name} has no password: a user sets one with an invitation, which an administrator creates with "shoal user invite NAME"`,
      );
    const hash = await this.#verify(name, current, caller.address);
    if (hash === undefined) throw new ShoalError('FORBIDDEN', 'the current password is wrong');
    const secret = await this.#passwords.hash(next);
    await mutex.run(() =>
      store.update({
        changes: this.#passwordChanges(this.#unchanged(name, hash), secret, caller.credential),
      }),
    );
  }

  /** Returns the hash that the password matches; undefined if it is wrong, or the user has none. */
  async #verify(name: string, password: string, address: string): Promise<string | undefined> {
    const hash = this.#modules.store.view().users.get(name)?.secret;
    // Wrong guesses at an earlier password do not count against a new one.
    const matches = await this.#failures.attempt(address, `${hash} ${name}`, () =>
      this.#passwords.matches(password, hash),
    );
    return matches ? hash : undefined;
  }

  /** Returns the user, unless the password was replaced while it was verified. */
  #unchanged(name: string, hash: string): User {
    const user = this.#modules.store.view().users.get(name);
    if (user?.secret !== hash) throw unauthenticated();
    return user;
  }

  #passwordChanges(user: User, secret: string, keptCredential: string): Change[] {
    const isEnded = (row: Credential): boolean =>
      row.user === user.id && isLogin(row) && row.rights === undefined && row.id !== keptCredential;
    return [
      ...revocationsOf(this.#modules.store.view(), isEnded),
      { kind: 'putUser', user: { ...user, secret } },
    ];
  }

  #require(kind: CodeKind, code: string): Credential {
    const { store, clock } = this.#modules;
    const credential = credentialOf(store.view(), proofOfCode(kind, code), clock.wallMs());
    if (credential === undefined || (kind === 'invitation' && !isBacked(store.view(), credential)))
      throw unauthenticated();
    return credential;
  }

  #logIn<Given>(
    { id }: User,
    origin: string,
    client: LoginClient<Given>,
    changes: readonly Change[],
  ): Promise<IdentityView & Given> {
    const expiresAtMs = this.#modules.clock.wallMs() + LOGIN_MS;
    return this.#issue({ name: id, user: id, origin, expiresAtMs }, client, changes);
  }

  async #issue<Given>(
    fields: LoginFields,
    client: LoginClient<Given>,
    changes: readonly Change[],
  ): Promise<IdentityView & Given> {
    const { store, random, clock } = this.#modules;
    const { kind, project, address, lifetimeMsMax } = client;
    const view = store.view();
    const port = requirePort(view);
    const id = newId(random);
    const expiresAtMs = Math.floor(Math.min(fields.expiresAtMs, clock.wallMs() + lifetimeMsMax));
    assert(Number.isFinite(expiresAtMs), 'every login ends');
    const { secret, given } = await client.equip({ port, id, expiresAtMs }, this.#modules);
    const credential: NewCredential = {
      ...{ ...fields, id, kind, secret, expiresAtMs },
      ...(project !== undefined && { project }),
      ...(address && managersRun(view, LOGIN_ADDRESSES.release) && { address }),
    };
    const caller = callerOf(view, credential, '');
    if (caller === undefined) throw unauthenticated();
    if (project !== undefined) {
      refuseWithoutRole(caller, project);
      checkProject(view, project);
    }
    await store.update({ changes: [...changes, ...additionOf(view, credential)] });
    return { ...identityView(caller, credential), ...given };
  }
}

function refuseWithoutRole({ name, rights }: Caller, project: string): void {
  if (hasRole(rights, 'viewer', project)) return;
  throw new ShoalError(
    'FORBIDDEN',
    `${name} has no role in project ${project}: an administrator can grant one`,
  );
}
