import type { IdentityView } from '#proto/api/access.ts';
import type { ApiError } from '#proto/api/client.ts';
import { type Action, mayTake } from '#proto/http/access.ts';
import { rolesText } from '#proto/text/access.ts';
import { asApiError, refusedLogins } from './api.ts';
import { Cell } from './cell.ts';
import { type Arrival, readSession } from './session.ts';

/** Without `user`, `error` tells why the manager cannot check logins; else `arrival` has what the login page needs. */
interface Login {
  readonly user?: IdentityView | undefined;
  readonly arrival?: Arrival;
  readonly error?: ApiError;
  /** The user has had other roles since the page was loaded. */
  readonly hasNewRoles?: boolean;
}

const RETRY_MS = 2_000;

/** Undefined until the manager has answered. */
export const login = new Cell<Login | undefined>(undefined);
let retry: ReturnType<typeof setTimeout> | undefined;

refusedLogins.subscribe(() => void loadUser());

/** Asks which user is logged in, and repeats that until the manager can tell. */
export async function loadUser(read: () => Promise<Arrival> = readSession): Promise<void> {
  clearTimeout(retry);
  try {
    const arrival = await read();
    login.set(loginAfter(login.value ?? {}, arrival));
  } catch (failure) {
    if (login.value?.user === undefined) login.set({ error: asApiError(failure) });
    retry = setTimeout(() => void loadUser(read), RETRY_MS);
  }
}

function loginAfter({ user: old, arrival: earlier, hasNewRoles = false }: Login, arrival: Arrival): Login {
  const user = arrival.Identity;
  if (user !== undefined) {
    const isChanged =
      old?.Credential === user.Credential && (hasNewRoles || rolesText(old) !== rolesText(user));
    return { user, arrival, hasNewRoles: isChanged };
  }
  // Several requests are refused at once, and each asks again.
  const Failure = old === undefined ? earlier?.Failure : reasonOfEnd(old);
  return { arrival: Failure && !arrival.Invitation ? { Failure, ...arrival } : arrival };
}

function reasonOfEnd({ ExpiresAt = '' }: IdentityView): string {
  return Date.parse(ExpiresAt) <= Date.now()
    ? 'Your login has expired.'
    : 'Your login has ended: it was revoked, your password was changed, or your user was removed.';
}

/** Whether the user may take an action in a project; without `project`, in at least one. The API checks it, too. */
export function may(action: Action, project?: string): boolean {
  const user = login.value?.user;
  if (user === undefined) return false;
  const grants = user.Grants.map(({ Project, Role }) => ({ project: Project, role: Role }));
  const rights = { isAdministrator: user.Administrator, grants };
  return mayTake({ name: user.Name, credential: user.Credential, address: '', rights }, action, project);
}
