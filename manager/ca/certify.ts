import { type KeyObject, X509Certificate } from 'node:crypto';
import { NS_PER_MS } from '#proto/base/duration.ts';
import { codeOf, refused } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { issuerOf, keyDigest } from '#proto/rpc/certificates.ts';
import { identityOf, roleName } from '#proto/rpc/tls.ts';
import type { IdentitySource } from '#proto/rpc/types.ts';
import type { Cluster, RootCa } from '#proto/types/objects.ts';
import type { ExternalCa } from '#proto/types/specs.ts';
import { externalCasOf, signExternally } from './external.ts';
import { type IssuedCertificate, issueCertificate, type Subject } from './issue.ts';
import type { IssuerModules } from './root.ts';
import { signingRoot } from './roots.ts';

export interface CertifyModules extends IssuerModules {
  /** This manager's identity, with which it authenticates to external CAs. */
  readonly identity: Pick<IdentitySource, 'current'>;
  readonly log: Log;
}

/**
 * Returns a node's certificate for the key of a signing request (PEM). If the cluster's settings name external CAs for
 * the signing root, these are asked first. If none answers and the cluster has the root's key, this manager signs, so
 * that the node's certificate does not expire.
 */
export async function signNodeCertificate(
  cluster: Pick<Cluster, 'id' | 'spec' | 'rootCa' | 'rootRotation'>,
  node: Pick<Subject, 'nodeId' | 'role'>,
  request: { readonly csr: string; readonly key: KeyObject },
  modules: CertifyModules,
): Promise<IssuedCertificate> {
  const root = signingRoot(cluster);
  const subject = {
    ...node,
    clusterId: cluster.id,
    lifetimeMs: cluster.spec.nodeCertExpiryNs / NS_PER_MS,
  };
  const cas = externalCasOf(cluster, root);
  if (cas.length === 0) return await issueCertificate(root, subject, request.key, modules);
  try {
    return await certifyExternally(cas, root, subject, request, modules);
  } catch (error) {
    if (codeOf(error) !== 'UNAVAILABLE' || root.key === undefined) throw error;
    modules.log.warn('external CAs do not respond, signing with the key of the swarm', { err: error });
    return await issueCertificate(root, subject, request.key, modules);
  }
}

async function certifyExternally(
  cas: readonly ExternalCa[],
  root: RootCa,
  subject: Subject,
  request: { readonly csr: string; readonly key: KeyObject },
  modules: CertifyModules,
): Promise<IssuedCertificate> {
  const name = roleName(subject.role);
  const signRequest = {
    certificate_request: request.csr,
    hosts: [name, subject.nodeId],
    subject: { CN: subject.nodeId, names: [{ OU: name, O: subject.clusterId }] },
  };
  const certificate = await signExternally(cas, root, signRequest, modules.identity.current());
  return checkedExternal(certificate, { root, subject, key: request.key });
}

/** Checks and returns a certificate from an external CA. Throws FAILED_PRECONDITION if it does not match the request. */
function checkedExternal(
  certificate: string,
  { root, subject, key }: { readonly root: RootCa; readonly subject: Subject; readonly key: KeyObject },
): IssuedCertificate {
  const parsed = new X509Certificate(certificate);
  const { nodeId, role, clusterId } = identityOf(certificate);
  const isRequested =
    nodeId === subject.nodeId &&
    role === subject.role &&
    clusterId === subject.clusterId &&
    parsed.publicKey.equals(key) &&
    issuerOf(parsed, [new X509Certificate(root.certificate)]) !== undefined;
  if (isRequested)
    return { certificate, expiresAtMs: parsed.validToDate.getTime(), keyDigest: keyDigest(key) };
  throw refused(
    `the external CA has not issued the requested certificate: expected ${subject.role} ${subject.nodeId} of swarm ${subject.clusterId}, signed by the swarm's root, found ${role} ${nodeId} of ${clusterId}, signed by ${parsed.issuer}`,
  );
}
