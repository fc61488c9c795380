import type { NetworkId, ServiceId } from '#proto/types/ids.ts';
import type { Endpoint, Service, VirtualIp } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { Controller, Scope, Usage } from '../orchestrator/controller.ts';
import { balancedNetworksOf, withoutAwaitedPorts } from '../orchestrator/endpoints.ts';
import { servicesOfStack, stackOf } from '../orchestrator/stacks.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import { AddressBook } from './address-book.ts';
import { noFreeAddress, whyUnallocated } from './networks.ts';
import { choosePorts, readPorts } from './ports.ts';

/**
 * Allocates the endpoint of each service: a virtual IP on each of its overlay networks, a virtual IP on the ingress network
 * if it has ingress ports, and numbers for published ports that specify none. Existing allocations are kept.
 */
export const serviceAllocator: Controller = {
  name: 'services',
  plan(view, { scope, usage }) {
    const endpoints = new Endpoints(view, usage);
    const changes: Change[] = [];
    for (const service of servicesToCheck(view, scope)) {
      const endpoint = endpoints.choose(service);
      if (endpoint === undefined || typeof endpoint === 'string') continue;
      if (sameValue(endpoint, service.endpoint)) continue;
      changes.push({ kind: 'allocateService', serviceId: service.id, endpoint });
    }
    return { changes };
  },
};

/**
 * Services without an endpoint are checked in every pass: an address or a port may have become free. The ports of a removed
 * service pass to another of its stack in the same transaction, so that they are never closed.
 */
function servicesToCheck(view: StoreView, scope: Scope): Iterable<Service> {
  const { services } = view;
  const ids = new Set([...services.withoutEndpoint()].map(({ id }) => id)).union(scope.services);
  const due = [...ids].sort().flatMap((id) => services.get(id) ?? []);
  const removed = due.filter(({ pendingDelete, endpoint }) => pendingDelete && endpoint?.ports.length);
  const stacks = new Set(removed.flatMap((service) => stackOf(service) ?? []));
  return new Set([...removed, ...due, ...[...stacks].flatMap((stack) => servicesOfStack(view, stack))]);
}

/** Why a service has no endpoint yet; undefined if it has one. */
export function whyNoEndpoint(view: StoreView, service: Service, usage: Usage): string | undefined {
  if (service.endpoint !== undefined) return undefined;
  const endpoint = new Endpoints(view, usage).choose(service);
  return typeof endpoint === 'string' ? endpoint : undefined;
}

/** Chooses the endpoints of several services in one plan, without giving out a port or address twice. */
class Endpoints {
  readonly #view: StoreView;
  readonly #addresses: AddressBook;
  readonly #released = new Set<ServiceId>();
  #ports: ReturnType<typeof readPorts> | undefined;

  constructor(view: StoreView, usage: Usage) {
    this.#view = view;
    this.#addresses = new AddressBook(view, usage);
  }

  /**
   * Returns the endpoint for a service, or the reason why none can be allocated. Returns undefined for a service that is
   * being removed and has no endpoint.
   */
  choose(service: Service): Endpoint | string | undefined {
    // A service that is being removed gives up its ports at once, but keeps its addresses until its last task is gone.
    if (service.pendingDelete) {
      if (service.endpoint?.ports.length) this.#released.add(service.id);
      return service.endpoint && { ...service.endpoint, ports: [] };
    }
    const ports = this.#choosePorts(service);
    if (typeof ports === 'string') return ports;
    const mode = service.spec.endpoint?.mode ?? 'vip';
    const vips = this.#chooseVips(service);
    if (typeof vips === 'string') return vips;
    this.#ports?.record(service, ports);
    return { mode, ports, vips };
  }

  /** Reads the ports of all services only if this service publishes ports. */
  #choosePorts(service: Service): readonly PortConfig[] | string {
    if (!service.spec.endpoint?.ports?.length) return [];
    this.#ports ??= readPorts(this.#view, this.#released);
    return choosePorts(this.#ports, withoutAwaitedPorts(this.#view, service));
  }

  #chooseVips(service: Service): VirtualIp[] | string {
    const vips: VirtualIp[] = [];
    const given: VirtualIp[] = [];
    for (const { id: networkId } of balancedNetworksOf(this.#view, service.spec)) {
      const kept = this.#keptVip(service, networkId);
      const vip = kept ?? this.#takeVip(networkId);
      if (typeof vip === 'string') {
        for (const { networkId: from, addr } of given) this.#addresses.pool(from)?.giveBack(addr);
        return vip;
      }
      vips.push(vip);
      if (vip !== kept) given.push(vip);
    }
    return vips;
  }

  #keptVip({ endpoint }: Service, networkId: NetworkId): VirtualIp | undefined {
    const vip = endpoint?.vips.find((each) => each.networkId === networkId);
    return vip && this.#addresses.pool(networkId)?.includes(vip.addr) ? vip : undefined;
  }

  #takeVip(networkId: NetworkId): VirtualIp | string {
    const network = this.#view.networks.get(networkId);
    const why = network && whyUnallocated(this.#view, network);
    if (network === undefined || why !== undefined) return why ?? `network ${networkId} not found`;
    const addr = this.#addresses.pool(networkId)?.take();
    return addr === undefined ? noFreeAddress(network) : { networkId, addr };
  }
}
