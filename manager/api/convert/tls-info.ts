import { X509Certificate } from 'node:crypto';
import type { Cluster, Node } from '#proto/types/objects.ts';

/** The trusted root certificate (PEM), and the subject and public key of the root that signs certificates (DER, base64). */
export interface TlsInfo {
  readonly TrustRoot: string;
  readonly CertIssuerSubject: string;
  readonly CertIssuerPublicKey: string;
}

type IssuerInfo = Omit<TlsInfo, 'TrustRoot'>;

const NO_ISSUER: IssuerInfo = { CertIssuerSubject: '', CertIssuerPublicKey: '' };

export const NO_TLS: TlsInfo = { TrustRoot: '', ...NO_ISSUER };

/**
 * Returns the cluster's root. During a rotation, TrustRoot is the old root and the issuer the new one, as in Docker.
 */
export function clusterTls({ rootCa, rootRotation }: Pick<Cluster, 'rootCa' | 'rootRotation'>): TlsInfo {
  return { TrustRoot: rootCa.certificate, ...issuerInfo((rootRotation?.next ?? rootCa).certificate) };
}

/**
 * Returns the root that a node trusts and the root that signed its certificate. `docker swarm ca --rotate` waits until both
 * match the cluster's on every node. A down node is shown with the cluster's roots, which it adopts on its return.
 */
export function nodeTls(
  { description, status }: Pick<Node, 'description' | 'status'>,
  cluster: Cluster,
): TlsInfo {
  const { rootCa, rootRotation } = cluster;
  const tls = description?.tls;
  if (tls === undefined || status.state === 'down') return clusterTls(cluster);
  const issuer = [rootCa, rootRotation?.next].find((root) => root?.digest === tls.issuer);
  return {
    TrustRoot: tls.trusted.includes(rootCa.digest) ? rootCa.certificate : '',
    ...(issuer === undefined ? NO_ISSUER : issuerInfo(issuer.certificate)),
  };
}

/** Caches the most recently parsed roots. Two entries suffice: the old and the new root of a rotation. */
const cached = new Map<string, IssuerInfo>();
const CACHED_MAX = 2;

function issuerInfo(rootPem: string): IssuerInfo {
  if (rootPem === '') return NO_ISSUER;
  const known = cached.get(rootPem);
  if (known !== undefined) return known;
  const info = read(rootPem);
  if (cached.size === CACHED_MAX) cached.clear();
  cached.set(rootPem, info);
  return info;
}

function read(rootPem: string): IssuerInfo {
  const { raw, publicKey } = new X509Certificate(rootPem);
  return {
    CertIssuerSubject: subjectOf(raw).toString('base64'),
    CertIssuerPublicKey: publicKey.export({ type: 'spki', format: 'der' }).toString('base64'),
  };
}

const CONTEXT_0 = 0xa0;
/**
 * Position of the subject in the signed part, not counting the optional version: serial number, algorithm, issuer,
 * validity, subject.
 */
const SUBJECT_AT = 4;

/** Returns the subject of a certificate as DER (RFC 5280, section 4.1). */
function subjectOf(certificate: Buffer): Buffer {
  const [signed = certificate] = elements(certificate, contentStart(certificate, 0));
  const fields = elements(signed, contentStart(signed, 0));
  const behindVersion = fields[0]?.[0] === CONTEXT_0 ? fields.slice(1) : fields;
  return behindVersion[SUBJECT_AT] ?? Buffer.alloc(0);
}

/** Splits a DER value into its elements, including their headers. */
function elements(der: Buffer, from: number): Buffer[] {
  const found: Buffer[] = [];
  for (let at = from; at < der.length;) {
    const start = contentStart(der, at);
    const end = start + contentLength(der, at);
    found.push(der.subarray(at, end));
    at = end;
  }
  return found;
}

/** Returns the offset of an element's content, after its tag and its short or long length. */
function contentStart(der: Buffer, at: number): number {
  const length = der[at + 1] ?? 0;
  return at + 2 + (length < 0x80 ? 0 : length & 0x7f);
}

function contentLength(der: Buffer, at: number): number {
  const length = der[at + 1] ?? 0;
  return length < 0x80 ? length : der.readUIntBE(at + 2, length & 0x7f);
}
