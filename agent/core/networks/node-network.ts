import type { NodeRefusals } from '#proto/api/network.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { NodeWireguard } from '#proto/types/wireguard.ts';
import type { InboundConnections } from '../linux/net/procnet.ts';

/** An IPv4 or IPv6 subnet of a local network. */
export interface AddressPool {
  /** CIDR. */
  readonly subnet: string;
  /** Absent if containers get no default route. */
  readonly gateway?: string;
  /** The part of the subnet from which addresses are assigned; by default the whole subnet. */
  readonly ipRange?: string;
  /** Addresses that are never assigned. */
  readonly reserved?: readonly string[];
}

/**
 * Docker's alternatives to `nat`, in which other machines reach containers only at published ports of the node.
 * `nat-unprotected`: also at every port of their own addresses. `routed`: only at their own addresses, at the published
 * container ports, and nothing is translated. `isolated`: not even the node has an address on the network.
 */
export type GatewayMode = 'nat-unprotected' | 'routed' | 'isolated';

/** A network that exists on this node only. The fields of `AddressPool` describe its IPv4 subnet, if it has one. */
export interface LocalNetwork extends Partial<AddressPool> {
  readonly id: string;
  readonly name: string;
  readonly driver: 'bridge' | 'macvlan' | 'host' | 'null';
  readonly ipv6?: AddressPool;
  /** Further subnets of a macvlan network, of both families. */
  readonly morePools?: readonly AddressPool[];
  /**
   * The node's device under the containers' macvlan devices, and the macvlan mode. If `eth0.10` does not exist, it is
   * created as VLAN 10 of `eth0`.
   */
  readonly macvlan?: { readonly parent: string; readonly mode: string };
  readonly internal: boolean;
  /** Containers of the network cannot reach each other. */
  readonly apart?: true;
  /** Containers keep their own source addresses when they connect to the outside. */
  readonly routed?: true;
  readonly gatewayMode?: GatewayMode;
  readonly gatewayMode6?: GatewayMode;
  /** The bridge gets no IPv4 address: the gateway, if there is one, is another machine. */
  readonly unaddressed?: true;
  /** Source addresses of connections to the outside, at most one per family; by default that of the outgoing device. */
  readonly sourceAddresses?: readonly string[];
  /** Start of the names of the containers' interfaces; by default `eth`. */
  readonly devicePrefix?: string;
  /** Host address for published ports that specify none; by default every address. */
  readonly hostIp?: string;
  readonly mtu?: number;
  /** Name of the bridge device; by default derived from the network id. */
  readonly bridgeName?: string;
}

/** A request to connect a container to one network. */
export interface AttachmentRequest {
  /** Id of a local network, or of an overlay network of the cluster. */
  readonly networkId: string;
  /** Address without prefix length. If absent, a local network assigns a free one. */
  readonly address?: string;
  readonly address6?: string;
  /** Additional addresses of the interface, without prefix length. Only a local network applies them. */
  readonly linkLocal?: readonly string[];
  readonly mac?: string;
  /** Additional names of the container on this network (Docker: aliases). */
  readonly aliases: readonly string[];
  /** Maps aliases that only this container can resolve to the names of other containers on the network (`--link`). */
  readonly links?: Readonly<Record<string, string>>;
  /** The network with the highest priority gets the default route; by default 0. */
  readonly gatewayPriority?: number;
  /** Name of the interface in the container; by default the first free one. */
  readonly device?: string;
  readonly sysctls?: readonly InterfaceSysctl[];
}

/** The kernel setting `net.<group>.<interface>.<name>` of a container's interface. */
export interface InterfaceSysctl {
  /** Such as `ipv4/conf` or `ipv6/neigh`. */
  readonly group: string;
  readonly name: string;
  readonly value: number;
}

/** `docker run -p`, or a port published in host mode. */
export interface PortBinding {
  readonly protocol: 'tcp' | 'udp' | 'sctp';
  readonly containerPort: number;
  /** 0 requests any free port. In an assigned binding, 0 means that only the container's own address has the port. */
  readonly hostPort: number;
  /** Requests the first free port from `hostPort` to this one. Absent in an assigned binding. */
  readonly hostPortMax?: number;
  /**
   * In a request, '' means every address of the node. In an assigned binding, '' means every IPv4 address and :: every
   * IPv6 address; a request for '' gives one binding per address family of the container.
   */
  readonly hostIp: string;
}

export interface SandboxRequest {
  readonly containerId: string;
  /** File of an existing namespace to use, for example one that belongs to a user namespace. */
  readonly namespace?: string;
  /** Names of the container on each of its networks: name, short id and hostname. */
  readonly names: readonly string[];
  readonly attachments: readonly AttachmentRequest[];
  readonly ports: readonly PortBinding[];
  /** The container needs mesh addresses, because its service publishes ports through the mesh. */
  readonly mesh: boolean;
  /** Id of the container's service, if that has HTTP routes. The container then needs mesh addresses, too. */
  readonly routedService?: string;
  /** Nameservers of the container; by default those of the node. */
  readonly dns?: readonly string[];
  /** Whether the container's DNS options set `ndots`. If absent, the node's options apply. */
  readonly setsNdots?: boolean;
  /** The container cannot change its own interfaces and routes, so any change to them is damage and is reverted. */
  readonly fixedNetwork?: true;
  readonly reach?: Reach;
  /** For a build instruction, the project whose exceptions `node-port` apply. */
  readonly buildProject?: string;
}

export interface AttachmentInfo {
  readonly networkId: string;
  /** CIDR; empty on a network without IPv4. */
  readonly address: string;
  /** Empty if the network has none; likewise for IPv6. */
  readonly gateway: string;
  readonly mac: string;
  /** CIDR and gateway, if the network has IPv6. */
  readonly ipv6?: { readonly address: string; readonly gateway: string };
}

