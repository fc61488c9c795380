import { createHash, createPublicKey, type KeyObject, webcrypto } from 'node:crypto';
import { HOUR_MS } from '#proto/base/duration.ts';
import { invalid, messageOf, refused } from '#proto/base/errors.ts';
import { BACKDATED_MS, keyDigest } from '#proto/rpc/certificates.ts';
import { base36 } from '#proto/rpc/join-token.ts';
import { roleName } from '#proto/rpc/tls.ts';
import type { PeerIdentity } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { RootCa } from '#proto/types/objects.ts';
import { type IssuerModules, serialNumber, verifyingKey } from './root.ts';
import { loadX509, type Signer, signerOf } from './x509.ts';

/** Shortest lifetime of a certificate, as in Swarm: shorter ones would be renewed all the time. */
const LIFETIME_MS_MIN = HOUR_MS;
const REQUEST_CHARS_MAX = 8_192;
const ID_CHARS = 25;

export interface IssuedCertificate {
  /** PEM. */
  readonly certificate: string;
  readonly expiresAtMs: number;
  /** SHA-256 digest of its public key, in base64. */
  readonly keyDigest: string;
}

/** Content of a certificate. */
export interface Subject extends PeerIdentity {
  readonly lifetimeMs: number;
}

/**
 * Returns the public key of a signing request (PEM); everything else in it is ignored. Throws INVALID_ARGUMENT unless
 * the request is signed with its own key and the key is ECDSA P-256.
 */
export async function requestedKey(request: string): Promise<KeyObject> {
  try {
    if (request.length > REQUEST_CHARS_MAX) throw new Error(`longer than ${REQUEST_CHARS_MAX} characters`);
    const x509 = await loadX509();
    const parsed = new x509.Pkcs10CertificateRequest(request);
    const key = createPublicKey({ key: Buffer.from(parsed.publicKey.rawData), format: 'der', type: 'spki' });
    if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1') throw new Error('the key is not ECDSA P-256');
    if (!(await parsed.verify(webcrypto as Crypto))) throw new Error('its signature does not match its key');
    return key;
  } catch (error) {
    throw invalid(`CSR could not be used: ${messageOf(error)}`, { cause: error });
  }
}

/**
 * Returns the node id for a joining node's key. It is derived from the key, so that a node that repeats its request
 * gets the same id.
 */
export function nodeIdOf(key: KeyObject): NodeId {
  const digest = createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest();
  return base36(digest.subarray(0, 16), ID_CHARS) as NodeId;
}

/**
 * Issues a node's certificate: CN = node id, OU = role, O = cluster id; node id and role are also alternative names.
 */
export async function issueCertificate(
  root: RootCa,
  subject: Subject,
  key: KeyObject,
  modules: IssuerModules,
): Promise<IssuedCertificate> {
  if (root.key === undefined) {
    throw refused("the swarm's root key is kept outside: no certificate can be issued");
  }
  const x509 = await loadX509();
  const issuer = issuers.get(root) ?? (await readIssuer(x509, root.certificate, root.key));
  issuers.set(root, issuer);
  const publicKey = verifyingKey(key);
  const nowMs = modules.clock.wallMs();
  const lifetimeMs = Math.max(subject.lifetimeMs, LIFETIME_MS_MIN);
  const expiresAtMs = Math.min(nowMs + lifetimeMs, issuer.expiresAtMs);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(modules.random),
    subject: [{ O: [subject.clusterId] }, { OU: [roleName(subject.role)] }, { CN: [subject.nodeId] }],
    issuer: issuer.name,
    notBefore: new Date(Math.max(0, nowMs - BACKDATED_MS)),
    notAfter: new Date(expiresAtMs),
    publicKey,
    ...issuer.signer,
    extensions: [
      ...issuer.extensions,
      new x509.SubjectAlternativeNameExtension([
        { type: 'dns', value: roleName(subject.role) },
        { type: 'dns', value: subject.nodeId },
      ]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
  return { certificate: `${certificate.toString('pem')}\n`, expiresAtMs, keyDigest: keyDigest(key) };
}

type X509 = Awaited<ReturnType<typeof loadX509>>;

/** The values that all certificates of one root share. */
interface Issuer {
  readonly name: InstanceType<X509['Name']>;
  readonly expiresAtMs: number;
  readonly signer: Signer;
  readonly extensions: readonly InstanceType<X509['Extension']>[];
}

/** A cache: the library takes milliseconds to parse a root, and a thousand nodes may join at once. */
const issuers = new WeakMap<RootCa, Issuer>();

async function readIssuer(x509: X509, certificate: string, key: string): Promise<Issuer> {
  const root = new x509.X509Certificate(certificate);
  return {
    name: new x509.Name(root.subjectName.toJSON()),
    expiresAtMs: root.notAfter.getTime(),
    signer: signerOf(key),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      await x509.AuthorityKeyIdentifierExtension.create(root.publicKey),
    ],
  };
}
