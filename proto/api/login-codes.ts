import { createHash, timingSafeEqual, X509Certificate } from 'node:crypto';
import type { Random } from '../base/random.ts';
import type { CodeKind } from './access.ts';

/*
 * Tokens, invitations, links and cookies are `shoal_KIND_ID_SECRET_FINGERPRINT`. The prefix lets scanners find leaked ones; the fingerprint of
 * the users' authority lets a client verify the cluster before it sends the code.
 */

export interface Code {
  readonly kind: CodeKind;
  /** The id of the credential. */
  readonly id: string;
  readonly fingerprint: string;
}

const SECRET_BYTES = 32;
const CODE = /^shoal_(token|invitation|link|session)_([0-9a-z]{25})_[0-9a-f]{64}_([0-9a-f]{64})$/;

export function newCode({ kind, id, fingerprint }: Code, random: Pick<Random, 'bytes'>): string {
  return ['shoal', kind, id, Buffer.from(random.bytes(SECRET_BYTES)).toString('hex'), fingerprint].join('_');
}

/** Returns the parts of a code that are not secret; undefined if the text is no code. */
export function parseCode(text: string): Code | undefined {
  const [, kind, id = '', fingerprint = ''] = CODE.exec(text) ?? [];
  return kind === undefined ? undefined : { kind: kind as CodeKind, id, fingerprint };
}

/** Returns what the store keeps of a code. 256 random bits need no slow hash. */
export function codeDigest(text: string): string {
  return createHash('sha256').update(text).digest('base64');
}

/** Returns what the store keeps of the two halves of a session. */
export function sessionDigest(cookie: string, key: string): string {
  return codeDigest(`${cookie} ${key}`);
}

/** Compares two digests in constant time. */
export function sameDigest(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}

/** Returns the SHA-256 digest of a certificate (PEM), in hex. */
export function fingerprintOf(certificate: string): string {
  return createHash('sha256').update(new X509Certificate(certificate).raw).digest('hex');
}
