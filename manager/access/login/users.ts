import { checkName } from '#proto/api/user-names.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { AccessPort, User } from '#proto/types/access/login.ts';
import type { Rights } from '#proto/types/access/rights.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { checkRights, endOf } from './checks.ts';
import { endingsOf, handOverOf, isHeldBy, renewalsOf, SSO_PREFIX } from './holdings.ts';
import {
  additionOf,
  type LoginModules,
  type Minted,
  madeBy,
  mint,
  requirePort,
  revocationsOf,
} from './rows.ts';

const USERS_MAX = 5_000;
const INVITATION_MS = 3 * DAY_MS;
const INVITATION_DAYS_MAX = 30;

export interface InvitationOpts {
  readonly lifetimeMs?: number;
  /** The password and all credentials of the user end now. */
  readonly resets?: boolean;
}

interface Invitation extends InvitationOpts {
  readonly user: string;
  readonly made?: ReturnType<typeof madeBy>;
}

export interface RightsChange {
  readonly isAdministrator?: boolean;
  /** Each replaces the user's role in its project. */
  readonly grants?: Rights['grants'];
  readonly removedProjects?: readonly string[];
}

/** Changes users. Works only on the leader. */
export class Users {
  readonly #modules: LoginModules;

  constructor(modules: LoginModules) {
    this.#modules = modules;
  }

  /** Creates a user, and returns the invitation for the first login. */
  create(name: string, change: RightsChange, opts: InvitationOpts, caller: Caller): Promise<Minted> {
    return this.#modules.mutex.run(async () => {
      const view = this.#modules.store.view();
      const rights = changedRights(view, { isAdministrator: false, grants: [] }, change);
      return await this.#invite(view, { ...opts, user: name, made: madeBy(view, caller) }, [
        creationOf(view, name, rights),
      ]);
    });
  }

  /** Returns a new invitation, which replaces the user's earlier one. */
  invite(name: string, opts: InvitationOpts, caller: Caller): Promise<Minted> {
    return this.#modules.mutex.run(async () => {
      const view = this.#modules.store.view();
      const { id, rights } = requireUser(view, name);
      return await this.#invite(
        view,
        { ...opts, user: id, made: madeBy(view, caller) },
        opts.resets ? [{ kind: 'putUser', user: { id, rights } }] : [],
      );
    });
  }

  changeRights(name: string, change: RightsChange): Promise<User> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      const user = requireUser(view, name);
      const rights = changedRights(view, user.rights, change);
      await store.update({ changes: [{ kind: 'putUser', user: { ...user, rights } }] });
      return { ...user, rights };
    });
  }

  /** Removes a user, or a person of single sign-on, with all that they hold. */
  remove(name: string): Promise<unknown> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      const changes = endingsOf(view, name);
      if (!name.startsWith(SSO_PREFIX))
        changes.push({ kind: 'delete', table: 'user', id: requireUser(view, name).id });
      if (changes.length === 0)
        throw new ShoalError('NOT_FOUND', `${name} has no login, token or socket: see "shoal credential ls"`);
      await store.update({ changes });
    });
  }

  /** Makes the user `to` the maker of the tokens and sockets of `from`, who may be removed already. */
  handOver(from: string, to: string): Promise<void> {
    return this.#maybeWrite((view) => handOverOf(view, from, requireUser(view, to)));
  }

  /** Applies the name and groups of a person's newest single sign-on to what the person has made. */
  renewMaker(renewed: Parameters<typeof renewalsOf>[1]): Promise<void> {
    return this.#maybeWrite((view) => renewalsOf(view, renewed));
  }

  #maybeWrite(changesOf: (view: StoreView) => Change[]): Promise<void> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const changes = changesOf(store.view());
      if (changes.length > 0) await store.update({ changes });
    });
  }

  async #invite(view: StoreView, invitation: Invitation, first: Change[]): Promise<Minted> {
    const { minted, changes } = invitationOf(view, { ...invitation, port: requirePort(view) }, this.#modules);
    await this.#modules.store.update({ changes: [...first, ...changes] });
    return minted;
  }
}

export function requireUser(view: StoreView, name: string): User {
  const user = view.users.get(name);
  if (user !== undefined) return user;
  throw new ShoalError('NOT_FOUND', `user ${name} not found: "shoal user ls" lists the users`);
}

export function creationOf(view: StoreView, name: string, rights: Rights): Change {
  checkName('user', name);
  if (view.users.get(name) !== undefined)
    throw new ShoalError('CONFLICT', `user ${name} already exists: choose another name`);
  if (view.users.size >= USERS_MAX)
    throw new ShoalError(
      'RESOURCE_EXHAUSTED',
      `the cluster has ${USERS_MAX} users, which is the limit: remove some, or use single sign-on`,
    );
  return { kind: 'putUser', user: { id: name, rights } };
}

export function invitationOf(
  view: StoreView,
  opts: Invitation & { readonly port: Pick<AccessPort, 'root'> },
  { clock, random }: Pick<LoginModules, 'clock' | 'random'>,
): { readonly minted: Minted; readonly changes: Change[] } {
  const { user, port, lifetimeMs = INVITATION_MS, resets = false, made } = opts;
  const expiresAtMs = endOf(clock.wallMs(), lifetimeMs, INVITATION_DAYS_MAX);
  const minted = mint(
    { kind: 'invitation', name: user, user, origin: '', ...made, expiresAtMs },
    port,
    random,
  );
  const ended = revocationsOf(view, (row) =>
    resets ? isHeldBy(view, user, row) : row.user === user && row.kind === 'invitation',
  );
  return { minted, changes: [...ended, ...additionOf(view, minted.credential)] };
}

export function changedRights(view: StoreView, before: Rights, change: RightsChange): Rights {
  const { isAdministrator = before.isAdministrator, grants = [], removedProjects = [] } = change;
  const roles = new Map(before.grants.map(({ project, role }) => [project, role]));
  for (const project of removedProjects)
    if (!roles.delete(project))
      throw invalid(
        `there is no role in project ${project} to revoke: "shoal user ls" and "shoal sso show" list the roles`,
      );
  for (const { project, role } of grants) roles.set(project, role);
  const rights = { isAdministrator, grants: [...roles].map(([project, role]) => ({ project, role })) };
  checkRights(view, rights);
  return rights;
}
