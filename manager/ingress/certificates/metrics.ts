import type { Clock } from '#proto/base/clock.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import { certificateStatuses } from '../../control/certificates/status.ts';
import type { Store } from '../../store/view.ts';

export interface CertificateMetricsModules {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly metrics: Metrics;
}

/** Exports the metrics of the certificates of routes. They are computed at each scrape, and end with the dispose. */
export function observeCertificates({ store, clock, metrics }: CertificateMetricsModules): Disposable {
  const expiry = metrics.gauge(
    'shoal_certificate_expiry_timestamp_seconds',
    'End of the certificate that is served for a host, in seconds since 1970',
    ['host', 'source'],
  );
  const valid = metrics.gauge(
    'shoal_certificate_valid',
    '1 if a host has a valid certificate from the source that its route asks for, else 0',
    ['host', 'source'],
  );
  const reset = (): void => {
    for (const gauge of [expiry, valid]) gauge.reset?.();
  };
  const end = metrics.onScrape(() => {
    reset();
    for (const [host, { source, state, notAfterMs }] of certificateStatuses(store.view(), clock.wallMs())) {
      if (notAfterMs !== undefined) expiry.set(notAfterMs / 1_000, { host, source });
      valid.set(state === 'valid' ? 1 : 0, { host, source });
    }
  });
  return {
    [Symbol.dispose]() {
      end();
      reset();
    },
  };
}
