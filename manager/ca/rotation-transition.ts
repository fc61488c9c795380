import type { Cluster, Node, NodeTls, RootRotation, Stored } from '#proto/types/objects.ts';

/**
 * The next transition of replacing the root certificate:
 * - `issue`: every node trusts the new root, so it may sign certificates.
 * - `finish`: every node has a certificate of the new root, so the old root is dropped.
 * - `forget`: no node needs the cross-signed roots any more.
 *
 * Nodes that are down delay only `forget`. When such a node returns, it verifies the new root with the cross-signed roots,
 * and proves its identity with the key of its last certificate to get a new certificate.
 */
export type RotationTransition = 'issue' | 'finish' | 'forget';

type RootState = Pick<Cluster, 'rootCa' | 'rootRotation'>;
type NodeFacts = Pick<Node, 'description' | 'status'>;

/** Returns the next transition of the rotation if the nodes are ready for it; otherwise undefined. */
export function rotationTransition(
  { rootCa, rootRotation }: RootState,
  nodes: readonly NodeFacts[],
): RotationTransition | undefined {
  if (rootRotation === undefined) {
    const isForgettable =
      rootCa.crossSigned !== undefined && nodes.every((node) => usesOnly(node, rootCa.digest));
    return isForgettable ? 'forget' : undefined;
  }
  const { digest } = rootRotation.next;
  const present = nodes.filter(isPresent).map(({ description }) => description?.tls);
  if (!rootRotation.issuing)
    return present.every((tls) => tls?.trusted.includes(digest)) ? 'issue' : undefined;
  return present.every((tls) => tls?.issuer === digest) ? 'finish' : undefined;
}

/** A node that has joined but never connected has no description; it is treated like one that is down. */
function isPresent({ description, status }: NodeFacts): boolean {
  return description !== undefined && status.state !== 'down';
}

function usesOnly({ description }: NodeFacts, digest: string): boolean {
  const tls: NodeTls | undefined = description?.tls;
  return tls?.issuer === digest && tls.trusted.every((root) => root === digest);
}

/** Returns the cluster after the transition. */
export function clusterAfterTransition<Row extends Omit<Cluster, keyof Stored>>(
  cluster: Row,
  transition: RotationTransition,
): Row {
  const { rootRotation, rootCa, ...rest } = cluster;
  if (transition === 'forget') {
    const { crossSigned: _, ...root } = rootCa;
    return { ...cluster, rootCa: root };
  }
  const { next, joinSecrets } = rootRotation as RootRotation;
  if (transition === 'issue') return { ...cluster, rootRotation: { ...rootRotation, issuing: true } };
  return { ...rest, rootCa: next, joinSecrets } as Omit<Cluster, keyof Stored> as Row;
}
