import { codeOf, messageOf } from '#proto/base/errors.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import { currentRoots } from './current-roots.ts';
import type { NodeIdentity } from './identity.ts';
import { signingRequest } from './keys.ts';

const TIMEOUT_MS = 10_000;

/**
 * Whether a session failed because either side rejected the other's certificate. That happens when a certificate has
 * expired or the root that signed it was replaced.
 */
export function isCertificateFailure(error: unknown): boolean {
  const code = codeOf(error);
  return code === 'UNAUTHENTICATED' || (code === 'UNAVAILABLE' && /certificate/.test(messageOf(error)));
}

/**
 * Returns a new certificate for a node whose certificate is not valid any more. The node verifies the current root with the
 * one that it trusts, and proves its identity with the key of its last certificate.
 */
export async function reenroll(
  addr: string,
  identity: Pick<NodeIdentity, 'current' | 'peer'>,
  signal: AbortSignal,
): Promise<TlsIdentity> {
  const { key, roots } = identity.current();
  const { nodeId } = identity.peer();
  const trusted = await currentRoots(addr, () => roots, { signal, timeoutMs: TIMEOUT_MS });
  await using dialer = openDialer({}, { identity: rootsOnlyIdentity(trusted) });
  const request = { csr: await signingRequest(key), forNode: nodeId };
  const ca = dialer.client('Ca', addr, 'manager');
  const { certificate, rootCertificates } = await ca.issueCertificate(request, {
    signal,
    timeoutMs: TIMEOUT_MS,
  });
  return { certificate, key, roots: rootCertificates };
}
