import type { CertificateStatus } from '../../certificates/status.ts';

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
  readonly Note?: string;
  readonly Wildcard?: string;
}

export function certificateView(host: string, status: CertificateStatus): CertificateView {
  const { issuerName, notAfterMs, renewAtMs, retryAtMs, message, note, wildcard } = status;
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
    ...(note !== undefined && { Note: note }),
    ...(wildcard !== undefined && { Wildcard: wildcard }),
  };
}
