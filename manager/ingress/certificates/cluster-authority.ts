import { createPublicKey } from 'node:crypto';
import { DAY_MS } from '#proto/base/duration.ts';
import { BACKDATED_MS } from '#proto/rpc/certificates.ts';
import type { CertificateIssuer, Issued } from '#proto/types/ingress/certificate.ts';
import { type IssuerModules, serialNumber, verifyingKey } from '../../ca/root.ts';
import { loadX509, signerOf } from '../../ca/x509.ts';
import { newKey } from '../../control/certificates/pem.ts';
import { ensureIssuer, type RowStore } from './rows.ts';

/*
 * The cluster authority issues certificates for hosts that no public authority serves. It is apart from the nodes' CA: users
 * add its root to their browsers, and ingress nodes hold its certificates, which must give no access to the cluster.
 */

const ROOT_LIFETIME_MS = 20 * 365 * DAY_MS;
const LIFETIME_MS = 90 * DAY_MS;
/** For clients whose clock is behind. */
const VALID_EARLIER_MS = DAY_MS;
/** RFC 5280, appendix A.1. */
const COMMON_NAME_CHARS_MAX = 64;
const ID_CHARS_SHOWN = 12;

export interface AuthorityModules extends IssuerModules {
  readonly store: RowStore;
}

export interface ClusterAuthority {
  /** PEM. */
  readonly root: string;
  issue(host: string): Promise<Issued>;
}

/** Returns the cluster authority, which the first call creates. Works only on the leader. */
export async function openClusterAuthority(modules: AuthorityModules): Promise<ClusterAuthority> {
  const { root = '', key: rootKey } = await ensureIssuer(modules.store, 'cluster', () => createRoot(modules));
  const x509 = await loadX509();
  const { subjectName, publicKey: rootPublicKey } = new x509.X509Certificate(root);
  const signer = signerOf(rootKey);
  const extensions = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    await x509.AuthorityKeyIdentifierExtension.create(rootPublicKey),
  ];
  const issuerName = subjectName.getField('CN').join();
  const issue = async (host: string): Promise<Issued> => {
    const key = newKey();
    const obtainedAtMs = Math.floor(modules.clock.wallMs());
    // Certificates hold whole seconds.
    const notBeforeMs = Math.max(0, obtainedAtMs - (obtainedAtMs % 1_000) - VALID_EARLIER_MS);
    const notAfterMs = notBeforeMs + LIFETIME_MS;
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: serialNumber(modules.random),
      subject: [{ O: ['Shoal'] }, ...(host.length <= COMMON_NAME_CHARS_MAX ? [{ CN: [host] }] : [])],
      issuer: subjectName,
      notBefore: new Date(notBeforeMs),
      notAfter: new Date(notAfterMs),
      publicKey: verifyingKey(createPublicKey(key)),
      ...signer,
      extensions: [...extensions, new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: host }])],
    });
    const chain = `${certificate.toString('pem')}\n`;
    return { source: 'cluster', origin: '', chain, key, issuerName, notBeforeMs, notAfterMs, obtainedAtMs };
  };
  return { root, issue };
}

/** The name has the cluster's id, because clients confuse roots of the same name. */
async function createRoot({
  store,
  clock,
  random,
}: AuthorityModules): Promise<Pick<CertificateIssuer, 'key' | 'root'>> {
  const x509 = await loadX509();
  const key = newKey();
  const publicKey = verifyingKey(createPublicKey(key));
  const clusterId = store.view().cluster?.id.slice(0, ID_CHARS_SHOWN) ?? '';
  const name = [{ O: ['Shoal'] }, { CN: [`Shoal cluster authority ${clusterId}`] }];
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(random),
    subject: name,
    issuer: name,
    notBefore: new Date(Math.max(0, clock.wallMs() - BACKDATED_MS)),
    notAfter: new Date(clock.wallMs() + ROOT_LIFETIME_MS),
    publicKey,
    ...signerOf(key),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
  return { key, root: `${certificate.toString('pem')}\n` };
}
