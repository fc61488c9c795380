import type { Cluster, RootCa } from '#proto/types/objects.ts';

type RootState = Pick<Cluster, 'rootCa' | 'rootRotation'>;

/** Returns the root that signs new certificates. */
export function signingRoot({ rootCa, rootRotation }: RootState): RootCa {
  return rootRotation?.issuing ? rootRotation.next : rootCa;
}

/** Returns all roots that nodes should trust (PEM, concatenated). There are several during a rotation. */
export function trustedRoots({ rootCa, rootRotation }: RootState): string {
  const { next, replaced = '' } = rootRotation ?? {};
  const others = next === undefined || next.digest === rootCa.digest ? '' : next.certificate;
  return rootCa.certificate + replaced + others;
}

/** Returns the cross-signed roots (PEM, concatenated), with which a node that trusts only an old root verifies new ones. */
export function crossSignedRoots({ rootCa, rootRotation }: RootState): string {
  return (rootRotation?.next ?? rootCa).crossSigned ?? '';
}
