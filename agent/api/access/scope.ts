import { ShoalError } from '#proto/base/errors.ts';
import { lackOfRight, mayTake } from '#proto/http/access.ts';
import type { NameKind, Ownership } from '#proto/http/ownership.ts';
import type { ApiHandler, ApiRequest, Reply } from '#proto/http/types.ts';
import type { Container } from '../../core/containers/container.ts';
import { serviceIdOf } from '../../core/containers/container-events.ts';
import { ContainerSet } from '../../core/containers/container-set.ts';
import type { Engine } from '../../core/open-engine.ts';
import type { NetworkModules } from '../networks.ts';

export interface ScopeModules extends NetworkModules {
  readonly engine: Engine;
  readonly ownership: () => Ownership;
}

/** A request of a caller who is not an administrator, with the handler that answers administrators. */
export interface Scope extends ScopeModules {
  readonly request: ApiRequest;
  readonly handle: ApiHandler;
}

/** Answers a request with what its caller may see and do. */
export type Rule = (scope: Scope) => Promise<Reply> | Reply;

/** Returns the project of each of the named objects that the caller may view. */
export async function visibleProjects(
  { ownership, request }: Scope,
  kind: NameKind,
  names: Iterable<string>,
): Promise<ReadonlyMap<string, string>> {
  const asked = [...new Set(names)];
  const projects = asked.length === 0 ? [] : await ownership().projectsOf(request.caller, kind, asked);
  return new Map(asked.flatMap((name, at) => (projects[at] ? [[name, projects[at]]] : [])));
}

export interface VisibleContainers {
  /** Names and prefixes of ids are looked up among these alone, so no error tells of another container. */
  readonly containers: ContainerSet;
  readonly projectOf: (container: Container) => string;
}

/** Returns the containers of the tasks in those projects that the caller may view. */
export async function visibleContainers(scope: Scope): Promise<VisibleContainers> {
  const all = scope.engine.containers.all();
  const serviceIds = all.flatMap((container) => serviceIdOf(container) ?? []);
  const projects = await visibleProjects(scope, 'service id', serviceIds);
  const projectOf = (container: Container): string => projects.get(serviceIdOf(container) ?? '') ?? '';
  const containers = new ContainerSet();
  for (const container of all) if (projectOf(container) !== '') containers.add(container);
  return { containers, projectOf };
}

/** Throws FORBIDDEN unless the caller may take the route's action in this project. */
export function requireAction({ request: { caller, action, method, target } }: Scope, project: string): void {
  if (mayTake(caller, action, project)) return;
  throw lackOfRight(caller, action, `${method} ${target.split('?', 1)[0]}`, project);
}

/** Returns the refusal of something that no role permits. */
export function onlyAdministrators(what: string): ShoalError {
  return new ShoalError('FORBIDDEN', `${what} needs the role administrator: ask an administrator to do it`);
}

/** Returns the administrator's reply to the request, with its JSON changed. */
export async function changedReply<Body>(
  { handle, request }: Pick<Scope, 'handle' | 'request'>,
  change: (body: Body) => Body | Promise<Body>,
): Promise<Reply> {
  const reply = await handle(request);
  if (reply.kind !== 'json')
    throw new ShoalError('INTERNAL', `${request.target} has no JSON reply to filter`);
  return { ...reply, body: await change(reply.body as Body) };
}
