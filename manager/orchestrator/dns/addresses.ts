import { formatAddress, isIpv6, parseAddress, parseAddress6, privateRangeOf } from '#proto/base/ip.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Node } from '#proto/types/objects.ts';
import { nodeSettingsOf } from '#proto/types/settings/read.ts';
import type { StoreView } from '../../store/view.ts';

/* The addresses at which visitors reach nodes. */

const newCache = (): { defaults?: ReadonlyMap<NodeId, readonly string[]> } => ({});

/** Returns the addresses in the node's label, or else its default one, if it has a usable one. */
export function addressesOf(view: StoreView, node: Node): readonly string[] {
  const cache = view.cached(newCache);
  cache.defaults ??= defaultAddresses(view);
  return labelledAddressesOf(node) ?? cache.defaults.get(node.id) ?? [];
}

export function labelledAddressesOf({ spec }: Node): readonly string[] | undefined {
  return nodeSettingsOf(spec).ingressAddresses;
}

export function ingressNodesOf({ nodes, cluster }: StoreView): Node[] {
  return [...nodes.all()].filter((node) => isIngressNode(node, cluster));
}

/** A private address is a default only in a private cluster: it must neither join nor replace public ones. */
function defaultAddresses(view: StoreView): Map<NodeId, readonly string[]> {
  const nodes = [...view.nodes.all()];
  const byHost = Map.groupBy(nodes, publicHostOf);
  const candidatesOf = (node: Node): string[] => {
    const host = publicHostOf(node);
    // A host that several nodes share is a gateway with forwarded ports.
    return [node.status.addr ?? '', byHost.get(host)?.length === 1 ? host : '']
      .flatMap((text) => parseAddress(text) ?? parseAddress6(text) ?? [])
      .map(formatAddress);
  };
  const isPublicCluster = [
    ...ingressNodesOf(view).flatMap((node) => labelledAddressesOf(node) ?? candidatesOf(node)),
    ...[...view.dnsNames.all()].flatMap(({ addresses }) => addresses),
  ].some(isPublic);
  const isUsable = (address: string): boolean => !isPublicCluster || isPublic(address);
  return new Map(nodes.map((node) => [node.id, candidatesOf(node).filter(isUsable).slice(0, 1)]));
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
