import { HOUR_MS, MINUTE_MS } from '#proto/base/duration.ts';
import type { FailureKind, IssueFailure } from '#proto/types/ingress/certificate.ts';
import type { AcmeSettings } from './acme-settings.ts';

/** Each delay is `factor` times the one before. */
const DELAYS: Readonly<Record<FailureKind, { firstMs: number; factor: number; maxMs: number }>> = {
  unready: { firstMs: 5_000, factor: 2, maxMs: 5 * MINUTE_MS },
  unavailable: { firstMs: 5_000, factor: 2, maxMs: 15 * MINUTE_MS },
  // Let's Encrypt allows five failed validations of a name in an hour. These delays make four.
  refused: { firstMs: MINUTE_MS, factor: 4, maxMs: 6 * HOUR_MS },
  limited: { firstMs: 5_000, factor: 2, maxMs: HOUR_MS },
};
/** The longest limit of Let's Encrypt lasts a week. */
const RETRY_AFTER_MS_MAX = 7 * 24 * HOUR_MS;
const MESSAGE_CHARS_MAX = 600;

export interface FailedAttempt {
  readonly kind: FailureKind;
  readonly message: string;
  /** The authority's Retry-After. */
  readonly retryAfterMs?: number | undefined;
}

/** Returns the record of a failed attempt, with the time of the next one. */
export function failureAfter(
  before: IssueFailure | undefined,
  { kind, message, retryAfterMs = 0 }: FailedAttempt,
  inputs: string,
  nowMs: number,
): IssueFailure {
  const count = before?.kind === kind && before.inputs === inputs ? before.count + 1 : 1;
  const { firstMs, factor, maxMs } = DELAYS[kind];
  const delayMs = Math.max(
    Math.min(firstMs * factor ** (count - 1), maxMs),
    Math.min(retryAfterMs, RETRY_AFTER_MS_MAX),
  );
  // The words of an authority reach terminals and logs.
  const line = message
    .replace(/[\s\p{C}]+/gu, ' ')
    .trim()
    .slice(0, MESSAGE_CHARS_MAX)
    .toWellFormed();
  return { kind, message: line, count, atMs: nowMs, retryAtMs: nowMs + delayMs, inputs };
}

/** Returns the `inputs` of a failure. An authority's limit holds whatever else the operator changes. */
export function inputsOf(kind: FailureKind, acme: AcmeSettings): string {
  return kind === 'limited' ? acme.directory : acme.inputs;
}

/** Returns the failure if it happened with the present settings. */
export function maybeCurrent(
  failure: IssueFailure | undefined,
  acme: AcmeSettings,
): IssueFailure | undefined {
  return failure !== undefined && failure.inputs === inputsOf(failure.kind, acme) ? failure : undefined;
}

/** Returns the time before which no attempt is made; 0 without a failure, or if the clock was far ahead when it happened. */
export function retryAtMsOf(failure: IssueFailure | undefined, nowMs: number): number {
  return failure === undefined || failure.atMs > nowMs + HOUR_MS ? 0 : failure.retryAtMs;
}
