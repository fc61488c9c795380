import { areOfOneProject } from '#proto/types/access/owners.ts';
import type { Network, Service } from '#proto/types/objects.ts';
import { networkIdsOf, type PortConfig, type ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../store/view.ts';
import { leavingServices, stackOf } from './stacks.ts';

/* Compares the endpoint of a service with its spec. The allocator keeps the old endpoint until it can give all that the spec needs. */

export interface EndpointWait {
  /** Such as "port 80". */
  readonly what: string;
  /** The cause if the wait lasts, and what to do. */
  readonly why: string;
}

/** Returns the published port or virtual IP that a service waits for. */
export function endpointWaitOf(view: StoreView, service: Service): EndpointWait | undefined {
  if (service.pendingDelete) return undefined;
  const ports = unallocatedPortsOf(withoutAwaitedPorts(view, service));
  return takenPortOf(view, service, ports) ?? missingVipOf(view, service) ?? missingPortOf(ports);
}

/**
 * Whether a service that leaves its stack keeps its published ports until the deployment has succeeded, although `spec` has them,
 * as after a renaming. The two then run at once, as the tasks of a start-first update do.
 */
export function keepsPortsFor(leaving: Service, spec: ServiceSpec): boolean {
  const wanted = spec.endpoint?.ports ?? [];
  const held = leaving.spec.endpoint?.ports ?? [];
  const isTakenOnHost = (a: PortConfig, others: readonly PortConfig[]): boolean =>
    a.publishMode === 'host' && others.some((b) => isSamePort(a, b));
  return (
    spec.update?.order === 'start-first' &&
    !leaving.pendingDelete &&
    !wanted.some((port) => isTakenOnHost(port, held)) &&
    !held.some((port) => isTakenOnHost(port, wanted))
  );
}

/** Returns a service without the ports that it gets only at the end of its deployment. */
export function withoutAwaitedPorts(view: StoreView, service: Service): Service {
  const { spec } = service;
  if (!spec.endpoint?.ports?.length) return service;
  const held = view.deployments
    .unfinishedOf(stackOf(service) ?? '')
    .filter(({ status }) => status.changed.some(({ serviceId }) => serviceId === service.id))
    .flatMap((deployment) => leavingServices(view, deployment))
    .filter((leaving) => leaving.id !== service.id && keepsPortsFor(leaving, spec))
    .flatMap(({ endpoint }) => endpoint?.ports ?? []);
  if (held.length === 0) return service;
  const ports = spec.endpoint.ports.filter((port) => !held.some((other) => isSamePort(port, other)));
  return { ...service, spec: { ...spec, endpoint: { ...spec.endpoint, ports } } };
}

/** Compares keys, because a range can have thousands of ports. Any number suits a port for which the spec names none. */
function unallocatedPortsOf({ spec, endpoint }: Service): PortConfig[] {
  const keyOf = ({ protocol, targetPort, publishMode }: PortConfig, number = 0): string =>
    `${publishMode} ${number}:${targetPort}/${protocol}`;
  const given = new Set(endpoint?.ports.flatMap((port) => [keyOf(port), keyOf(port, port.publishedPort)]));
  return spec.endpoint?.ports?.filter((port) => !given.has(keyOf(port, port.publishedPort))) ?? [];
}

function takenPortOf(
  view: StoreView,
  { id, spec }: Service,
  ports: readonly PortConfig[],
): EndpointWait | undefined {
  if (ports.length === 0) return undefined;
  const byNumber = Map.groupBy(ports, ({ publishedPort }) => publishedPort);
  for (const other of view.services.all()) {
    const taken = other.endpoint?.ports.find((held) =>
      byNumber.get(held.publishedPort)?.some((port) => portsConflict(port, held)),
    );
    if (taken === undefined || other.id === id) continue;
    const holder = areOfOneProject(view, spec, other.spec) ? `service ${other.spec.name}` : 'another project';
    return { what: `port ${taken.publishedPort}`, why: `${holder} publishes it; choose another port` };
  }
  return undefined;
}

function missingVipOf(view: StoreView, { spec, endpoint }: Service): EndpointWait | undefined {
  const network = balancedNetworksOf(view, spec).find(
    ({ id }) => !endpoint?.vips.some(({ networkId }) => networkId === id),
  );
  if (network === undefined) return undefined;
  return {
    what: `a virtual IP in network ${network.spec.name}`,
    why: `it has no free address; ${adviceForFull(network)}`,
  };
}

/** Returns what frees an address. On the ingress network, only virtual IPs have one. */
export function adviceForFull({ spec }: Network): string {
  return spec.ingress
    ? 'stop publishing the ports of another service, or publish in host mode'
    : 'scale its services down, or use a network with a larger --subnet';
}

function missingPortOf(ports: readonly PortConfig[]): EndpointWait | undefined {
  const port = ports.find(({ publishedPort }) => !publishedPort) ?? ports[0];
  if (port === undefined) return undefined;
  return port.publishedPort
    ? { what: `port ${port.publishedPort}`, why: 'it is not free; choose another port' }
    : {
        what: `a published port for port ${port.targetPort}`,
        why: 'all automatic ports are in use; name one',
      };
}

/** Returns the overlay networks on which a service needs a virtual IP: the ingress network, then its own in the order of the spec. */
export function balancedNetworksOf({ networks }: StoreView, spec: ServiceSpec): Network[] {
  const ingress = hasIngressPort(spec)
    ? [...networks.all()].find((network) => network.spec.ingress)
    : undefined;
  const ids = new Set([...(ingress ? [ingress.id] : []), ...networkIdsOf(spec.task)]);
  return [...ids].flatMap((id) => networks.get(id) ?? []).filter((network) => needsVipOn(spec, network));
}

export function needsVipOn(spec: ServiceSpec, network: Network): boolean {
  if (spec.endpoint?.mode === 'dnsrr' || !isOverlay(network)) return false;
  return network.spec.ingress ? hasIngressPort(spec) : networkIdsOf(spec.task).includes(network.id);
}

function hasIngressPort({ endpoint }: ServiceSpec): boolean {
  return endpoint?.ports?.some(({ publishMode }) => publishMode === 'ingress') ?? false;
}

/** Whether a network is an overlay network. With any other driver, each node uses its local network of the same name. */
export function isOverlay({ spec }: Pick<Network, 'spec'>): boolean {
  return (spec.driver ?? 'overlay') === 'overlay';
}

/** Whether two ports are published under the same number. */
export function isSamePort(a: PortConfig, b: PortConfig): boolean {
  return Boolean(a.publishedPort) && a.publishedPort === b.publishedPort && a.protocol === b.protocol;
}

/** Whether two services cannot both publish these ports. They may share a host port, because their tasks get different nodes. */
export function portsConflict(a: PortConfig, b: PortConfig): boolean {
  return isSamePort(a, b) && (a.publishMode === 'ingress' || b.publishMode === 'ingress');
}
