import { checkName } from '#proto/api/user-names.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { AccessPort, User } from '#proto/types/access/login.ts';
import type { Rights } from '#proto/types/access/rights.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { checkRights, endOf } from './checks.ts';
import { additionOf, type LoginModules, type Minted, mint, requirePort, revocationsOf } from './rows.ts';

const USERS_MAX = 5_000;
const INVITATION_MS = 3 * DAY_MS;
const INVITATION_DAYS_MAX = 30;

export interface InvitationOpts {
  readonly lifetimeMs?: number;
  /** The password and all credentials of the user end now. */
  readonly resets?: boolean;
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
  create(name: string, change: RightsChange, opts: InvitationOpts): Promise<Minted> {
    return this.#modules.mutex.run(async () => {
      const view = this.#modules.store.view();
      const rights = changedRights(view, { isAdministrator: false, grants: [] }, change);
      return await this.#invite(view, name, opts, [creationOf(view, name, rights)]);
    });
  }

  /** Returns a new invitation, which replaces the user's earlier one. */
  invite(name: string, opts: InvitationOpts): Promise<Minted> {
    return this.#modules.mutex.run(async () => {
      const view = this.#modules.store.view();
      const { id, rights } = requireUser(view, name);
      return await this.#invite(
        view,
        id,
        opts,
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

  remove(name: string): Promise<unknown> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      const { id } = requireUser(view, name);
      const revocations = revocationsOf(view, ({ user }) => user === id);
      await store.update({ changes: [...revocations, { kind: 'delete', table: 'user', id }] });
    });
  }

  async #invite(view: StoreView, user: string, opts: InvitationOpts, first: Change[]): Promise<Minted> {
    const { minted, changes } = invitationOf(view, { ...opts, user, port: requirePort(view) }, this.#modules);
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
  opts: InvitationOpts & { readonly user: string; readonly port: Pick<AccessPort, 'root'> },
  { clock, random }: Pick<LoginModules, 'clock' | 'random'>,
): { readonly minted: Minted; readonly changes: Change[] } {
  const { user, port, lifetimeMs = INVITATION_MS, resets = false } = opts;
  const expiresAtMs = endOf(clock.wallMs(), lifetimeMs, INVITATION_DAYS_MAX);
  const minted = mint({ kind: 'invitation', name: user, user, origin: '', expiresAtMs }, port, random);
  const ended = revocationsOf(view, (row) => row.user === user && (resets || row.kind === 'invitation'));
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
