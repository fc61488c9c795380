import type { CertificateView } from '#proto/api/ingress.ts';
import type { CertificateStatus } from '../../control/certificates/status.ts';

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
