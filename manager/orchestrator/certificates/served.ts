import type { HostCertificate } from '#proto/types/ingress/certificate.ts';
import type { StoreView } from '../../store/view.ts';

/*
 * What ingress nodes get of the tables `certificate` and `issuer`. Certificates from secrets are rows like all others: the
 * leader checks and copies them. Pure.
 */

/** The id of the certificate for clients that name no known host. No host has this name (RFC 6761, section 6.4). */
export const DEFAULT_HOST = 'default.invalid';

/** Returns chain and key in PEM; undefined if the row has no certificate, or no route has its host. */
export function servedPemOf(row: HostCertificate | undefined): string | undefined {
  if (row?.issued === undefined || row.unusedSinceMs !== undefined) return undefined;
  return row.issued.chain + row.issued.key;
}

/** Returns the thumbprint with which nodes answer HTTP-01 challenges; undefined before the first order. */
export function acmeThumbprintOf({ issuers }: Pick<StoreView, 'issuers'>): string | undefined {
  return issuers.get('acme')?.thumbprint;
}
