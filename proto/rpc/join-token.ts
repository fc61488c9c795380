import { createHash, X509Certificate } from 'node:crypto';
import { invalid } from '../base/errors.ts';

const PREFIX = 'SWMTKN-1';
const DIGEST_CHARS = 50;
export const SECRET_CHARS = 25;
const SHAPE = new RegExp(`^${PREFIX}-([0-9a-z]{${DIGEST_CHARS}})-([0-9a-z]{${SECRET_CHARS}})$`);

/**
 * A join token, `SWMTKN-1-<digest>-<secret>`: identifies the cluster's root certificate and grants the right to join.
 */
export interface JoinToken {
  /** The rootDigest() of the cluster's root certificate. */
  readonly digest: string;
  readonly secret: string;
}

export function formatJoinToken(token: JoinToken): string {
  return `${PREFIX}-${token.digest}-${token.secret}`;
}

/** INVALID_ARGUMENT if the text is not a join token. */
export function parseJoinToken(text: string): JoinToken {
  const [, digest, secret] = SHAPE.exec(text.trim()) ?? [];
  if (digest === undefined || secret === undefined)
    throw invalid(
      'invalid join token: expected SWMTKN-1-…, as "docker swarm join-token worker" shows it on a manager',
    );
  return { digest, secret };
}

/** Returns the SHA-256 digest of a PEM certificate as 50 digits in base 36, as in join tokens. */
export function rootDigest(certificate: string): string {
  return base36(createHash('sha256').update(new X509Certificate(certificate).raw).digest(), DIGEST_CHARS);
}

/** Encodes bytes as one big-endian number in base 36, padded with zeros to `chars` digits. */
export function base36(bytes: Uint8Array, chars: number): string {
  return BigInt(`0x${Buffer.from(bytes).toString('hex')}`)
    .toString(36)
    .padStart(chars, '0');
}
