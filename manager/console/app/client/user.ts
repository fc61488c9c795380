import { type Action, mayTake } from '#proto/http/access.ts';
import type { IdentityView } from '../../../access/login/views.ts';
import { type ApiError, asApiError, refusedLogins, request } from './api.ts';
import { Cell } from './cell.ts';

/** `user` is absent without a login, and `error` then tells whether the manager could check it. */
interface Login {
  readonly user?: IdentityView;
  readonly error?: ApiError;
}

const RETRY_MS = 2_000;

/** Undefined until the manager has answered. */
export const login = new Cell<Login | undefined>(undefined);
let retry: ReturnType<typeof setTimeout> | undefined;

refusedLogins.subscribe(() => void loadUser());

/** Asks who is logged in, and repeats that until the manager can tell. */
export async function loadUser(): Promise<void> {
  try {
    login.set({ user: await request<IdentityView>('GET', '/shoal/access/whoami') });
  } catch (failure) {
    const error = asApiError(failure);
    if (error.status === 401) return login.set({});
    if (login.value?.user === undefined) login.set({ error });
    clearTimeout(retry);
    retry = setTimeout(loadUser, RETRY_MS);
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
