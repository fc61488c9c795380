import { createPrivateKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { invalid } from '#proto/base/errors.ts';
import { decodeText } from '#proto/base/text.ts';
import type { Issued } from '#proto/types/ingress/certificate.ts';

/* Reads certificates and keys as users and authorities write them. Errors never quote the text, which may be a key. */

const CERTIFICATES_MAX = 16;
/** OpenSSL refuses to load shorter keys at Debian's security level, and HAProxy then rejects its whole configuration. */
const RSA_BITS_MIN = 2048;
/** The curves that TLS 1.3 signs with, as OpenSSL names them. */
const CURVES: readonly string[] = ['prime256v1', 'secp384r1', 'secp521r1'];
/** RSA and ECDSA with MD5 or SHA-1, which OpenSSL refuses likewise. */
const WEAK_SIGNATURES: readonly string[] = [
  '1.2.840.113549.1.1.4',
  '1.2.840.113549.1.1.5',
  '1.2.840.10045.4.1',
];
const NAMES_SHOWN_MAX = 5;

/** A private key with its certificates. */
export interface KeyedChain {
  readonly leaf: X509Certificate;
  /** The text lacks the certificate of the leaf's issuer. */
  readonly lacksIssuer: boolean;
  /** With chain and key in the form that nodes get. */
  readonly fields: Pick<Issued, 'chain' | 'key' | 'issuerName' | 'notBeforeMs' | 'notAfterMs'>;
}

interface Block {
  readonly label: string;
  readonly body: string;
}

/** Returns a new ECDSA P-256 key in PEM. */
export function newKey(): string {
  return pemOf(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey);
}

/** Returns the text of a user's file. Never throws. */
export function textOf(data: Uint8Array): string {
  try {
    return decodeText(data);
  } catch {
    // Text around PEM blocks may have any encoding.
    return Buffer.from(data).toString('latin1');
  }
}

/** Returns the certificates in a text, in their order. Throws INVALID_ARGUMENT if it has none, or a damaged one. */
export function certificatesIn(text: string): X509Certificate[] {
  const blocks = blocksIn(text).filter(({ label }) => label === 'CERTIFICATE');
  if (blocks.length === 0)
    throw invalid('it has no certificate: expected PEM, which begins with "-----BEGIN CERTIFICATE-----"');
  return blocks.map(({ body }, index) => {
    try {
      return new X509Certificate(Buffer.from(body, 'base64'));
    } catch {
      throw invalid(`its certificate number ${index + 1} is damaged`);
    }
  });
}

/**
 * Returns the key of `keyText` with its certificate and that certificate's issuers from `chainText`, in which they may have
 * any order. Throws INVALID_ARGUMENT unless they can serve TLS.
 */
export function readKeyedChain(chainText: string, keyText: string): KeyedChain {
  const certificates = certificatesIn(chainText);
  if (certificates.length > CERTIFICATES_MAX)
    throw invalid(
      `it has ${certificates.length} certificates: expected a chain of at most ${CERTIFICATES_MAX}`,
    );
  const key = keyIn(keyText);
  const [leaf] = certificates
    .filter((certificate) => certificate.checkPrivateKey(key))
    .sort((a, b) => b.validToDate.getTime() - a.validToDate.getTime());
  if (leaf === undefined) throw invalid('the key does not match the certificate');
  const chain = chainFrom(leaf, certificates);
  for (const certificate of chain) refuseWeak(certificate);
  const fields = {
    chain: chain.map((certificate) => certificate.toString()).join(''),
    key: pemOf(key),
    issuerName: nameIn(leaf.issuer),
    notBeforeMs: Math.max(0, leaf.validFromDate.getTime()),
    notAfterMs: Math.max(0, leaf.validToDate.getTime()),
  };
  return { leaf, lacksIssuer: !certificates.some(({ subject }) => subject === leaf.issuer), fields };
}

/** Throws INVALID_ARGUMENT unless the certificate is valid for the host. A wildcard needs the same wildcard. */
export function refuseOtherHost({ leaf }: KeyedChain, host: string): void {
  const names = (leaf.subjectAltName ?? '')
    .split(', ')
    .flatMap((entry) => (entry.startsWith('DNS:') ? [entry.slice('DNS:'.length).toLowerCase()] : []));
  if (names.includes(host) || names.includes(host.replace(/^[^.]+\./, '*.'))) return;
  if (names.length === 0)
    throw invalid(
      `the certificate has no subject alternative names, which clients require: expected ${host}`,
    );
  const others = names.length > NAMES_SHOWN_MAX ? ` and ${names.length - NAMES_SHOWN_MAX} more` : '';
  throw invalid(
    `the certificate is for ${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${others}, not for ${host}`,
  );
}

/** Ignores text between blocks and all white space within them, so line ends and indentation do not matter. */
function blocksIn(text: string): Block[] {
  return text
    .split('-----BEGIN ')
    .slice(1)
    .map((part) => {
      const [label = '', body = ''] = part.split('-----', 2);
      return { label, body };
    });
}

const KEY_TYPES: ReadonlyMap<string, 'pkcs8' | 'pkcs1' | 'sec1'> = new Map([
  ['PRIVATE KEY', 'pkcs8'],
  ['RSA PRIVATE KEY', 'pkcs1'],
  ['EC PRIVATE KEY', 'sec1'],
]);

function keyIn(text: string): KeyObject {
  const blocks = blocksIn(text).filter(({ label }) => label.endsWith('PRIVATE KEY'));
  const [block] = blocks;
  if (block === undefined)
    throw invalid(
      "it has no private key: append the key in PEM, or name its secret in the route's label `key`",
    );
  if (blocks.length > 1) throw invalid(`it has ${blocks.length} private keys: expected one`);
  if (block.label.startsWith('ENCRYPTED') || block.body.includes('Proc-Type:'))
    throw invalid('the key is encrypted: remove its passphrase with "openssl pkey -in KEY"');
  const type = KEY_TYPES.get(block.label);
  if (type === undefined)
    throw invalid('the key has an unknown format: expected PKCS #8, PKCS #1 or SEC 1 in PEM');
  try {
    return createPrivateKey({ key: Buffer.from(block.body, 'base64'), format: 'der', type });
  } catch {
    throw invalid('the key is damaged');
  }
}

/** Leaves out certificates that do not lead to the leaf, and the root, which clients must have already. */
function chainFrom(leaf: X509Certificate, certificates: readonly X509Certificate[]): X509Certificate[] {
  const chain = [leaf];
  const intermediates = certificates.filter(({ subject, issuer }) => subject !== issuer);
  // The loop also visits the certificates that it appends.
  for (const certificate of chain)
    for (const other of intermediates)
      if (certificate.checkIssued(other) && !chain.some(({ raw }) => raw.equals(other.raw)))
        chain.push(other);
  return chain;
}

function refuseWeak({ publicKey, subject, issuer, signatureAlgorithmOid }: X509Certificate): void {
  const { modulusLength = 0, namedCurve = '' } = publicKey.asymmetricKeyDetails ?? {};
  const isStrongRsa = publicKey.asymmetricKeyType === 'rsa' && modulusLength >= RSA_BITS_MIN;
  if (!isStrongRsa && !CURVES.includes(namedCurve))
    throw invalid(
      `the key of "${nameIn(subject)}" must be ECDSA P-256, P-384 or P-521, or RSA with at least ${RSA_BITS_MIN} bits`,
    );
  if (subject !== issuer && WEAK_SIGNATURES.includes(signatureAlgorithmOid))
    throw invalid(`"${nameIn(subject)}" is signed with SHA-1 or MD5, which clients refuse`);
}

/** Returns the common name of a distinguished name, or else all of it. Node gives undefined for an empty one. */
function nameIn(distinguishedName = ''): string {
  return /^CN=(.*)$/m.exec(distinguishedName)?.[1] ?? distinguishedName.replaceAll('\n', ', ');
}

function pemOf(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }).toString();
}
