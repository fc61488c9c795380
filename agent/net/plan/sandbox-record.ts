import { addressNumber } from '#proto/base/ip.ts';
import type { NetworkInfo, NetworkState } from '#proto/types/assignments.ts';
import { MESH_BUCKETS } from '#proto/types/mesh.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { InterfaceSysctl, PortBinding, Sandbox } from '../../core/networks/node-network.ts';

/** A container's connection to one network, with all assigned values. */
export interface AttachmentRecord {
  readonly networkId: string;
  /** Tells the container's interfaces apart, in the names of their outer ends. */
  readonly number: number;
  /** Name of the interface in the container, unless it is `eth<number>`. */
  readonly device?: string;
  /** CIDR. */
  readonly address: string;
  /** The network has no IPv4. `address` is then only the source of queries to the node's resolver, and is not shown. */
  readonly withoutIpv4?: true;
  /** Empty if the network has none; likewise for IPv6. */
  readonly gateway: string;
  readonly gatewayPriority?: number;
  readonly sysctls?: readonly InterfaceSysctl[];
  readonly mac: string;
  readonly aliases: readonly string[];
  readonly ipv6?: { readonly address: string; readonly gateway: string };
  /** Additional addresses, CIDR. */
  readonly linkLocal?: readonly string[];
  readonly links?: Readonly<Record<string, string>>;
  /** The overlay network as the managers described it when the container was connected; absent for a local network. */
  readonly overlay?: NetworkInfo;
}

export interface Listener {
  /** IPv4. */
  readonly address: string;
  readonly port: number;
  readonly isUdp?: true;
}

/** The wanted state of a container's sandbox: the request and the assigned values. */
export interface SandboxRecord {
  readonly containerId: string;
  readonly names: readonly string[];
  /**
   * In the order of attachment/order.ts. The first network with a gateway that is not internal has the default route. For an
   * overlay network, that route uses `gw0`.
   */
  readonly attachments: readonly AttachmentRecord[];
  /** The published ports with their assigned host ports. */
  readonly ports: readonly PortBinding[];
  /** Whether the container's service publishes ports through the mesh. */
  readonly mesh: boolean;
  /** The service whose HTTP routes reach the container. It stays when the service loses its routes. */
  readonly routedService?: string;
  /** The routed or published ports on which the program listens only at one of the container's addresses. */
  readonly narrowListeners?: readonly Listener[];
  /** Number of the container's block of mesh addresses, 1 to MESH_SLOTS_MAX. */
  readonly slot?: number;
  readonly dns?: readonly string[];
  readonly setsNdots?: boolean;
  readonly fixedNetwork?: true;
  readonly reach?: Reach;
}

/** Returns the name of the interface in the container. */
export function deviceOf({ device, number }: Pick<AttachmentRecord, 'device' | 'number'>): string {
  return device ?? `eth${number}`;
}

/** Whether the container has a `gw0`: it is on an overlay network, or publishes ports through the mesh. */
export function hasGateway({ mesh, attachments }: SandboxRecord): boolean {
  return mesh || attachments.some((on) => on.overlay !== undefined);
}

/** Whether the container has mesh addresses only for HTTP routes. All its other traffic uses its local networks. */
export function isForRoutesOnly(sandbox: SandboxRecord): boolean {
  return sandbox.routedService !== undefined && !hasGateway(sandbox);
}

const SLOT_BITS = 8;

/** Rebuilds a record from a `Sandbox`. It has no names, aliases or networks without IPv4: a `Sandbox` lacks their values. */
export function sandboxRecordOf(sandbox: Sandbox, cluster: NetworkState | undefined): SandboxRecord {
  const networks = new Map<string, NetworkInfo>(cluster?.networks ?? []);
  const { containerId, ports, meshAddr, routedService } = sandbox;
  const attachments = sandbox.attachments.flatMap((on, number) => {
    if (on.address === '') return [];
    const overlay = networks.get(on.networkId);
    return { ...on, number, aliases: [], ...(overlay === undefined ? {} : { overlay }) };
  });
  const mesh =
    meshAddr !== undefined && !sandbox.isForRoutesOnly && attachments.every((on) => on.overlay === undefined);
  const slot = meshAddr === undefined ? undefined : slotOf(meshAddr);
  return {
    containerId,
    names: [],
    attachments,
    ports,
    mesh,
    ...(routedService && { routedService }),
    ...(slot === undefined ? {} : { slot }),
  };
}

/** Returns the slot to which a mesh address belongs. */
function slotOf(meshAddr: string): number {
  return Math.floor(addressNumber(meshAddr) / MESH_BUCKETS) % 2 ** SLOT_BITS;
}
