import type { Network, Service } from '#proto/types/objects.ts';
import { networkIdsOf, type PortConfig, type ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../store/view.ts';

/* Compares the endpoint of a service with its spec. The allocator keeps the old endpoint until it can give all that the spec needs. */

export interface EndpointWait {
  /** Such as "port 80". */
  readonly what: string;
  /** The cause if the wait lasts, and what to do. */
  readonly why: string;
}

/** Returns the published port or virtual IP that a service waits for. */
export function endpointWaitOf(view: StoreView, service: Service): EndpointWait | undefined {
  const { spec, endpoint, pendingDelete } = service;
  if (pendingDelete) return undefined;
  const ports = (spec.endpoint?.ports ?? []).filter(
    (port) => !endpoint?.ports.some((given) => fulfils(given, port)),
  );
  return takenPortOf(view, service, ports) ?? missingVipOf(view, service) ?? missingPortOf(ports);
}

function fulfils(given: PortConfig, wanted: PortConfig): boolean {
  return (
    given.protocol === wanted.protocol &&
    given.targetPort === wanted.targetPort &&
    given.publishMode === wanted.publishMode &&
    (!wanted.publishedPort || given.publishedPort === wanted.publishedPort)
  );
}

function takenPortOf(
  view: StoreView,
  { id }: Service,
  ports: readonly PortConfig[],
): EndpointWait | undefined {
  if (ports.length === 0) return undefined;
  for (const other of view.services.all()) {
    const taken = other.endpoint?.ports.find((held) => ports.some((port) => portsConflict(port, held)));
    if (taken !== undefined && other.id !== id)
      return {
        what: `port ${taken.publishedPort}`,
        why: `service ${other.spec.name} publishes it: choose another port`,
      };
  }
  return undefined;
}

function missingVipOf(view: StoreView, { spec, endpoint }: Service): EndpointWait | undefined {
  const network = balancedNetworksOf(view, spec).find(
    ({ id }) => !endpoint?.vips.some(({ networkId }) => networkId === id),
  );
  if (network === undefined) return undefined;
  const advice = network.spec.ingress
    ? 'stop publishing the ports of another service, or publish in host mode'
    : 'scale its services down, or use a network with a larger --subnet';
  return { what: 'a virtual IP', why: `network ${network.spec.name} has no free address: ${advice}` };
}

function missingPortOf(ports: readonly PortConfig[]): EndpointWait | undefined {
  const port = ports.find(({ publishedPort }) => !publishedPort) ?? ports[0];
  if (port === undefined) return undefined;
  return port.publishedPort
    ? { what: `port ${port.publishedPort}`, why: 'it is not free: choose another port' }
    : {
        what: `a published port for port ${port.targetPort}`,
        why: 'all automatic ports are in use: name one',
      };
}

/** Returns the overlay networks on which a service needs a virtual IP: the ingress network, then its own in the order of the spec. */
export function balancedNetworksOf({ networks }: StoreView, { endpoint, task }: ServiceSpec): Network[] {
  if (endpoint?.mode === 'dnsrr') return [];
  const isPublished = endpoint?.ports?.some(({ publishMode }) => publishMode === 'ingress');
  const ingress = isPublished ? [...networks.all()].find(({ spec }) => spec.ingress) : undefined;
  const ids = new Set([...(ingress ? [ingress.id] : []), ...networkIdsOf(task)]);
  return [...ids].flatMap((id) => networks.get(id) ?? []).filter(isOverlay);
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
