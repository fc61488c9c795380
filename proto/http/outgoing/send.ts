import { once } from 'node:events';
import type { Agent, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { AgentOptions } from 'node:https';
import { type Clock, systemClock, timerWithoutStalls } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { SHOAL_VERSION } from '../../types/version.ts';
import { retryAfterMs } from '../retry-after.ts';
import { type ProxyOpts, proxyFor } from './proxies.ts';

/* The daemon's requests to servers outside the cluster. Registries, whose bodies are streams, share `newAgent`. */

export interface OutgoingRequest {
  readonly method: string;
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | undefined;
  /** The only authorities to trust, in PEM. Without it: the public ones and those of this machine. */
  readonly roots?: string | undefined;
  /** A certificate of the client, in PEM. */
  readonly client?: { readonly cert: string; readonly key: string };
  /** For the whole exchange. */
  readonly msMax: number;
  /** A longer body fails the request. With 0, the body is not read. */
  readonly bytesMax: number;
  /** The status decides: a body that is too long or is cut off reads as empty. */
  readonly mayLoseBody?: boolean;
  /** The connection stays open for a few seconds, for a next request. */
  readonly keepsAlive?: boolean;
  readonly signal?: AbortSignal;
}

export interface OutgoingReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer<ArrayBuffer>;
  /** The wait that the header `Retry-After` asks for. */
  readonly retryAfterMs?: number | undefined;
}

/** Sends one request, and follows no redirect. Throws OutgoingError, or the reason of the signal. */
export type SendHttp = (request: OutgoingRequest) => Promise<OutgoingReply>;

export class OutgoingError extends Error {
  /** Node's code, such as ECONNREFUSED; LATE after `msMax`. */
  readonly code: string | undefined;

  constructor(code: string | undefined, message: string) {
    super(message);
    this.code = code;
  }
}

/** Below the time after which common servers close an idle connection. */
const IDLE_MS_MAX = 4_000;
/** Ends a connection that waits for a proxy's tunnel, which no request has yet. */
const TUNNEL_MS_MAX = 60_000;
/** An agent takes about 50 ms to read its authorities, so the last ones are kept. */
const AGENTS_MAX = 16;

export function httpSender(
  proxies: ProxyOpts = {},
  clock: Pick<Clock, 'timer' | 'wallMs'> = systemClock,
): SendHttp {
  const agents = new Map<string, Agent>();
  const agentFor = ({ url: text, roots, client, keepsAlive: keepAlive = false }: OutgoingRequest): Agent => {
    const url = new URL(text);
    const proxy = proxyFor(url, proxies);
    const key = JSON.stringify([url.protocol, proxy, roots, client, keepAlive]);
    const timeout = keepAlive ? IDLE_MS_MAX : TUNNEL_MS_MAX;
    const agent =
      agents.get(key) ??
      newAgent(url, proxy, {
        keepAlive,
        timeout,
        ...(url.protocol === 'https:' && tlsOptsOf(roots, client)),
      });
    agents.set(key, agent);
    if (agents.size > AGENTS_MAX) agents.delete(agents.keys().next().value as string);
    return agent;
  };
  return async (request) => {
    const { signal, msMax } = request;
    const late = new AbortController();
    const cancel = timerWithoutStalls(clock, msMax, () => late.abort());
    try {
      const reply = await exchange(
        request,
        agentFor(request),
        signal ? AbortSignal.any([signal, late.signal]) : late.signal,
      );
      return { ...reply, retryAfterMs: retryAfterMs(reply.headers['retry-after'], clock.wallMs()) };
    } catch (error) {
      signal?.throwIfAborted();
      if (late.signal.aborted) throw new OutgoingError('LATE', `no response within ${msMax / 1_000} s`);
      throw new OutgoingError((error as NodeJS.ErrnoException).code, messageOf(error));
    } finally {
      cancel();
    }
  };
}

function tlsOptsOf(roots: string | undefined, client: OutgoingRequest['client']): AgentOptions {
  const { createSecureContext, getCACertificates } = process.getBuiltinModule('node:tls');
  const ca = roots ?? [...getCACertificates(), ...getCACertificates('system')];
  return { secureContext: createSecureContext({ ca, ...client }) };
}

/** Returns the agent for a URL's protocol. Node's own proxy settings lack some rules of `NO_PROXY`, which `proxyFor` applies. */
export function newAgent({ protocol }: URL, proxy: URL | undefined, opts: AgentOptions): Agent {
  const { Agent } = process.getBuiltinModule(protocol === 'https:' ? 'node:https' : 'node:http');
  return new Agent({
    ...opts,
    ...(proxy && { proxyEnv: { HTTP_PROXY: proxy.href, HTTPS_PROXY: proxy.href } }),
  });
}

async function exchange(request: OutgoingRequest, agent: Agent, signal: AbortSignal): Promise<OutgoingReply> {
  const { method, url, headers, body, bytesMax, mayLoseBody } = request;
  // The agent decides between HTTP and HTTPS.
  const call = process
    .getBuiltinModule('node:http')
    .request(url, { agent, method, signal, headers: { 'user-agent': `shoal/${SHOAL_VERSION}`, ...headers } });
  // An error after the headers also ends the reading of the body.
  call.on('error', () => undefined).end(body);
  const [reply] = (await once(call, 'response', { signal })) as [IncomingMessage];
  const head = { status: reply.statusCode ?? 0, headers: reply.headers };
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of bytesMax > 0 ? reply : []) {
      bytes += (chunk as Buffer).length;
      if (bytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`);
      chunks.push(chunk as Buffer);
    }
    return { ...head, body: Buffer.concat(chunks) };
  } catch (error) {
    if (!mayLoseBody) throw error;
    return { ...head, body: Buffer.alloc(0) };
  } finally {
    if (!reply.readableEnded) call.destroy();
  }
}
