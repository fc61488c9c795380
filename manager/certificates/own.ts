import { invalid, messageOf } from '#proto/base/errors.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { SecretOrConfigSpec } from '#proto/types/specs.ts';
import { type KeyedChain, readKeyedChain, refuseOtherHost, textOf } from './pem.ts';

/* Certificates that users keep in secrets. */

type Secret = Pick<SecretOrConfigSpec, 'name' | 'data'>;

export interface OwnSecrets {
  readonly certificate: Secret;
  /** Absent if `certificate` has the key, too. */
  readonly key?: Secret | undefined;
}

/** The clock of an authority may be ahead of the leader's. */
const CLOCK_SKEW_MS = 5 * 60_000;

/** One secret may serve a thousand hosts, and parsing takes milliseconds. */
const readerFor = memoize(new WeakMap<Uint8Array, (key: Uint8Array) => KeyedChain>(), (chain) =>
  memoize(new WeakMap<Uint8Array, KeyedChain>(), (key) => readKeyedChain(textOf(chain), textOf(key))),
);

/** Returns the certificate in the secrets. Throws INVALID_ARGUMENT, with their names, unless it can serve all hosts now. */
export function checkOwnCertificate(
  secrets: OwnSecrets,
  hosts: readonly string[],
  nowMs: number,
): KeyedChain {
  const { certificate, key } = secrets;
  try {
    const read = readerFor(certificate.data)((key ?? certificate).data);
    for (const host of hosts) refuseOtherHost(read, host);
    refuseOutsideLifetime(read.fields, nowMs);
    return read;
  } catch (error) {
    const withKey = key === undefined ? '' : ` with the key in secret ${key.name}`;
    throw invalid(`secret ${certificate.name}${withKey} cannot be used: ${messageOf(error)}`);
  }
}

function refuseOutsideLifetime({ notBeforeMs, notAfterMs }: KeyedChain['fields'], nowMs: number): void {
  if (notAfterMs <= nowMs) throw invalid(`the certificate expired at ${new Date(notAfterMs).toISOString()}`);
  if (notBeforeMs > nowMs + CLOCK_SKEW_MS)
    throw invalid(`the certificate is not valid before ${new Date(notBeforeMs).toISOString()}`);
}
