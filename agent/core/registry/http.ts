import type { Agent as HttpAgent } from 'node:http';
import {
  type Agent,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from 'node:http';
import { request as httpsRequest } from 'node:https';
import { pipeline } from 'node:stream/promises';
import type { SecureContext } from 'node:tls';
import { ShoalError } from '#proto/base/errors.ts';
import type { ProxyOpts } from '#proto/http/outgoing/proxies.ts';
import { proxyFor } from '#proto/http/outgoing/proxies.ts';
import { newAgent } from '#proto/http/outgoing/send.ts';
import { readDocument } from '../image/transfer/source.ts';
import type { RegistryCertificates } from './certificates.ts';
import { dialError } from './dial-error.ts';
import type { TrustStore } from './trust-store.ts';

export interface HttpRequest {
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly url: URL;
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * The request body. Without a `content-length` header it is sent in chunks. A function can provide the body again if
   * the request is repeated.
   */
  readonly body?: (() => AsyncIterable<Uint8Array>) | Uint8Array;
  readonly signal?: AbortSignal | undefined;
  /** Returns the `Authorization` header for another host to which the request is redirected. */
  readonly authorizationFor?: (url: URL) => Promise<string | undefined>;
  /** The body has credentials, so the request follows no redirect to another host. */
  readonly hasSecretBody?: boolean;
}

export interface HttpResponse {
  /** Where the response comes from, if the request was redirected. */
  readonly redirectedTo?: URL;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The response body. Either read it or call `drop`, otherwise the connection stays in use. */
  readonly body: AsyncIterable<Uint8Array>;
  /** Reads the whole body into memory. INVALID_ARGUMENT if it exceeds the limit for documents. */
  bytes(): Promise<Buffer>;
  /** Ignores the body. */
  drop(): void;
}

/** Sends one request. UNAVAILABLE with Docker's message if the connection fails. */
export type HttpSend = (request: HttpRequest) => Promise<HttpResponse>;

export type HttpOpts = Omit<HttpAgentPoolOpts, 'idleMsMax'> & {
  /** Maximum time that a server may send nothing during a download. */
  readonly idleMsMax?: number;
};

const REDIRECTS_MAX = 10;
/** Limit for reading an ignored body. Larger than the usual error and redirect pages. */
const DROPPED_BYTES_MAX = 64 * 1024;
const IDLE_MS_MAX = 60_000;
/**
 * Time limit for the response to an upload. A registry responds after it has stored the content, which takes minutes
 * for a large layer; Docker has no limit at all. If the host fails, TCP keep-alive detects it earlier.
 */
const UPLOAD_MS_MAX = 3_600_000;
const USER_AGENT = 'shoal';

/** HTTP client with keep-alive connections. It follows redirects, but does not send credentials to another host. */
export class HttpClient implements Disposable {
  readonly #agents: HttpAgentPool;
  readonly #idleMsMax: number;

  constructor({ idleMsMax = IDLE_MS_MAX, ...opts }: HttpOpts = {}) {
    this.#idleMsMax = idleMsMax;
    this.#agents = new HttpAgentPool({ ...opts, idleMsMax });
  }

  /** Returns the proxy for a URL, for programs that send requests themselves; undefined for a direct connection. */
  proxyOf(url: URL): URL | undefined {
    return this.#agents.proxyOf(url);
  }

  readonly send: HttpSend = async (request) => {
    let { url, headers = {} } = request;
    for (let redirects = 0; ; redirects++) {
      const response = await this.#sendOnce({ ...request, url, headers });
      const next = redirectOf(request.method, url, response);
      if (!next) return redirects === 0 ? response : { ...response, redirectedTo: url };
      response.drop();
      if (redirects === REDIRECTS_MAX)
        throw new ShoalError('UNAVAILABLE', `${url.host}: stopped after ${REDIRECTS_MAX} redirects`);
      if (!mayShareCredentials(url, next)) headers = await headersFor(next, request);
      url = next;
    }
  };

  async #sendOnce(request: HttpRequest): Promise<HttpResponse> {
    const agent = this.#agents.agentFor(request.url);
    try {
      return responseOf(await this.#exchange(request, agent));
    } catch (error) {
      request.signal?.throwIfAborted();
      throw dialError(error, request.method, request.url);
    }
  }

  #exchange({ method, url, headers, body, signal }: HttpRequest, agent: Agent): Promise<IncomingMessage> {
    const opts = {
      method,
      headers: { 'user-agent': USER_AGENT, ...headers },
      agent,
      ...(signal && { signal }),
    };
    const isStoring = method === 'PUT' || method === 'PATCH';
    return new Promise((resolve, reject) => {
      const request = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, opts);
      request.on('error', reject);
      request.once('response', (message) => {
        // A response before the end of the upload is a refusal: do not send the rest.
        if (!request.writableEnded) message.once('end', () => request.destroy());
        resolve(message);
      });
      request.setTimeout(isStoring ? UPLOAD_MS_MAX : this.#idleMsMax, () => {
        request.destroy(Object.assign(new Error('timeout'), { code: 'ETIMEDOUT' }));
      });
      if (typeof body === 'function') pipeline(body(), request).catch(reject);
      else request.end(body);
    });
  }

  [Symbol.dispose](): void {
    this.#agents[Symbol.dispose]();
  }
}

