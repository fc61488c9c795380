import type { Network, Node, Service } from '../objects.ts';
import { type Owners, projectOf } from './owners.ts';
import type { Project } from './project.ts';

/*
 * What the leader does for a service that someone other than an administrator has written (`Service.isConfined`). It follows
 * the projects as they are now, so granting or withdrawing an exception needs no new spec.
 */

export interface ProjectFacts extends Owners {
  readonly projects: { get(name: string): Project | undefined; all(): Iterable<Project> };
}

type Confinable = Pick<Service, 'id' | 'spec' | 'isConfined'>;

/** Whether a node is a manager, or is about to become one. A demoted node loses its certificate's role last. */
export function countsAsManager({ spec, role }: Node): boolean {
  return spec.role === 'manager' || role === 'manager';
}

export function mayUseManagers({ projects }: ProjectFacts, project: string): boolean {
  return projects.get(project)?.exceptions.includes('managers') ?? false;
}

/** Returns the project of a service whose tasks must stay off managers; undefined if they may run there. */
export function projectOffManagers(facts: ProjectFacts, service: Confinable | undefined): string | undefined {
  if (!service?.isConfined) return undefined;
  const project = projectOf(facts, 'service', service);
  return mayUseManagers(facts, project) ? undefined : project;
}

/** Whether the tasks of `project` may meet those of another project on a network. */
export function isSharedNetwork(facts: ProjectFacts, project: string, network: Network): boolean {
  const exception = `network=${network.spec.name}`;
  return (
    projectOf(facts, 'network', network) !== project ||
    [...facts.projects.all()].some(({ id, exceptions }) => id !== project && exceptions.includes(exception))
  );
}

/**
 * Whether a service's tasks get their aliases on a network. Clients make the short name of a stack's service, such as `db`, an
 * alias on each network. On a shared one, it would answer the tasks of another project that ask for their own `db`.
 */
export function mayHaveAliases(facts: ProjectFacts, service: Confinable, network: Network): boolean {
  return !service.isConfined || !isSharedNetwork(facts, projectOf(facts, 'service', service), network);
}
