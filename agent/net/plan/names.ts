import { formatAddress, macOf } from '#proto/base/ip.ts';

/*
 * Names and numbers that must differ between two daemons on one machine, derived from the instance's name. The default
 * instance ('') has names without a suffix.
 */

export interface InstanceNames {
  /** Name of the nftables table in the node's namespace and in those of routers. */
  readonly table: string;
  readonly meshDevice: string;
  readonly wireguardDevice: string;
  /**
   * The two ends of the veth pair that translates between IPv6 and IPv4, and the IPv4 source address that all IPv6 clients
   * get there.
   */
  readonly translator: { readonly ipv6: string; readonly ipv4: string; readonly client: string };
  /** Bridge device of the network `bridge`. */
  readonly defaultBridge: string;
  /** Interface group of the bridges and links to containers. */
  readonly insideGroup: number;
  readonly meshGroup: number;
  /** Interface group of links that are being deleted. */
  readonly leavingGroup: number;
  /**
   * A flow that arrives from another node gets this value plus that node's mesh index as its firewall mark. The mark is also
   * the number of the route table that leads back to that node.
   */
  readonly markBase: number;
  /** One address per published port for the PROXY protocol (published/proxied.ts), in IANA's reserved 240.0.0.0/4. */
  readonly balancedSubnet: string;
  /** First of the three priorities of the policy rules. */
  readonly rulePriority: number;
}

/** Number of low bits of a mark that contain the mesh index of a node. */
export const MARK_INDEX_BITS = 12;
const MARK = 0x5a000000;
const TAG_CHARS_MAX = 9;

export function instanceNames(instance: string): InstanceNames {
  const serial = instance === '' ? 0 : 1 + (hash(instance) % 4_095);
  const tag = tagOf(instance);
  return {
    table: tag === '' ? 'shoal' : `shoal-${tag}`,
    meshDevice: tag === '' ? 'shoal-mesh' : `mesh-${tag}`,
    wireguardDevice: tag === '' ? 'shoal-wg' : `wg-${tag}`,
    translator: {
      ipv6: `ipv6-${tag || 'shoal'}`,
      ipv4: `ipv4-${tag || 'shoal'}`,
      // Link-local, below the addresses that clouds use for their own services (169.254.169.254).
      client: `169.254.${64 + (serial >> 8)}.${serial & 255}`,
    },
    defaultBridge: tag === '' ? 'shoal0' : `shoal-${tag}`,
    insideGroup: 77 + 256 * serial,
    meshGroup: 78 + 256 * serial,
    leavingGroup: 79 + 256 * serial,
    markBase: MARK + serial * 2 ** MARK_INDEX_BITS,
    balancedSubnet: `${240 + (serial >> 8)}.${serial & 255}.0.0/16`,
    rulePriority: 9_000 + 3 * serial,
  };
}

/** Returns a tag that, after `shoal-`, fits into a device name (15 characters). */
function tagOf(instance: string): string {
  if (instance.length <= TAG_CHARS_MAX && /^[a-z0-9-]*$/.test(instance)) return instance;
  return hash(instance).toString(16).padStart(8, '0');
}

/** FNV-1a, 32 bits. */
export function hash(text: string): number {
  let value = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193) >>> 0;
  return value;
}

/** Returns a MAC address for a device that has no IPv4 address to derive it from. */
export function macOfId(id: string): string {
  return macOf(formatAddress(hash(id)), '02:44');
}

/** Returns the name of the node's end of a container's `gw0`. */
export function gatewayLink(containerId: string): string {
  return `g${containerId.slice(0, 12)}`;
}

/** Start of the names of links that exist for HTTP routes alone. firewalld trusts them by the `g`, like the other links. */
export const ROUTE_LINK_PREFIX = 'g-';
/** The container's end of such a link. */
export const ROUTE_DEVICE = 'routes0';

/** Returns the name of the node's end of a container's ROUTE_DEVICE. */
export function routeLink(containerId: string): string {
  return `${ROUTE_LINK_PREFIX}${containerId.slice(0, 12)}`;
}

/** Returns the name of the outer end, in a router or on a bridge, of a container's interface. */
export function outerVethName(containerId: string, number: number): string {
  return `v${containerId.slice(0, 10)}-${number}`;
}

/** Returns the id of the namespace with the router of an overlay network. */
export function routerNamespace(networkId: string): string {
  return `net-${networkId}`;
}
