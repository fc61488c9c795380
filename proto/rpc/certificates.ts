import { createHash, type KeyObject, X509Certificate } from 'node:crypto';

/**
 * Certificates are valid from 30 years before they are issued, so that only their expiry depends on clocks: a certificate is
 * accepted even if the node's clock is behind or the issuer's is ahead.
 */
export const BACKDATED_MS = 30 * 365 * 86_400_000;
/** Releases up to 0.6.0 have issued some certificates, which nodes may still have, with this time instead. */
const BACKDATED_BRIEFLY_MS = 3_600_000;

/** Returns when a node's certificate was issued, by the clock of its issuer. */
export function issuedAtMs({
  fromMs,
  untilMs,
}: {
  readonly fromMs: number;
  readonly untilMs: number;
}): number {
  return fromMs + (untilMs - fromMs > BACKDATED_MS ? BACKDATED_MS : BACKDATED_BRIEFLY_MS);
}

/** Returns all certificates in a PEM text. */
export function certificatesIn(pem: string): X509Certificate[] {
  const found = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return found.map((text) => new X509Certificate(text));
}

/** Returns the first of `issuers` that has signed the certificate. */
export function issuerOf(
  certificate: X509Certificate,
  issuers: readonly X509Certificate[],
): X509Certificate | undefined {
  return issuers.find((issuer) => certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey));
}

/** Returns the SHA-256 digest of a public key, in base64. */
export function keyDigest(key: KeyObject): string {
  return createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('base64');
}

/**
 * Returns those of `roots` (PEM) that can be verified: roots in the trusted set, and roots for which `crossSigned`
 * (PEM) has a chain of certificates that starts at a trusted root.
 */
export function verifiedRoots(trusted: string, roots: string, crossSigned: string): X509Certificate[] {
  const verified = certificatesIn(trusted);
  let unverified = certificatesIn(crossSigned);
  for (;;) {
    const next = unverified.filter((each) => issuerOf(each, verified) !== undefined);
    if (next.length === 0) break;
    verified.push(...next);
    unverified = unverified.filter((each) => !next.includes(each));
  }
  return certificatesIn(roots).filter((root) =>
    verified.some(({ publicKey, subject }) => root.subject === subject && root.publicKey.equals(publicKey)),
  );
}
