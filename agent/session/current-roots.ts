import { ShoalError } from '#proto/base/errors.ts';
import type { GetRootCaReply } from '#proto/gen/shoal.ts';
import { verifiedRoots } from '#proto/rpc/certificates.ts';
import { openDialer } from '#proto/rpc/client.ts';

type Call = { readonly timeoutMs: number; readonly signal?: AbortSignal };

/** Asks a manager for the root certificates without verifying the manager's own certificate. */
export async function unverifiedRoots(addr: string, call: Call): Promise<GetRootCaReply> {
  await using dialer = openDialer({}, {});
  return await dialer.client('Ca', addr, 'anyone').getRootCa({}, call);
}

/**
 * Fetches the cluster's root certificates (PEM) from an unverified manager, and returns those that the caller's trusted
 * roots verify. `trustedBy` gets the cluster's current root and returns the trusted roots. UNAUTHENTICATED if no root can
 * be verified.
 */
export async function currentRoots(
  addr: string,
  trustedBy: (current: string) => string,
  call: Call,
): Promise<string> {
  const { certificate, rootCertificates, crossSigned } = await unverifiedRoots(addr, call);
  const roots = verifiedRoots(trustedBy(certificate), rootCertificates, crossSigned);
  if (roots.length > 0) return roots.join('');
  throw new ShoalError(
    'UNAUTHENTICATED',
    `the root certificate of the manager at ${addr} is not signed by one that this node trusts`,
  );
}
