import { memoize } from '#proto/base/memoize.ts';
import { wildcardOf } from '#proto/types/ingress/certificate.ts';
import type { IngressPlan } from './ingress-plan.ts';

/**
 * Returns the hosts that each wildcard must not serve. HAProxy prefers any certificate with an ECDSA key to one with another
 * key, even a wildcard to the host's own. A change needs a reload, so only these hosts are listed.
 */
export const wildcardExceptions = memoize(
  new WeakMap<IngressPlan['certificates'], ReadonlyMap<string, readonly string[]>>(),
  (certificates) => {
    const hosts = [...certificates]
      .filter(
        ([host, pem]) => wildcardOf(host) !== host && certificates.has(wildcardOf(host)) && !hasEcdsaKey(pem),
      )
      .map(([host]) => host);
    return Map.groupBy(hosts.sort(), wildcardOf);
  },
);

/** The object identifier 1.2.840.10045.2.1, which a key in PKCS #8 has in its first bytes (RFC 5480, section 2.1.1). */
const EC_KEY = '\x2a\x86\x48\xce\x3d\x02\x01';

function hasEcdsaKey(pem: string): boolean {
  const [, start = ''] = /BEGIN PRIVATE KEY-----\s+([\w+/]{32})/.exec(pem) ?? [];
  return Buffer.from(start, 'base64').toString('latin1').includes(EC_KEY);
}