/** A container's network namespace and interfaces. It exists from openSandbox() to closeSandbox(). */
export interface Sandbox {
  readonly containerId: string;
  /** File of the namespace, for the OCI runtime. */
  readonly netnsPath: string;
  readonly attachments: readonly AttachmentInfo[];
  /** The published ports, all with their assigned host port. */
  readonly ports: readonly PortBinding[];
  /** The first of the container's 16 mesh addresses. */
  readonly meshAddr?: string;
  /** The service whose HTTP routes may reach the container at its mesh addresses. */
  readonly routedService?: string;
  /** The mesh addresses serve nothing but these routes. */
  readonly isForRoutesOnly?: true;
  /** Nameserver for the container's resolv.conf; if absent, the container gets the node's file. */
  readonly nameserver?: string;
  /**
   * Address of the node's resolver, for a container on the default bridge. The container uses it only in place of
   * nameservers that are reachable from the node alone.
   */
  readonly forwarder?: string;
}

/** A task as the load balancing of one node sees it. */
export interface EndpointConnections {
  readonly taskId: string;
  /** Whether this node sends new connections to the task. */
  readonly active: boolean;
  /** Open TCP connections to the task that pass through this node; absent if the node has too many to count them. */
  readonly open?: number;
}

/**
 * The data plane of this node: namespaces, links, routes, load balancing, published ports and names. The wanted state
 * is stored and compared with the kernel's, so a restart of the daemon does not interrupt traffic.
 */
export interface NodeNetwork extends AsyncDisposable {
  /**
   * Keeps the existing namespaces of these containers and removes all others. Must be called once, before any other
   * method.
   */
  recover(sandboxes: readonly Sandbox[]): Promise<void>;
  /** Applies a cluster state, or removes it if undefined. Resolves when the kernel forwards packets accordingly. */
  applyCluster(state: NetworkState | undefined): Promise<void>;
  createLocal(network: LocalNetwork): Promise<void>;
  removeLocal(networkId: string): Promise<void>;
  /**
   * Creates the namespace with its interfaces. Throws CONFLICT if a host port is taken. A failure leaves nothing
   * behind.
   */
  openSandbox(request: SandboxRequest): Promise<Sandbox>;
  closeSandbox(containerId: string): Promise<void>;
  /** Connects a running container to another network (`docker network connect`). Returns the changed sandbox. */
  attach(containerId: string, attachment: AttachmentRequest): Promise<Sandbox>;
  detach(containerId: string, networkId: string): Promise<Sandbox>;
  /** Replaces what a container may connect to, also for its open connections. Does nothing if it has no sandbox. */
  setReach(containerId: string, reach: Reach): Promise<void>;
  /** Gives a running container mesh addresses for the HTTP routes of a service. Its connections and its way out stay. */
  admitRoutes(containerId: string, serviceId: string): Promise<Sandbox>;
  /**
   * Leads routes and published ports to a program that listens only at one of the container's addresses. Returns false if that
   * may still become necessary, because one of the ports is not open.
   */
  reachListeners(containerId: string, pid: number, ports: readonly ContainerPort[]): Promise<boolean>;
  /** Returns why ingress nodes cannot connect to these TCP ports of a container; undefined if they can. */
  whyUnreachable(containerId: string, pid: number, ports: readonly number[]): string | undefined;
  /** Counts the connections of ingress nodes to these TCP ports; in the host's network, those of all clients. */
  routeConnections(containerId: string, pid: number, ports: readonly number[]): InboundConnections;
  /** Lets clients pass the machine's other firewalls to the ports on which HAProxy listens, and closes earlier such ports. */
  openIngressPorts(ports: readonly number[]): Promise<void>;
  /** Counts the established inbound connections on these ports; if `ports` is empty, on all listening ports. */
  inboundConnections(containerId: string, pid: number, ports: readonly PortConfig[]): InboundConnections;
  /** Returns the tasks of a service that this node knows, with their open connections. */
  endpointConnections(serviceId: string): Promise<readonly EndpointConnections[]>;
  /** Returns what the network rules of services have recently refused or recorded here. */
  refusals(): NodeRefusals;
  /** Whether a process of the container listens on each TCP port and is bound to each UDP port, at an address that clients can reach. */
  listens(pid: number, ports: readonly PortConfig[]): boolean;
  /** Whether `createLocal` has made this network since the machine started. */
  hasLocal?(networkId: string): boolean;
  /** Returns the MTU of a local network; undefined if it has Ethernet's, or no device yet. */
  mtuOfLocal?(networkId: string): number | undefined;
  /** Follows the state of this node's WireGuard tunnel. */
  readonly wireguard?:
    | {
        /** Undefined while the node has none. */
        report(): NodeWireguard | undefined;
        /** The node's address in the tunnel, while all nodes accept packets there. */
        address(): string | undefined;
        onChange(listener: () => void): () => void;
      }
    | undefined;
  /** Descriptions of problems on this machine that block the network of containers. */
  problems?(): readonly string[];
  /** Deletes the container's connection tracking entries, so that clients that reuse a socket reach another container. */
  forgetFlows(containerId: string, kind: 'all' | 'udp'): Promise<void>;
}

/** Whether a device name is valid for the kernel, and safe in nftables rules and in the paths of kernel settings. */
export function isDeviceName(name: string): boolean {
  return /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,14}$/.test(name) && name !== 'all' && name !== 'default';
}

/** Modes of macvlan, which determine whether containers on one parent device reach each other. */
export const MACVLAN_MODES = ['bridge', 'private', 'vepa', 'passthru'];

/** The container's side of a port. */
export type ContainerPort = Pick<PortConfig, 'protocol' | 'targetPort'>;
