import { createPrivateKey } from 'node:crypto';
import { invalid } from '#proto/base/errors.ts';

/**
 * Loads the certificate library on first use: it is large, and most managers rarely sign. It requires reflect-metadata
 * to be loaded first. It must use the same @peculiar/asn1-schema as the older copy that acme-client brings, which rules out
 * version 3: both copies register their algorithms in one global container, and cannot read each other's schemas.
 */
export async function loadX509(): Promise<typeof import('@peculiar/x509')> {
  await import('reflect-metadata');
  return await import('@peculiar/x509');
}

export const KEY_ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256' } as const;

/** Signature algorithms by the curve of the key, as OpenSSL names it. */
const CURVES: Readonly<Record<string, { readonly namedCurve: string; readonly hash: string }>> = {
  prime256v1: { namedCurve: 'P-256', hash: 'SHA-256' },
  secp384r1: { namedCurve: 'P-384', hash: 'SHA-384' },
  secp521r1: { namedCurve: 'P-521', hash: 'SHA-512' },
};
const RSA_BITS_MIN = 2048;

/** How the certificate library signs with a key. */
export interface Signer {
  readonly signingKey: CryptoKey;
  readonly signingAlgorithm: EcdsaParams | Algorithm;
}

/** Converts a private key (PEM) for the certificate library. INVALID_ARGUMENT unless it is an ECDSA or RSA key. */
export function signerOf(pem: string): Signer {
  const key = createPrivateKey(pem);
  const { namedCurve: curve = '', modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  const known = CURVES[curve];
  if (known !== undefined) {
    const { namedCurve, hash } = known;
    const signingKey = key.toCryptoKey({ name: 'ECDSA', namedCurve }, false, ['sign']) as CryptoKey;
    return { signingKey, signingAlgorithm: { name: 'ECDSA', hash } };
  }
  if (key.asymmetricKeyType !== 'rsa' || modulusLength < RSA_BITS_MIN)
    throw invalid(`a CA key must be ECDSA P-256, P-384 or P-521, or RSA with at least ${RSA_BITS_MIN} bits`);
  const algorithm = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' } as const;
  return {
    signingKey: key.toCryptoKey(algorithm, false, ['sign']) as CryptoKey,
    signingAlgorithm: algorithm,
  };
}
