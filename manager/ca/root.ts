import { createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { Clock } from '#proto/base/clock.ts';
import { HOUR_MS } from '#proto/base/duration.ts';
import type { Random } from '#proto/base/random.ts';
import { BACKDATED_MS } from '#proto/rpc/certificates.ts';
import { rootDigest } from '#proto/rpc/join-token.ts';
import type { RootCa } from '#proto/types/objects.ts';
import { KEY_ALGORITHM, loadX509, signerOf } from './x509.ts';

const ROOT_LIFETIME_MS = 20 * 365 * 24 * HOUR_MS;

export interface IssuerModules {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly random: Random;
}

/** Returns a new root certificate: ECDSA P-256, self-signed, valid for 20 years. */
export async function createRootCa(modules: IssuerModules, name = 'swarm-ca'): Promise<RootCa> {
  const x509 = await loadX509();
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
  const pem = key.export({ type: 'pkcs8', format: 'pem' }).toString();
  const publicKey = verifyingKey(createPublicKey(pem));
  const nowMs = modules.clock.wallMs();
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(modules.random),
    subject: [{ CN: [name] }],
    issuer: [{ CN: [name] }],
    notBefore: new Date(Math.max(0, nowMs - BACKDATED_MS)),
    notAfter: new Date(nowMs + ROOT_LIFETIME_MS),
    publicKey,
    ...signerOf(pem),
    extensions: [
      new x509.BasicConstraintsExtension(true, 1, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
  const text = `${certificate.toString('pem')}\n`;
  return { certificate: text, key: pem, digest: rootDigest(text) };
}

/**
 * Returns the root certificate `next` (PEM), signed by the root `by` instead of self-signed. With this certificate, nodes
 * that trust only `by` can verify `next`.
 */
export async function crossSign(
  next: string,
  by: Required<Pick<RootCa, 'certificate' | 'key'>>,
  random: Random,
): Promise<string> {
  const x509 = await loadX509();
  const root = new x509.X509Certificate(next);
  const issuer = new x509.X509Certificate(by.certificate);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(random),
    subject: root.subjectName.toJSON(),
    issuer: issuer.subjectName.toJSON(),
    notBefore: root.notBefore,
    notAfter: new Date(Math.min(root.notAfter.getTime(), issuer.notAfter.getTime())),
    publicKey: root.publicKey,
    ...signerOf(by.key),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(root.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

/** Converts a public key for the certificate library. */
export function verifyingKey(key: KeyObject): CryptoKey {
  return key.toCryptoKey(KEY_ALGORITHM, true, ['verify']) as CryptoKey;
}

/** Returns a serial number: 128 random bits in hex, positive and of constant length. */
export function serialNumber(random: Pick<Random, 'bytes'>): string {
  const bytes = random.bytes(16);
  bytes[0] = ((bytes[0] as number) & 0x3f) | 0x40;
  return Buffer.from(bytes).toString('hex');
}
