import { formatAddress, isIpv6, parseAddress, parseAddress6, privateRangeOf } from '#proto/base/ip.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Node } from '#proto/types/objects.ts';
import { nodeSettingsOf } from '#proto/types/settings/read.ts';
import type { StoreView } from '../../store/view.ts';

/* The addresses at which visitors reach nodes. */

export const PRIVATE_ADVICE =
  'If visitors should use private addresses, name them in that label: they then replace the public ones';

interface Addresses {
  /** What each node could have without a label, public addresses first. */
  readonly candidates: ReadonlyMap<NodeId, readonly string[]>;
  readonly ofIngress: readonly string[];
  readonly ownRecords: readonly string[];
  readonly allRecords: ReadonlySet<string>;
}

const newCache = (): { addresses?: Addresses } => ({});

/** Returns the addresses in the node's label, or else its default one. A private default neither joins nor replaces public ones. */
export function addressesOf(view: StoreView, node: Node): readonly string[] {
  const { candidates, ofIngress, ownRecords } = allAddresses(view);
  const isUsable = (address: string): boolean =>
    isPublic(address) || !(hasPublicLike(ofIngress, address) || excludesPrivate(ownRecords, address));
  return labelledAddressesOf(node) ?? candidates.get(node.id)?.filter(isUsable).slice(0, 1) ?? [];
}

/** Returns all addresses that lead to a node, also those that it should not have in DNS. */
export function knownAddressesOf(view: StoreView, node: Node): string[] {
  return [
    ...new Set([...(labelledAddressesOf(node) ?? []), ...(allAddresses(view).candidates.get(node.id) ?? [])]),
  ];
}

export function recordedAddressesOf(view: StoreView, node: Node): string[] {
  return knownAddressesOf(view, node).filter((address) => allAddresses(view).allRecords.has(address));
}

/** Whether records are public in the family of a private address, or altogether. */
export function excludesPrivate(records: readonly string[], address: string): boolean {
  return hasPublicLike(records, address) || (records.length > 0 && records.every(isPublic));
}

function hasPublicLike(addresses: readonly string[], other: string): boolean {
  return addresses.some((address) => isIpv6(address) === isIpv6(other) && isPublic(address));
}

export function labelledAddressesOf({ spec }: Node): readonly string[] | undefined {
  return nodeSettingsOf(spec).ingressAddresses;
}

export function ingressNodesOf({ nodes, cluster }: StoreView): Node[] {
  return [...nodes.all()].filter((node) => isIngressNode(node, cluster));
}

function allAddresses(view: StoreView): Addresses {
  const cache = view.cached(newCache);
  cache.addresses ??= collectAddresses(view);
  return cache.addresses;
}

function collectAddresses(view: StoreView): Addresses {
  const nodes = [...view.nodes.all()];
  const byHost = Map.groupBy(nodes, publicHostOf);
  const candidatesOf = (node: Node): string[] => {
    const host = publicHostOf(node);
    // A host that several nodes share is a gateway with forwarded ports.
    return [node.status.addr ?? '', byHost.get(host)?.length === 1 ? host : '']
      .flatMap((text) => parseAddress(text) ?? parseAddress6(text) ?? [])
      .map(formatAddress)
      .sort((a, b) => Number(isPublic(b)) - Number(isPublic(a)));
  };
  const names = [...view.dnsNames.all()];
  return {
    candidates: new Map(nodes.map((node) => [node.id, candidatesOf(node)])),
    ofIngress: ingressNodesOf(view)
      .flatMap((node) => labelledAddressesOf(node) ?? candidatesOf(node))
      .filter(isPublic),
    ownRecords: [...new Set(names.flatMap(({ addresses }) => addresses))],
    allRecords: new Set(names.flatMap(({ addresses, foreign }) => [...addresses, ...foreign])),
  };
}

/** Returns the host by which users reach a node; empty if no label tells. */
export function publicHostOf({ spec }: Node): string {
  const { publicAddress, sshAddress = '' } = nodeSettingsOf(spec);
  const host = publicAddress ?? URL.parse(sshAddress.replace(/^(ssh:\/\/)?/, 'ssh://'))?.hostname ?? '';
  return host.replace(/^\[|\]$/g, '').toLowerCase();
}

/** Public IPv6 addresses are in 2000::/3 (RFC 3587). */
export function isPublic(address: string): boolean {
  const number = parseAddress(address);
  return number === undefined ? (parseAddress6(address) ?? 0n) >> 125n === 1n : !privateRangeOf(number);
}

/**
 * Returns the addresses that a name should have. It keeps its last IPv4 addresses even if they are dead: many clients have no
 * other family, and resolvers would cache their absence for long. Dead IPv6 addresses go as long as any address is wanted.
 */
export function targetOf(present: readonly string[], wanted: readonly string[]): readonly string[] {
  if (wanted.length === 0) return present;
  return wanted.every(isIpv6) ? [...wanted, ...present.filter((address) => !isIpv6(address))] : wanted;
}

export function without(addresses: readonly string[], others: readonly string[]): string[] {
  return addresses.filter((address) => !others.includes(address));
}
