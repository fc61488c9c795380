import type { Item } from './items.ts';
import type { Chain, SetElement } from './table.ts';

/** `node` is the namespace in which the daemon runs. Every other id is the name of a namespace file. */
export type NamespaceId = string;
export const NODE_NAMESPACE: NamespaceId = 'node';

/** The objects that one cause (a service, a container, a peer, …) wants in one namespace. */
export interface FragmentPart {
  readonly items: readonly Item[];
  readonly chains: readonly Chain[];
  readonly elements: readonly SetElement[];
  /** The fixed part of the nftables table for IPv4. Only one part per namespace may have it. */
  readonly base?: string;
  /** The fixed part of the table for IPv6, if the namespace has one. */
  readonly base6?: string;
  /** The fixed part of the table for bridges. It changes only together with `base`. */
  readonly bridgeBase?: string;
  /** Kernel settings by path, written before devices are created. Only a part with this field creates its namespace. */
  readonly settings?: Readonly<Record<string, number>>;
}

/**
 * Wanted objects in all namespaces for one purpose, such as one container or network. Fragments never share a key
 * within a namespace.
 */
export type Fragment = ReadonlyMap<NamespaceId, FragmentPart>;

export function fragmentPart(content: Partial<FragmentPart>): FragmentPart {
  return { items: [], chains: [], elements: [], ...content };
}

/** Fragments by cause (`service:<id>`, `sandbox:<id>`, …), in the order in which their objects are created. */
export type Fragments = ReadonlyMap<string, Fragment>;

/** The cause of a service's fragment is this prefix and the service's id. Such fragments never create a namespace. */
export const SERVICE_CAUSE = 'service:';

/** Returns the namespaces that a plan creates, and the node's own, which always exists. */
export function namespacesOf(fragments: Fragments): Set<NamespaceId> {
  const ids = new Set<NamespaceId>([NODE_NAMESPACE]);
  for (const [cause, fragment] of fragments) {
    if (cause.startsWith(SERVICE_CAUSE)) continue;
    for (const [id, part] of fragment) if (part.settings !== undefined) ids.add(id);
  }
  return ids;
}
