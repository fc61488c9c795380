import { refused } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { certificatesIn } from '#proto/rpc/certificates.ts';
import type { Cluster, RootCa, RootRotation } from '#proto/types/objects.ts';
import { newJoinSecrets } from './tokens.ts';

type RootState = Pick<Cluster, 'rootCa' | 'rootRotation' | 'joinSecrets'>;

/**
 * Number of cross-signed roots that are kept. A node can be off during this many rotations and still verify the current
 * root.
 */
const CROSS_SIGNED_MAX = 8;
/** Limit on unfinished rotations that a newer rotation has replaced. Nodes must keep trusting the root of each. */
const REPLACED_MAX = 8;

/**
 * Returns the rotation to the root `next`; undefined if `next` is the current root and no other root has signed
 * certificates. The result replaces a rotation that is in progress. `crossSign` signs `next` with the key of the
 * current root.
 */
export async function rotationTo(
  next: RootCa,
  cluster: RootState,
  crossSign: (next: RootCa) => Promise<string>,
  random: Pick<Random, 'bytes'>,
): Promise<RootRotation | undefined> {
  const { rootCa, rootRotation, joinSecrets } = cluster;
  const replaced = replacedRoots(rootRotation, next);
  const kept = { ...(replaced !== '' && { replaced }) };
  const earlier = (rootRotation?.issuing ? rootRotation.next : rootCa).crossSigned ?? '';
  if (next.digest === rootCa.digest) {
    const root = { ...next, ...(earlier !== '' && { crossSigned: earlier }) };
    return replaced === '' ? undefined : { next: root, joinSecrets, ...kept };
  }
  const crossSigned = newest((await crossSign(next)) + earlier);
  return { next: { ...next, crossSigned }, joinSecrets: newJoinSecrets(random), ...kept };
}

/** Returns the roots of replaced rotations, except `next`, that may have signed certificates still in use. */
function replacedRoots(rotation: RootRotation | undefined, next: RootCa): string {
  const { replaced = '', issuing, next: last } = rotation ?? {};
  const all = certificatesIn(replaced + (issuing && last ? last.certificate : '')).map(String);
  const others = all.filter((certificate) => certificate.trim() !== next.certificate.trim());
  if (others.length <= REPLACED_MAX) return others.join('');
  throw refused(
    `the root certificate was replaced ${REPLACED_MAX} times while nodes were still changing to it: wait until "docker info" shows that the rotation has ended`,
  );
}

function newest(crossSigned: string): string {
  return certificatesIn(crossSigned).slice(0, CROSS_SIGNED_MAX).join('');
}
