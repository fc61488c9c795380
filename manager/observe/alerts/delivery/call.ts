import { STATUS_CODES } from 'node:http';
import type { SendHttp } from '#proto/http/outgoing/send.ts';

export interface ReceiverCall {
  readonly method: 'GET' | 'POST';
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

export interface CallFailure {
  /** Contains no part of the address or of the answer, which may repeat the address. */
  readonly error: string;
  /** The receiver has refused this message, and may accept another. */
  readonly isRefusal: boolean;
  /** The receiver asks for this pause. */
  readonly retryAfterMs?: number;
}

/** Makes one attempt. Returns undefined if the receiver has accepted it. Rejects only if the signal aborts. */
export type CallReceiver = (call: ReceiverCall, signal: AbortSignal) => Promise<CallFailure | undefined>;

const CALL_MS_MAX = 10_000;
const RETRY_AFTER_MS_MAX = 15 * 60_000;

const REASONS: Readonly<Record<string, string>> = {
  LATE: `it did not respond within ${CALL_MS_MAX / 1_000} seconds`,
  ECONNREFUSED: 'it refused the connection',
  ECONNRESET: 'it closed the connection without a response',
  ENOTFOUND: 'its host name is not known',
  EAI_AGAIN: 'its host name could not be looked up',
};

/** Returns the function that calls receivers by HTTP. It follows no redirect, and reads no body. */
export function httpCaller(sendHttp: SendHttp): CallReceiver {
  return async (call, signal) => {
    try {
      const { status, retryAfterMs = 0 } = await sendHttp({
        ...call,
        msMax: CALL_MS_MAX,
        bytesMax: 0,
        signal,
      });
      const failure = failureOf(status);
      return (
        failure && {
          ...failure,
          ...(retryAfterMs > 0 && { retryAfterMs: Math.min(retryAfterMs, RETRY_AFTER_MS_MAX) }),
        }
      );
    } catch (error) {
      signal.throwIfAborted();
      const { code = 'unknown error' } = error as NodeJS.ErrnoException;
      return { error: REASONS[code] ?? `the call failed: ${code}`, isRefusal: false };
    }
  };
}

function failureOf(status: number): CallFailure | undefined {
  if (status >= 200 && status < 300) return undefined;
  const advice =
    status >= 300 && status < 400 ? ': redirects are not followed, so add the final address' : '';
  const error = `it responded with ${[status, STATUS_CODES[status] ?? []].flat().join(' ')}${advice}`;
  return { error, isRefusal: status >= 400 && status < 500 && status !== 429 };
}
