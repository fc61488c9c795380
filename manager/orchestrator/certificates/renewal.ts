import { DAY_MS, HOUR_MS, MINUTE_MS } from '#proto/base/duration.ts';
import type { Issued } from '#proto/types/ingress/certificate.ts';

/** Between two requests for advice (RFC 9773, section 4.3). */
const ADVICE_EVERY_MS = { min: MINUTE_MS, usual: 6 * HOUR_MS, max: DAY_MS };
const WARNING_MS_MAX = 21 * DAY_MS;

/** The authority's advice on a renewal. */
export interface Advice {
  readonly startMs: number;
  readonly endMs: number;
  readonly retryAfterMs: number | undefined;
}

/**
 * Returns when a certificate is renewed: as its authority advises, else at two thirds of its lifetime. Whatever the advice
 * and the dates are, a new certificate is not renewed at once, and a tenth of the lifetime is left for retries.
 */
export function renewalMsOf({ notBeforeMs, notAfterMs, obtainedAtMs, advisedRenewalMs }: Issued): number {
  const lifetimeMs = notAfterMs - notBeforeMs;
  const plannedMs = Math.min(advisedRenewalMs ?? notAfterMs - lifetimeMs / 3, notAfterMs - lifetimeMs / 10);
  const earliestMs = obtainedAtMs + Math.min(MINUTE_MS, (notAfterMs - obtainedAtMs) / 3);
  return Math.floor(Math.max(plannedMs, earliestMs));
}

/**
 * Returns the certificate with a time of renewal in the advised window, at `fraction` of it unless the earlier time still
 * fits. Without advice only the time of the next request changes.
 */
export function withAdvice(
  issued: Issued,
  advice: Advice | undefined,
  fraction: number,
  nowMs: number,
): Issued {
  const { min, usual, max } = ADVICE_EVERY_MS;
  const nextAdviceMs = nowMs + Math.min(max, Math.max(min, advice?.retryAfterMs ?? usual));
  if (advice === undefined) return { ...issued, nextAdviceMs };
  const { startMs, endMs } = advice;
  const { advisedRenewalMs: earlierMs = -1 } = issued;
  const fits = startMs <= earlierMs && earlierMs <= endMs;
  const advisedRenewalMs = fits ? earlierMs : Math.max(0, Math.floor(startMs + fraction * (endMs - startMs)));
  return { ...issued, advisedRenewalMs, nextAdviceMs };
}

/** Whether operators are warned of the certificate's end: in the last quarter of its lifetime, for three weeks at most. */
export function endsSoon({ notBeforeMs, notAfterMs }: Issued, nowMs: number): boolean {
  return notAfterMs - nowMs < Math.min(WARNING_MS_MAX, (notAfterMs - notBeforeMs) / 4);
}
