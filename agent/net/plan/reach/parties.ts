import { addressNumber, formatAddress, isIpv4 } from '#proto/base/ip.ts';
import type { ServiceInfo } from '#proto/types/assignments.ts';
import { MESH_BUCKETS } from '#proto/types/mesh.ts';
import type { RuleDirection } from '#proto/types/network-rules.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { PlanContext, RouterContext } from '../context.ts';
import { bothFamilies } from '../ipv6.ts';
import type { PlanInput } from '../plan.ts';
import { meshAddressOf } from '../sandbox.ts';
import type { SandboxRecord } from '../sandbox-record.ts';
import { addressesOn, virtualAddress } from '../services.ts';
import { sourcesOn } from './elements.ts';
import type { RefusedPacket } from './refusals.ts';
import { addressesOf } from './rules.ts';

/** A task or a service. `containerId` is present for the containers of this node. */
type Owner = Pick<Reach, 'service' | 'rules'> & { readonly containerId?: string };

/** A packet as the label of `owner` would have to name it. */
export interface Attribution {
  readonly owner: Owner;
  readonly peer: { readonly address: string; readonly service?: string | undefined };
  readonly port: number;
}

/** Finds the services behind the addresses of one namespace: a router's, or without `router` the node's. */
export class Parties {
  readonly #input: PlanInput;
  readonly #router: RouterContext | undefined;
  readonly #owners = new Map<string, Owner>();
  /** The containers of this node by the first of their mesh addresses. */
  readonly #blocks = new Map<string, Owner>();

  constructor(input: PlanInput, { mesh }: PlanContext, router?: RouterContext) {
    this.#input = input;
    this.#router = router;
    if (router) this.#addRemote(router);
    for (const sandbox of input.sandboxes.values()) {
      const own = sandbox.attachments.filter((on) => (router ? on.networkId === router.id : !on.overlay));
      this.#add(
        own.flatMap(sourcesOn).map(({ address }) => address),
        ownerOfSandbox(sandbox),
      );
      const first = router ? undefined : meshAddressOf(mesh, sandbox);
      if (first !== undefined) this.#blocks.set(first, ownerOfSandbox(sandbox));
    }
  }

  /** Returns undefined if the packet belongs to no service that this node knows. */
  attribute(direction: RuleDirection, packet: RefusedPacket): Attribution | undefined {
    const { source, destination, port } = packet;
    const [client, server] = [this.#at(source), this.#at(destination)];
    if (direction === 'to')
      return client && { owner: client, peer: { address: destination, service: server?.service }, port };
    const found = server ? { owner: server, port } : this.#publishedAt(packet);
    return found && { ...found, peer: { address: source, service: client?.service } };
  }

  #addRemote({ id }: RouterContext): void {
    const { services, endpoints } = this.#input.cluster ?? {};
    for (const service of services?.values() ?? [])
      this.#add([virtualAddress(id, service) ?? []].flat(), ownerOfService(service));
    for (const { serviceId, networks } of endpoints?.values() ?? []) {
      const service = services?.get(serviceId);
      if (service) this.#add(addressesOn(id, networks), ownerOfService(service));
    }
  }

  #add(addresses: readonly string[], owner: Owner): void {
    const all = [...bothFamilies(this.#router, addresses.filter(isIpv4)), ...addresses];
    for (const family of ['ip', 'ip6'] as const)
      for (const address of addressesOf(family, all)) this.#owners.set(address, owner);
  }

  #at(address: string): Owner | undefined {
    if (!isIpv4(address) || this.#owners.has(address)) return this.#owners.get(address);
    const number = addressNumber(address);
    return this.#blocks.get(formatAddress(number - (number % MESH_BUCKETS)));
  }

  /** Returns the owner of a published port or a host port, and the port inside its containers. */
  #publishedAt({ protocol, port }: RefusedPacket): Omit<Attribution, 'peer'> | undefined {
    for (const sandbox of this.#input.sandboxes.values()) {
      const bound = sandbox.ports.find((each) => each.protocol === protocol && each.hostPort === port);
      if (bound && sandbox.reach?.rules) return { owner: ownerOfSandbox(sandbox), port: bound.containerPort };
    }
    for (const service of this.#input.cluster?.services.values() ?? []) {
      const published = service.endpoint.ports.find(
        (each) => each.protocol === protocol && each.publishedPort === port && each.publishMode !== 'host',
      );
      if (published) return { owner: ownerOfService(service), port: published.targetPort };
    }
    return undefined;
  }
}

function ownerOfSandbox({ containerId, reach }: SandboxRecord): Owner {
  return { ...reach, containerId };
}

function ownerOfService({ name, countsAs = name, rules }: ServiceInfo): Owner {
  return { service: countsAs, ...(rules && { rules }) };
}
