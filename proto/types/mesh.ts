/*
 * Mesh addresses, through which published ports reach a task on another node. Managers assign a small index to each
 * node; every node derives the addresses from it.
 */
import { addressNumber, containsAddress, formatAddress, macOf, parseAddress, subnetOf } from '../base/ip.ts';

/** Each node has 2^12 mesh addresses: 16 for itself, and 16 for each of up to 255 containers. */
const NODE_BITS = 12;
/**
 * Mesh addresses per task. The ingress node selects one of them, so that connections through different nodes never have
 * the same addresses and ports.
 */
export const MESH_BUCKETS = 16;
/** Containers with mesh addresses on one node. Slot 0 is the node itself. */
export const MESH_SLOTS_MAX = 255;

/** Returns the highest node index that fits in the pool: 1,023 for 100.64.0.0/10. Index 0 is not used. */
export function meshIndexMax(pool: string): number {
  return 2 ** (32 - subnetOf(pool).bits - NODE_BITS) - 1;
}

/** Returns the first address of the node's /20, in CIDR notation. */
export function meshSubnet(pool: string, index: number): string {
  return `${formatAddress(meshBase(pool, index))}/${32 - NODE_BITS}`;
}

/** Returns the mesh address of the node itself. */
export function meshNodeAddress(pool: string, index: number): string {
  return formatAddress(meshBase(pool, index) + 1);
}

/** Returns the node's address in the WireGuard tunnel. */
export function tunnelAddress(pool: string, index: number): string {
  return formatAddress(meshBase(pool, index) + 2);
}

/** Returns a mesh address that no container gets. The node's kernel refuses other nodes' connections to it. */
export function meshProbeAddress(pool: string, index: number): string {
  return formatAddress(meshBase(pool, index) + 3);
}

/** Whether an IPv4 address is the mesh address of some node itself. */
export function isMeshNodeAddress(pool: string, address: string): boolean {
  const number = parseAddress(address);
  return number !== undefined && number % 2 ** NODE_BITS === 1 && containsAddress(subnetOf(pool), number);
}

/** Returns the first of the 16 addresses of the container in `slot` (1 to MESH_SLOTS_MAX). */
export function meshContainerAddress(pool: string, index: number, slot: number): string {
  return formatAddress(meshBase(pool, index) + slot * MESH_BUCKETS);
}

/**
 * Returns the address at which a container receives TCP connections that arrived at the node with `ingressIndex`. UDP
 * always uses the first address.
 */
export function meshBucketAddress(containerAddress: string, ingressIndex: number): string {
  return formatAddress(addressNumber(containerAddress) + (ingressIndex % MESH_BUCKETS));
}

/** Returns the MAC address of a node's VXLAN devices: 02:5a followed by its data-path address. */
export function vtepMac(dataPathAddr: string): string {
  return macOf(dataPathAddr, '02:5a');
}

function meshBase(pool: string, index: number): number {
  return subnetOf(pool).first + index * 2 ** NODE_BITS;
}
