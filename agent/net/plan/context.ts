import { parseAddress, withoutPrefixLength } from '#proto/base/ip.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { NetworkInfo, NetworkState } from '#proto/types/assignments.ts';
import { meshNodeAddress, tunnelAddress, vtepMac } from '#proto/types/mesh.ts';
import type { WireguardSettings } from '#proto/types/wireguard.ts';
import type { InstanceNames } from './names.ts';
import type { SandboxRecord } from './sandbox-record.ts';
import type { FeatureName } from './state/kernel-features.ts';
import { type ChosenPeers, choosePeers, hasPath } from './state/peers.ts';

/** Size of the VXLAN header with the outer UDP, IP and Ethernet headers. */
const VXLAN_BYTES = 50;
/** WireGuard's headers take 60 bytes over IPv4; its own default leaves 80. */
export const WIREGUARD_BYTES = 80;
/** The default port of Docker Swarm. */
const DATA_PATH_PORT = 4_789;
/** Lets the kernel take the source address from the route of each packet. */
export const ANY_SOURCE = '0.0.0.0';
const MTU_OPTION = 'com.docker.network.driver.mtu';

/** The address families in which Shoal enables packet forwarding, and so must block it between non-Shoal devices. */
export interface IsolatedDevices {
  readonly ipv4: boolean;
  readonly ipv6: boolean;
}

/** The properties of the node that do not depend on its containers. */
export interface NodeFacts {
  readonly names: InstanceNames;
  /** Directory of the namespace files. */
  readonly netnsDir: string;
  /** File of the node's own namespace. */
  readonly ownNetns: string;
  /** Port of the resolver at 127.0.0.11. Containers always use port 53, which is redirected if necessary. */
  readonly resolverPort: number;
  /** Source address of this node's VXLAN packets; absent while the node is not in a swarm. */
  readonly dataPathAddr?: string;
  /** No interface has `dataPathAddr`: a router translates between it and an address of the node (1:1 NAT). */
  readonly isBehindNat?: boolean;
  /** All IPv4 addresses of the node except those of its bridges. */
  readonly addresses: readonly string[];
  /** MTU of the device that has `dataPathAddr`. */
  readonly lanMtu: number;
  /** Whether IPv6 clients can reach containers that only have IPv4; see NetMachine.translatesIpv6(). */
  readonly translates?: boolean;
  /** The families in which forwarding between non-Shoal devices is blocked; by default none. */
  readonly apart?: IsolatedDevices;
  /** The features that the kernel lacks; by default none. */
  readonly lacks?: readonly FeatureName[];
  /** The ports on which HAProxy listens; by default none. */
  readonly openIngressPorts?: readonly number[];
  /** The daemon's setting `allowed-ports`, such as `2377/tcp`. */
  readonly allowedPorts?: readonly string[] | undefined;
  /** The loopback ports of services that programs of the node use (`bindingOf`); by default none. */
  readonly busyLoopbackPorts?: readonly string[];
}

/** The node's properties in the mesh, the network that connects published ports of all nodes. */
export interface MeshContext {
  readonly nodeId: string;
  readonly index: number;
  readonly pool: string;
  readonly port: number;
  /** The node's own mesh address. */
  readonly address: string;
  /** MAC of its VXLAN devices. */
  readonly mac: string;
  /** The address at which other nodes reach this one. */
  readonly local: string;
  /** The source address of this node's VXLAN packets: `local`, or ANY_SOURCE behind NAT. */
  readonly source: string;
  readonly mtu: number;
  readonly wireguard?: WireguardContext;
}

export interface WireguardContext extends WireguardSettings {
  /** The node's own address in the tunnel. */
  readonly address: string;
  readonly mtu: number;
}

/** An overlay network with a container on this node. */
export interface RouterContext {
  readonly id: string;
  readonly vni: number;
  readonly subnet: string;
  readonly gateway: string;
  /** Absent without IPv6. */
  readonly subnet6?: string;
  readonly mtu: number;
  /** Its packets leave the node through WireGuard or not at all. */
  readonly isEncrypted?: true;
}

/**
 * The inputs that many fragments share. The object is reused while its content does not change, so that fragments can
 * compare it by identity.
 */
export interface PlanContext extends ChosenPeers {
  readonly names: InstanceNames;
  readonly netnsDir: string;
  readonly ownNetns: string;
  readonly resolverPort: number;
  /** Whether the node needs to forward IPv6: a local bridge network has IPv6, or `translates` is set. */
  readonly ipv6: boolean;
  /** Whether ports are published for IPv6 clients of containers that only have IPv4. */
  readonly translates: boolean;
  readonly apart: IsolatedDevices;
  readonly lacks: readonly FeatureName[];
  readonly openIngressPorts: readonly number[];
  readonly allowedPorts: readonly string[];
  /** Those that the cluster adds to the known ones. */
  readonly metadataAddresses: readonly string[];
  /** A container of the node, or a service that it knows, has network rules. */
  readonly hasRules?: true;
  readonly mesh?: MeshContext;
  /** By network id. */
  readonly routers: Readonly<Record<string, RouterContext>>;
}

