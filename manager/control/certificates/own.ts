import { invalid, messageOf } from '#proto/base/errors.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { SecretOrConfigSpec } from '#proto/types/specs.ts';
import type { WantedFromSecret } from '../../orchestrator/certificates/wanted.ts';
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

/** A certificate in a secret that comes without its issuer's. */
export interface BareCertificate {
  readonly warning: string;
  /** It says where its issuer's certificate can be fetched, as those of public authorities do. A private root may issue directly. */
  readonly hasIntermediate: boolean;
}

/** Returns undefined if the secrets have the issuer's certificate, or cannot be used. */
export function maybeBare({
  secrets: [certificate, key = certificate],
}: WantedFromSecret): BareCertificate | undefined {
  if (typeof certificate !== 'object' || typeof key !== 'object') return undefined;
  try {
    const { leaf, lacksIssuer, fields } = readerFor(certificate.spec.data)(key.spec.data);
    if (!lacksIssuer) return undefined;
    return {
      warning: `secret ${certificate.spec.name} lacks the certificate of the issuer "${fields.issuerName}". If that is an intermediate, many clients cannot verify the host: add it to the secret, as in fullchain.pem`,
      hasIntermediate: leaf.infoAccess?.includes('CA Issuers') ?? false,
    };
  } catch {
    return undefined;
  }
}
