import type { IdentityView } from '#proto/api/access.ts';
import type { ApiError } from '#proto/api/client.ts';
import { type Action, mayTake } from '#proto/http/access.ts';
import { asApiError, refusedLogins } from './api.ts';
import { Cell } from './cell.ts';
import { type Arrival, readSession } from './session.ts';

/** Without `user`, `error` tells why the manager cannot check logins; else `arrival` has what the login page needs. */
interface Login {
  readonly user?: IdentityView | undefined;
  readonly arrival?: Arrival;
  readonly error?: ApiError;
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
    login.set({ user: arrival.Identity, arrival });
  } catch (failure) {
    if (login.value?.user === undefined) login.set({ error: asApiError(failure) });
    retry = setTimeout(() => void loadUser(read), RETRY_MS);
  }
}

/** Whether the user may take an action in a project; without `project`, in at least one. The API checks it, too. */
export function may(action: Action, project?: string): boolean {
  const user = login.value?.user;
  if (user === undefined) return false;
  const grants = user.Grants.map(({ Project, Role }) => ({ project: Project, role: Role }));
  const rights = { isAdministrator: user.Administrator, grants };
  return mayTake({ name: user.Name, credential: user.Credential, address: '', rights }, action, project);
}
