/**
 * All failure codes, with their HTTP status (Engine API) and gRPC status. `retry` tells whether the same request may
 * succeed later without a change by the user.
 */
export const FAILURES = {
  INVALID_ARGUMENT: { http: 400, grpc: 'INVALID_ARGUMENT', retry: false },
  FAILED_PRECONDITION: { http: 400, grpc: 'FAILED_PRECONDITION', retry: false },
  UNAUTHENTICATED: { http: 401, grpc: 'UNAUTHENTICATED', retry: false },
  FORBIDDEN: { http: 403, grpc: 'PERMISSION_DENIED', retry: false },
  NOT_FOUND: { http: 404, grpc: 'NOT_FOUND', retry: false },
  CONFLICT: { http: 409, grpc: 'ALREADY_EXISTS', retry: false },
  NOT_MODIFIED: { http: 304, grpc: 'ALREADY_EXISTS', retry: false },
  /**
   * The object has changed since the version that the caller named. HTTP 500 as in Docker, whose tools match the
   * message.
   */
  OUT_OF_SEQUENCE: { http: 500, grpc: 'ABORTED', retry: true },
  NOT_IMPLEMENTED: { http: 501, grpc: 'UNIMPLEMENTED', retry: false },
  RESOURCE_EXHAUSTED: { http: 500, grpc: 'RESOURCE_EXHAUSTED', retry: true },
  /** The caller has failed to log in too often. */
  TOO_MANY_REQUESTS: { http: 429, grpc: 'RESOURCE_EXHAUSTED', retry: true },
  /** No leader, no quorum, an unreachable peer, or a node that is stopping. */
  UNAVAILABLE: { http: 503, grpc: 'UNAVAILABLE', retry: true },
  /** This node is not a manager, or its store is locked (Engine API: 503). */
  NOT_MANAGER: { http: 503, grpc: 'FAILED_PRECONDITION', retry: false },
  DEADLINE_EXCEEDED: { http: 500, grpc: 'DEADLINE_EXCEEDED', retry: true },
  CANCELLED: { http: 499, grpc: 'CANCELLED', retry: false },
  INTERNAL: { http: 500, grpc: 'INTERNAL', retry: false },
} as const;

export type FailureCode = keyof typeof FAILURES;

/** Tells apart failures of one code, for callers in the same thread. */
type Subcode = 'no-container' | 'no-leader' | 'no-user' | 'worker-tag' | 'wrong-key';

export function subcodeOf(error: unknown): Subcode | undefined {
  return error instanceof ShoalError ? error.subcode : undefined;
}

/**
 * An expected failure that is shown to the user. The message names the object, what was expected, what was found, and
 * what to do. Where a Docker client shows the message, it is Docker's own text.
 */
export class ShoalError extends Error {
  readonly code: FailureCode;
  declare readonly subcode?: Subcode;

  constructor(code: FailureCode, message: string, options?: ErrorOptions & { readonly subcode?: Subcode }) {
    super(message, options);
    this.name = 'ShoalError';
    this.code = code;
    if (options?.subcode) this.subcode = options.subcode;
  }
}

/** Returns the error for a valid request that the present state does not allow. */
export function refused(message: string, options?: ErrorOptions): ShoalError {
  return new ShoalError('FAILED_PRECONDITION', message, options);
}

/** Returns the error for a request or setting that is not valid. */
export function invalid(message: string, options?: ErrorOptions): ShoalError {
  return new ShoalError('INVALID_ARGUMENT', message, options);
}

/** Returns the failure code of any thrown value; INTERNAL unless it is a ShoalError. */
export function codeOf(error: unknown): FailureCode {
  return error instanceof ShoalError ? error.code : 'INTERNAL';
}

/** Returns the message of any thrown value. */
export function messageOf(error: unknown): string {
  // The message of a SuppressedError names no cause. Browsers lack the class.
  if (error instanceof Error && 'suppressed' in error && 'error' in error)
    return `${messageOf(error.suppressed)}; the cleanup has failed, too: ${messageOf(error.error)}`;
  return error instanceof Error ? error.message : String(error);
}

/** Whether a write has failed because the reader has gone, as `head` does. */
export function isClosedPipe({ code }: { readonly code?: string | undefined }): boolean {
  return code === 'EPIPE' || code === 'ECONNRESET';
}
