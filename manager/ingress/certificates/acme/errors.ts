import { messageOf } from '#proto/base/errors.ts';
import type { FailureKind } from '#proto/types/ingress/certificate.ts';
import type { FailedAttempt } from '../../../orchestrator/certificates/retries.ts';
import { DnsProviderError } from '../../dns/providers/provider.ts';

interface Details {
  readonly retryAfterMs?: number | undefined;
  /** The last word of the problem's type, such as `rateLimited` (RFC 8555, section 6.7). */
  readonly problem?: string | undefined;
  /** Attempts for other hosts would fail likewise. */
  readonly isGeneral?: boolean;
}

/** A failed attempt to get a certificate. */
export class AcmeError extends Error implements FailedAttempt {
  readonly kind: FailureKind;
  readonly retryAfterMs: number | undefined;
  readonly problem: string | undefined;
  readonly isGeneral: boolean;

  constructor(
    kind: FailureKind,
    message: string,
    { retryAfterMs, problem, isGeneral = false }: Details = {},
  ) {
    super(message);
    this.name = 'AcmeError';
    this.kind = kind;
    this.retryAfterMs = retryAfterMs;
    this.problem = problem;
    this.isGeneral = isGeneral;
  }
}

/** Returns any error as an AcmeError. One of another class, such as a failed write, counts as a passing failure. */
export function asAcmeError(error: unknown): AcmeError {
  if (error instanceof AcmeError) return error;
  if (error instanceof DnsProviderError)
    return new AcmeError('unready', `cannot set the challenge's TXT record: ${error.message}`, {
      retryAfterMs: error.retryAfterMs,
    });
  return new AcmeError('unavailable', messageOf(error));
}

/** Throws the error as one that concerns all hosts. */
export function throwAsGeneral(error: unknown): never {
  const { kind, message, retryAfterMs, problem } = asAcmeError(error);
  throw new AcmeError(kind, message, { retryAfterMs, problem, isGeneral: true });
}

export function isRefusal(error: unknown): boolean {
  return error instanceof AcmeError && error.kind === 'refused';
}

/** The words with which the status of a host begins if its challenges cannot reach a node. */
export const LEADS_ELSEWHERE = 'the name does not lead to this cluster';
