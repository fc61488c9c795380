import type { HostCertificate } from '#proto/types/ingress/certificate.ts';
import { wildcardOf } from '#proto/types/ingress/certificate.ts';
import type { StoreView } from '../../store/view.ts';
import { acmeSettingsOf, obstacleFor } from './acme-settings.ts';
import { isWildcard, wantedCertificates } from './wanted.ts';

/**
 * Returns the wildcard whose certificate serves a host, so that the host needs none of its own. A host also waits for the first
 * order of a wildcard, unless that has failed, or the host has a certificate already.
 */
export function coveringWildcard(view: StoreView, host: string, nowMs: number): string | undefined {
  const wanted = wantedCertificates(view);
  if (isWildcard(host) || wanted.get(host)?.isDefault !== true) return undefined;
  const wildcard = wildcardOf(host);
  const row = view.certificates.get(wildcard);
  if (isTrusted(row, nowMs) && row?.unusedSinceMs === undefined) return wildcard;
  const source = wanted.get(wildcard)?.source;
  const canCome =
    source === 'secret' || (source === 'acme' && obstacleFor(wildcard, acmeSettingsOf(view)) === undefined);
  const isFirst = row?.failure === undefined && (row?.issued?.source ?? 'cluster') === 'cluster';
  return canCome && isFirst && !isTrusted(view.certificates.get(host), nowMs) ? wildcard : undefined;
}

/** The cluster authority issues without cost, so its wildcards replace no certificate. */
function isTrusted(row: HostCertificate | undefined, nowMs: number): boolean {
  return row?.issued !== undefined && row.issued.source !== 'cluster' && row.issued.notAfterMs > nowMs;
}
