import { domainToASCII } from 'node:url';
import type { Clock } from '#proto/base/clock.ts';
import { type Route, route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import { type CertificateStatus, certificateStatuses } from '../../certificates/status.ts';
import type { Handlers } from '../handlers.ts';

/** An item of the reply of GET /shoal/certificates. `CertificateStatus` describes the fields; times are in RFC 3339. */
export interface CertificateView {
  readonly Host: string;
  readonly State: CertificateStatus['state'];
  readonly Source: CertificateStatus['source'];
  readonly Provisional: boolean;
  readonly Issuer?: string;
  readonly NotAfter?: string;
  readonly RenewAt?: string;
  readonly RetryAt?: string;
  readonly Message?: string;
}

/** The reply of GET /shoal/certificates/root. */
export interface RootView {
  /** PEM. */
  readonly Certificate: string;
}

/** Returns the routes for the certificates of HTTP routes. No reply contains a key. */
export function certificateRoutes({ reads, writes }: Handlers, clock: Pick<Clock, 'wallMs'>): Route[] {
  return [
    route(
      'GET /shoal/certificates',
      'view',
      reads((view) =>
        json(certificateStatuses(view, clock.wallMs()).map(([host, status]) => viewOf(host, status))),
      ),
      'Lists the hosts of routes with the state of their certificates.',
    ),
    route(
      'GET /shoal/certificates/root',
      'view',
      writes(async ({ control }) =>
        json({ Certificate: await control.certificates.root() } satisfies RootView),
      ),
      'Returns the root certificate of the cluster authority, in PEM.',
    ),
    route(
      'POST /shoal/certificates/{name}/renew',
      'deploy',
      writes(async ({ control }, { ref }) => {
        await control.certificates.renew(domainToASCII(ref).replace(/\.$/, '') || ref);
        return emptyReply();
      }),
      'Has the leader get a new certificate for a host now, or try again after a failure.',
    ),
  ];
}

function viewOf(host: string, status: CertificateStatus): CertificateView {
  const { issuerName, notAfterMs, renewAtMs, retryAtMs, message } = status;
  return {
    Host: host,
    State: status.state,
    Source: status.source,
    Provisional: status.isProvisional,
    ...(issuerName !== undefined && { Issuer: issuerName }),
    ...(notAfterMs !== undefined && { NotAfter: new Date(notAfterMs).toISOString() }),
    ...(renewAtMs !== undefined && { RenewAt: new Date(renewAtMs).toISOString() }),
    ...(retryAtMs !== undefined && { RetryAt: new Date(retryAtMs).toISOString() }),
    ...(message !== undefined && { Message: message }),
  };
}