/** Returns the context for these inputs, or `before` itself if nothing changed. */
export function planContextOf(
  facts: NodeFacts,
  cluster: NetworkState | undefined,
  sandboxes: Iterable<SandboxRecord>,
  before?: PlanContext,
  ipv6 = false,
): PlanContext {
  const mesh = meshOf(facts, cluster);
  const own = [...sandboxes];
  const hasRules = own.some(({ reach }) => reach?.rules) || (cluster && anyHasRules(cluster.services));
  const now: PlanContext = {
    names: facts.names,
    netnsDir: facts.netnsDir,
    ownNetns: facts.ownNetns,
    resolverPort: facts.resolverPort,
    ipv6: ipv6 || facts.translates === true,
    translates: facts.translates === true,
    apart: facts.apart ?? { ipv4: false, ipv6: false },
    lacks: facts.lacks ?? [],
    openIngressPorts: facts.openIngressPorts ?? [],
    allowedPorts: facts.allowedPorts ?? [],
    metadataAddresses: cluster?.self.reach?.metadataAddresses ?? [],
    ...(hasRules && { hasRules: true }),
    ...(mesh === undefined ? {} : { mesh }),
    routers: mesh === undefined ? {} : routersOf(facts, cluster, own),
    ...(mesh === undefined || cluster === undefined
      ? { peers: {}, displaced: [] }
      : choosePeers(cluster, { dataPathAddr: mesh.local, addresses: facts.addresses })),
  };
  return JSON.stringify(now) === JSON.stringify(before) ? (before as PlanContext) : now;
}

const anyHasRules = memoize(new WeakMap<NetworkState['services'], boolean>(), (services) =>
  services.values().some(({ rules }) => rules !== undefined),
);

export function meshOf(facts: NodeFacts, cluster: NetworkState | undefined): MeshContext | undefined {
  if (cluster === undefined || facts.dataPathAddr === undefined) return undefined;
  const { nodeId, meshIndex, meshPool, dataPathPort, wireguard } = cluster.self;
  if (!hasPath({ meshIndex, dataPathAddr: facts.dataPathAddr })) return undefined;
  return {
    nodeId,
    index: meshIndex,
    pool: meshPool,
    port: dataPathPort || DATA_PATH_PORT,
    address: meshNodeAddress(meshPool, meshIndex),
    mac: vtepMac(facts.dataPathAddr),
    local: facts.dataPathAddr,
    source: facts.isBehindNat ? ANY_SOURCE : facts.dataPathAddr,
    mtu: facts.lanMtu - VXLAN_BYTES - (wireguard ? WIREGUARD_BYTES : 0),
    ...(wireguard && {
      wireguard: {
        ...wireguard,
        address: tunnelAddress(meshPool, meshIndex),
        mtu: facts.lanMtu - WIREGUARD_BYTES,
      },
    }),
  };
}

/**
 * Returns the overlay networks that sandboxes use. If the managers removed a network, it remains until its last container
 * is gone.
 */
export function overlaysInUse(
  cluster: NetworkState | undefined,
  sandboxes: Iterable<SandboxRecord>,
): ReadonlyMap<string, NetworkInfo> {
  const found = new Map<string, NetworkInfo>();
  for (const sandbox of sandboxes) {
    for (const { networkId, overlay } of sandbox.attachments) {
      if (overlay === undefined || found.has(networkId)) continue;
      const info = cluster?.networks.get(overlay.id) ?? overlay;
      if (
        parseAddress(info.gateway) === undefined ||
        parseAddress(withoutPrefixLength(info.subnet)) === undefined
      )
        continue;
      found.set(networkId, info);
    }
  }
  return found;
}

function routersOf(
  facts: NodeFacts,
  cluster: NetworkState | undefined,
  sandboxes: Iterable<SandboxRecord>,
): Record<string, RouterContext> {
  const overlays = [...overlaysInUse(cluster, sandboxes)].sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(
    overlays.map(([id, info]) => [id, routerContext(facts, info, cluster?.self.wireguard)]),
  );
}

function routerContext(
  { lanMtu }: NodeFacts,
  info: NetworkInfo,
  wireguard: WireguardSettings | undefined,
): RouterContext {
  const { id, vni, subnet, gateway, subnet6, encryption } = info;
  const requested = Number(info.options?.[MTU_OPTION]);
  const mtu = lanMtu - VXLAN_BYTES - (wireguard || encryption ? WIREGUARD_BYTES : 0);
  const common = { id, vni, subnet, gateway, ...(subnet6 === undefined ? {} : { subnet6 }) };
  if (encryption === undefined && wireguard === undefined) return { ...common, mtu: requested || mtu };
  // Cap the requested MTU: a larger packet would be fragmented, which costs more than sending smaller packets.
  return { ...common, mtu: Math.min(requested || mtu, mtu), ...(encryption && { isEncrypted: true }) };
}
