import { sameValue } from '../same-value.ts';
import { settingsOf } from '../settings/read.ts';
import type { LabelMap } from '../specs.ts';
import type { Rights } from './rights.ts';

/** Where programs look for the socket, in the task's container. In most images, /var/run is a link to /run. */
export const SOCKET_LINKS: readonly string[] = ['/var/run/docker.sock', '/run/docker.sock'];

/** Actions that no role gives a task: it has no account, and a build needs connections that are not relayed. */
export const REFUSED_TO_TASKS: readonly string[] = ['login', 'account', 'build'];

/** Whether two sets of a service's labels give its tasks the same socket, or both none. */
export function haveSameSockets(a: LabelMap | undefined, b: LabelMap | undefined): boolean {
  return a === b || sameValue(socketRightsOf({ labels: a }, ''), socketRightsOf({ labels: b }, ''));
}

/** Returns the rights that the labels of a service in `ownProject` give its tasks; undefined if they get no socket. */
export function socketRightsOf(
  spec: { readonly labels?: LabelMap | undefined },
  ownProject: string,
): Rights | undefined {
  const { apiRole: role, apiProjects = [ownProject], isApiReadOnly } = settingsOf(spec);
  if (role === undefined) return undefined;
  const grants = apiProjects.map((project) => ({ project, role }));
  return { isAdministrator: false, grants, ...(isApiReadOnly && { isReadOnly: true }) };
}