/**
 * Returns the URL that a response redirects to; undefined if it is not a redirect for this method. Methods other than
 * GET and HEAD follow only 307 and 308, which keep the method.
 */
function redirectOf(
  method: HttpRequest['method'],
  url: URL,
  { status, headers }: HttpResponse,
): URL | undefined {
  const isFetch = method === 'GET' || method === 'HEAD';
  const { location } = headers;
  if (location === undefined || !(isFetch ? [301, 302, 303, 307, 308] : [307, 308]).includes(status))
    return undefined;
  const next = URL.parse(location, url.href);
  if (next) return next;
  throw new ShoalError('UNAVAILABLE', `${url.host} redirects to an invalid URL: ${location}`);
}

/**
 * Returns whether credentials for one URL may be sent to another: only to the same host, and never from HTTPS to HTTP.
 */
export function mayShareCredentials(from: URL, to: URL): boolean {
  return from.host === to.host && (from.protocol === to.protocol || to.protocol === 'https:');
}

function responseOf(message: IncomingMessage): HttpResponse {
  return {
    status: message.statusCode ?? 0,
    headers: message.headers,
    body: message as AsyncIterable<Uint8Array>,
    bytes: () => readDocument(message as AsyncIterable<Uint8Array>),
    drop: () => dropRest(message),
  };
}

/** Drains a response, so that its connection can be reused. If too much is left, closes the connection instead. */
function dropRest(message: IncomingMessage): void {
  let bytes = 0;
  message.on('error', () => undefined);
  message.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > DROPPED_BYTES_MAX) message.destroy();
  });
}

/** Returns the headers of a request for another host. */
async function headersFor(url: URL, request: HttpRequest): Promise<Record<string, string>> {
  if (request.hasSecretBody)
    throw new ShoalError(
      'UNAVAILABLE',
      `${request.url.host} redirects a login to ${url.origin}, which must not get its credentials`,
    );
  const others = Object.entries(request.headers ?? {}).filter(
    ([name]) => name.toLowerCase() !== 'authorization',
  );
  const authorization = await request.authorizationFor?.(url);
  return { ...Object.fromEntries(others), ...(authorization !== undefined && { authorization }) };
}

export interface HttpAgentPoolOpts {
  /** Accept any server certificate. */
  readonly insecure?: boolean;
  /** The trusted certificate authorities; default: those built into Node. */
  readonly trust?: TrustStore;
  /**
   * Certificates configured for one registry host. Its authorities are also trusted for hosts that the registry
   * redirects to; its client certificates are sent only to the registry itself.
   */
  readonly registry?: { readonly host: string; readonly certificates: RegistryCertificates };
  readonly proxies?: ProxyOpts;
  /** Closes a connection that receives no data for this time. */
  readonly idleMsMax: number;
}

/** Keep-alive connection pools, one for each combination of protocol, proxy and certificates. */
export class HttpAgentPool implements Disposable {
  readonly #opts: HttpAgentPoolOpts;
  readonly #kept = new Map<string, HttpAgent>();

  constructor(opts: HttpAgentPoolOpts) {
    this.#opts = opts;
  }

  proxyOf(url: URL): URL | undefined {
    return proxyFor(url, this.#opts.proxies);
  }

  agentFor(url: URL): HttpAgent {
    const proxy = this.proxyOf(url);
    const isRegistry = url.host === this.#opts.registry?.host;
    const key = [url.protocol, isRegistry, proxy ?? ''].join(' ');
    const cached = this.#kept.get(key);
    if (cached) return cached;
    const agent = this.#createAgent(url, isRegistry, proxy);
    this.#kept.set(key, agent);
    return agent;
  }

  #createAgent(url: URL, isRegistry: boolean, proxy: URL | undefined): HttpAgent {
    const { insecure, idleMsMax } = this.#opts;
    const secureContext =
      url.protocol === 'https:' && !insecure ? this.#secureContext(isRegistry) : undefined;
    const tls = insecure ? { rejectUnauthorized: false } : secureContext && { secureContext };
    return newAgent(url, proxy, { keepAlive: true, maxSockets: 16, timeout: idleMsMax, ...tls });
  }

  #secureContext(isRegistry: boolean): SecureContext | undefined {
    const { trust, registry } = this.#opts;
    if (!registry) return trust?.defaultContext;
    const { certificates } = registry;
    return trust?.contextWith(isRegistry ? certificates : { ...certificates, clients: [] });
  }

  [Symbol.dispose](): void {
    for (const agent of this.#kept.values()) agent.destroy();
    this.#kept.clear();
  }
}
