import { areOfOneProject } from '#proto/types/access/owners.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { type Mount, networkIdsOf, type PortConfig, type ServiceSpec } from '#proto/types/specs.ts';
import { allJoinersOf } from '../../orchestrator/dependencies/partners.ts';
import { isSamePort, keepsPortsFor, portsConflict } from '../../orchestrator/endpoints.ts';
import { type RouteBook, routesOfOthers } from '../../orchestrator/routes/book.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { Change } from '../../store/changes.ts';
import { whyUnreadable } from '../../store/releases.ts';
import type { StoreView } from '../../store/view.ts';
import { interferenceWith } from './interference.ts';
import type { TransitionInput } from './transition.ts';

/* Checks a spec against the cluster just before it is written: what was true at the submission may have changed. */

/** What the specs of a deployment are checked against. */
export interface Surroundings {
  /** The names of the services that give up their ports and routes if necessary. */
  readonly own: ReadonlySet<string>;
  /** The routes of all other services. */
  readonly routes: RouteBook;
}

export function surroundingsOf(view: StoreView, names: readonly string[]): Surroundings {
  const own = new Set(names);
  return { own, routes: routesOfOthers(view, own) };
}

/** Returns why a spec cannot be written; undefined if it can. */
export function whyUnwritable(
  { view, nowMs }: TransitionInput,
  spec: ServiceSpec,
  { own, routes }: Surroundings,
): string | undefined {
  const refusal =
    whyNameIsTaken(view, spec) ??
    missingObjectOf(view, spec) ??
    takenPortOf(view, spec, own) ??
    routes.conflictOf(spec);
  // The store would refuse the whole pass, again and again.
  const id = view.services.byName(spec.name)?.id ?? ('' as ServiceId);
  const changes: Change[] = [{ kind: 'putService', service: { id, spec } }];
  return refusal ?? whyUnreadable({ changes, atMs: nowMs }, view)?.message;
}

function whyNameIsTaken({ services }: StoreView, spec: ServiceSpec): string | undefined {
  const service = services.byName(spec.name);
  if (service === undefined) return undefined;
  if (stackOf(service) !== stackOf({ spec })) return 'a service outside the stack has this name';
  return service.spec.mode.kind === spec.mode.kind
    ? undefined
    : `it exists with the mode ${service.spec.mode.kind}`;
}

/** Names a network, secret or config of a spec that has been removed. */
export function missingObjectOf(view: StoreView, { task }: ServiceSpec): string | undefined {
  const network = networkIdsOf(task).find(
    (id) => view.networks.get(id)?.pendingDelete ?? !view.networks.get(id),
  );
  if (network !== undefined)
    return `its network ${view.networks.get(network)?.spec.name ?? network} was removed`;
  for (const kind of ['secret', 'config'] as const) {
    const missing = task.container[`${kind}s`]?.find(({ id }) => view[`${kind}s`].get(id) === undefined);
    if (missing !== undefined) return `its ${kind} ${missing.name} was removed`;
  }
  return undefined;
}

function takenPortOf(view: StoreView, spec: ServiceSpec, own: ReadonlySet<string>): string | undefined {
  for (const port of portsOf(spec)) {
    const excludes = (other: PortConfig): boolean => portsConflict(port, other);
    const holder = [...view.services.all()]
      .filter((service) => !service.pendingDelete && !own.has(service.spec.name))
      .find((service) => portsOf(service.spec).some(excludes) || service.endpoint?.ports.some(excludes));
    if (holder === undefined) continue;
    const name = areOfOneProject(view, spec, holder.spec) ? `service ${holder.spec.name}` : 'another project';
    return `${name} has taken its port ${port.publishedPort}`;
  }
  return undefined;
}

function portsOf({ endpoint }: ServiceSpec): readonly PortConfig[] {
  return endpoint?.ports ?? [];
}

/** Whether one of the specs publishes a port. */
export function isPublishedBy(specs: readonly ServiceSpec[], port: PortConfig): boolean {
  return specs.some((spec) => portsOf(spec).some((other) => isSamePort(port, other)));
}

/**
 * Whether a service that is going to be removed must be removed before another one gets `spec`: the other one takes over its
 * port or its volume, as after a service was renamed. Two databases must not run on the same data. Nor should a service
 * that shares the other one's namespaces start once more in those of its new task.
 */
export function mustMakeWay(view: StoreView, leaving: Service, spec: ServiceSpec): boolean {
  const present = view.services.byName(spec.name)?.spec;
  const takes = keepsPortsFor(leaving, spec) ? takesVolume : takesFrom;
  return replacesHostOf(view, leaving, spec) || takes(leaving, spec, present);
}

/**
 * Like `mustMakeWay`, for the spec that a rollback restores. A service that has rolled itself back has that spec already, but
 * not the port or volume that the deployment has given to the other one.
 */
export function hindersRollback(
  { view, deployment }: TransitionInput,
  service: Service,
  before: ServiceSpec,
): boolean {
  const written = deployment.spec.services.find(({ name }) => name === before.name);
  const entry = deployment.status.changed.find(({ name }) => name === before.name);
  const isAhead =
    deployment.status.stage !== 'going-back' &&
    entry &&
    interferenceWith(view, deployment, entry) === 'rolled-back';
  if (isAhead) return takesFrom(service, before, written);
  return (
    replacesHostOf(view, service, before) ||
    takesFrom(service, before, view.services.byName(before.name)?.spec)
  );
}

/** Whether `spec` adds to `present` a port or a writable volume that another service has. */
function takesFrom(leaving: Service, spec: ServiceSpec, present: ServiceSpec | undefined): boolean {
  const isNewPort = (port: PortConfig): boolean =>
    isPublishedBy([spec], port) && !isPublishedBy(present ? [present] : [], port);
  return portsOf(leaving.spec).some(isNewPort) || takesVolume(leaving, spec, present);
}

function takesVolume(leaving: Service, spec: ServiceSpec, present: ServiceSpec | undefined): boolean {
  const added = volumesOf(spec).filter(
    ({ source }) => !volumesOf(present).some((had) => had.source === source),
  );
  return volumesOf(leaving.spec).some(({ source, readOnly }) =>
    added.some((mount) => mount.source === source && !mount.readOnly && !readOnly),
  );
}

/** Whether a spec replaces the tasks in whose namespaces a service runs, also through others. */
export function replacesHostOf(view: StoreView, joiner: Service, spec: ServiceSpec): boolean {
  const host = view.services.byName(spec.name);
  return (
    host !== undefined &&
    allJoinersOf(view, host).some(({ id }) => id === joiner.id) &&
    changesTasks(host, spec)
  );
}

function volumesOf(spec: ServiceSpec | undefined): Mount[] {
  return (
    spec?.task.container.mounts?.filter(({ type, source }) => type === 'volume' && Boolean(source)) ?? []
  );
}

/**
 * Returns the changes that take from the endpoints of services the ports that other services get in the same transaction.
 * The allocator alone cannot let two services exchange their ports, because each waits for the other's endpoint.
 */
export function portReleases(services: readonly Service[], written: readonly ServiceSpec[]): Change[] {
  return services.flatMap(({ id, spec, endpoint }): Change[] => {
    const others = written.filter(({ name }) => name !== spec.name);
    const ports = endpoint?.ports.filter(
      (port) => port.publishMode === 'host' || !isPublishedBy(others, port),
    );
    if (endpoint === undefined || ports === undefined || ports.length === endpoint.ports.length) return [];
    return [{ kind: 'allocateService', serviceId: id, endpoint: { ...endpoint, ports } }];
  });
}
