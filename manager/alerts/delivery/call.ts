import { once } from 'node:events';
import { Agent, type IncomingMessage, request, STATUS_CODES } from 'node:http';
import type { Clock } from '#proto/base/clock.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';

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
}

/** Makes one attempt. Returns undefined if the receiver has accepted it. Rejects only if the signal aborts. */
export type CallReceiver = (call: ReceiverCall, signal: AbortSignal) => Promise<CallFailure | undefined>;

export interface CallModules {
  readonly proxyFor: (url: URL) => URL | undefined;
  readonly clock: Pick<Clock, 'timer'>;
}

const CALL_MS_MAX = 10_000;

const REASONS: Readonly<Record<string, string>> = {
  ABORT_ERR: `it did not answer within ${CALL_MS_MAX / 1_000} seconds`,
  ECONNREFUSED: 'it refused the connection',
  ECONNRESET: 'it closed the connection without an answer',
  ENOTFOUND: 'its host name is not known',
  EAI_AGAIN: 'its host name could not be looked up',
};

/** Returns the function that calls receivers by HTTP. It follows no redirect, and reads no body. */
export function httpCaller({ proxyFor, clock }: CallModules): CallReceiver {
  return async (call, signal) => {
    const late = new AbortController();
    const cancel = clock.timer(CALL_MS_MAX, () => late.abort());
    try {
      const url = new URL(call.url);
      const agent = await agentFor(url, proxyFor(url)?.href);
      return failureOf(await statusOf(call, agent, AbortSignal.any([signal, late.signal])));
    } catch (error) {
      signal.throwIfAborted();
      const { code = 'unknown error' } = error as NodeJS.ErrnoException;
      return { error: REASONS[code] ?? `the call failed: ${code}`, isRefusal: false };
    } finally {
      cancel();
    }
  };
}

async function agentFor({ protocol }: URL, proxy: string | undefined): Promise<Agent> {
  // The timeout also ends a connection that waits for a proxy's tunnel, which no request has yet.
  const opts = {
    timeout: 2 * CALL_MS_MAX,
    ...(proxy && { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } }),
  };
  if (protocol === 'http:') return new Agent(opts);
  const [https, tls] = await Promise.all([import('node:https'), import('node:tls')]);
  return new https.Agent({ ...opts, ca: [...tls.getCACertificates(), ...tls.getCACertificates('system')] });
}

/** The agent decides between HTTP and HTTPS. */
async function statusOf(
  { method, url, headers, body }: ReceiverCall,
  agent: Agent,
  signal: AbortSignal,
): Promise<number> {
  const sent = request(url, {
    agent,
    method,
    headers: { ...headers, 'user-agent': `shoal/${SHOAL_VERSION}` },
  });
  try {
    // Destroying the request causes an error, too.
    sent.on('error', () => undefined).end(body);
    const [response] = (await once(sent, 'response', { signal })) as [IncomingMessage];
    return response.statusCode ?? 0;
  } finally {
    sent.destroy();
  }
}

function failureOf(status: number): CallFailure | undefined {
  if (status >= 200 && status < 300) return undefined;
  const advice =
    status >= 300 && status < 400 ? ': redirects are not followed, so add the final address' : '';
  const error = `it answered ${[status, STATUS_CODES[status] ?? []].flat().join(' ')}${advice}`;
  return { error, isRefusal: status >= 400 && status < 500 && status !== 429 };
}
