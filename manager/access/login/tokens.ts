import { checkName } from '#proto/api/user-names.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Credential } from '#proto/types/access/login.ts';
import { includesRights, type Rights } from '#proto/types/access/rights.ts';
import type { StoreView } from '../../store/view.ts';
import { ownerCheck, userOf } from './callers.ts';
import { checkRights, endOf } from './checks.ts';
import {
  additionOf,
  credentialsWhere,
  type LoginModules,
  type Minted,
  madeBy,
  mint,
  requirePort,
  revocationsOf,
} from './rows.ts';

const TOKEN_MS = 90 * DAY_MS;
const TOKEN_DAYS_MAX = 730;
const PERSONAL_TOKENS_MAX = 50;

export interface TokenRequest {
  readonly name: string;
  readonly rights: Rights;
  readonly lifetimeMs?: number | undefined;
}

/** Creates a token. The rights of its maker limit it. Unless that is an administrator, its name has the maker's in it. */
export function createToken(request: TokenRequest, caller: Caller, modules: LoginModules): Promise<Minted> {
  const { store, clock, random, mutex } = modules;
  const { rights, lifetimeMs = TOKEN_MS } = request;
  return mutex.run(async () => {
    const view = store.view();
    const port = requirePort(view);
    checkName('token', request.name);
    if (!rights.isAdministrator && rights.grants.length === 0)
      throw invalid('a token needs a role: give --role ROLE --project NAME');
    const user = caller.rights.isAdministrator ? undefined : ownerOf(view, caller, rights);
    checkRights(view, rights);
    const name = callerNameOf(request.name, user);
    const nowMs = clock.wallMs();
    const namesakes = (row: Credential): boolean => row.kind === 'token' && row.name === name;
    if (credentialsWhere(view, namesakes).some(({ expiresAtMs }) => expiresAtMs > nowMs))
      throw new ShoalError(
        'CONFLICT',
        `token ${request.name} already exists: remove it, or choose another name`,
      );
    const expiresAtMs = endOf(nowMs, lifetimeMs, TOKEN_DAYS_MAX);
    const fields = {
      name,
      rights,
      ...madeBy(view, caller),
      expiresAtMs,
      ...(user !== undefined && { user }),
    };
    const minted = mint({ kind: 'token', ...fields }, port, random);
    await store.update({
      changes: [...revocationsOf(view, namesakes), ...additionOf(view, minted.credential)],
    });
    return minted;
  });
}

/** Revokes a credential by its id, or a token by its name, and returns it. Those of other users are NOT_FOUND. */
export function revoke(ref: string, caller: Caller, { store, mutex }: LoginModules): Promise<Credential> {
  return mutex.run(async () => {
    const view = store.view();
    const isOwn = ownerCheck(view, caller);
    const withName = (name: string): Credential | undefined =>
      credentialsWhere(view, (row) => row.kind === 'token' && row.name === name && isOwn(row))[0];
    const found =
      view.credentials.get(ref) ??
      withName(ref) ??
      withName(callerNameOf(ref)) ??
      withName(callerNameOf(ref, userOf(view, caller)));
    // The text is not repeated: it may be the token itself.
    if (found === undefined || !isOwn(found))
      throw new ShoalError('NOT_FOUND', 'no such token or credential: "shoal credential ls" lists them');
    await store.update({ changes: revocationsOf(view, ({ id }) => id === found.id) });
    return found;
  });
}

function callerNameOf(token: string, user?: string): string {
  return user === undefined ? `token:${token}` : `token:${user}/${token}`;
}

function ownerOf(view: StoreView, caller: Caller, rights: Rights): string {
  const user = userOf(view, caller);
  if (user === undefined)
    throw new ShoalError(
      'FORBIDDEN',
      `${caller.name} cannot create tokens, because it is not the login of a user of this cluster: ask an administrator to run "shoal token create"`,
    );
  if (!includesRights(caller.rights, rights))
    throw new ShoalError(
      'FORBIDDEN',
      `a token cannot have a role that ${user} lacks: an administrator grants it with "shoal user grant ${user} --role ROLE --project NAME"`,
    );
  if (
    credentialsWhere(view, (row) => row.kind === 'token' && row.user === user).length >= PERSONAL_TOKENS_MAX
  )
    throw invalid(
      `${user} has ${PERSONAL_TOKENS_MAX} tokens, which is the limit: remove one with "shoal token rm"`,
    );
  return user;
}
