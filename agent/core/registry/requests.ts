import type { Clock } from '#proto/base/clock.ts';
import { retryAfterMs } from '#proto/http/retry-after.ts';
import type { RegistryAuth } from '../engine.ts';
import { Authorizer, type Scope } from './auth.ts';
import { type RegistryError, registryError } from './errors.ts';
import { type HttpRequest, type HttpResponse, type HttpSend, mayShareCredentials } from './http.ts';

export interface RequestModules {
  readonly send: HttpSend;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs' | 'sleep'>;
  /** Called when a request starts to wait after a `Retry-After` response. The result is disposed when the wait ends. */
  readonly onBusy?: (answer: RegistryError) => Disposable;
}

/**
 * Limits for waiting when a registry asks for it: number of waits for one request, and length of one wait. Beyond them
 * the request fails.
 */
const WAITS_MAX = 5;
const WAIT_MS_MAX = 60_000;

/** Other hosts that may ask for a token. */
const OTHER_HOSTS_MAX = 10;

/**
 * Sends requests to one registry and authenticates them. Another host to which it redirects gets an anonymous token of its own:
 * neither that host nor its authorization server sees the credentials.
 */
export class RegistryRequests {
  readonly #endpoint: URL;
  readonly #modules: RequestModules;
  readonly #authorizer: Authorizer;
  /** By origin. */
  readonly #others = new Map<string, Authorizer>();

  constructor(endpoint: URL, credentials: RegistryAuth, modules: RequestModules) {
    this.#endpoint = endpoint;
    this.#modules = modules;
    this.#authorizer = new Authorizer(credentials, modules);
  }

  /** Checks that the registry responds, with or without access, and stores its authentication challenge. */
  async probe(signal?: AbortSignal): Promise<void> {
    const request: HttpRequest = { method: 'GET', url: new URL('/v2/', this.#endpoint), signal };
    const response = await this.#sendWithRetryAfter(request);
    if (response.status !== 200 && response.status !== 401) throw await registryError(request, response);
    if (response.status === 401) this.#challengerOf(request, response)?.acceptChallenge(response);
    response.drop();
  }

  /**
   * Sends a request. After a 401 response, repeats it once for each host with new authorization, as the token may have expired.
   * Throws RegistryError if the registry refuses the request.
   */
  async send(request: HttpRequest, scopes: readonly Scope[]): Promise<HttpResponse> {
    const challengers = new Set<Authorizer>();
    for (;;) {
      const response = await this.#sendOnce(request, scopes);
      if (response.status < 300) return response;
      const challenger = response.status === 401 ? this.#challengerOf(request, response) : undefined;
      if (challenger === undefined || challengers.has(challenger) || !challenger.acceptChallenge(response))
        throw await registryError(request, response);
      challengers.add(challenger);
      response.drop();
    }
  }

  /** Returns the authorizer of the host that has responded. */
  #challengerOf(
    request: HttpRequest,
    { redirectedTo: url = request.url }: HttpResponse,
  ): Authorizer | undefined {
    if (mayShareCredentials(this.#endpoint, url)) return this.#authorizer;
    if (this.#others.size < OTHER_HOSTS_MAX)
      this.#others.getOrInsertComputed(url.origin, () => new Authorizer({}, this.#modules));
    return this.#others.get(url.origin);
  }

  async #sendOnce(request: HttpRequest, scopes: readonly Scope[]): Promise<HttpResponse> {
    const authorizationFor = async (url: URL): Promise<string | undefined> => {
      if (mayShareCredentials(this.#endpoint, url))
        return await this.#authorizer.header(scopes, request.signal);
      // The repository may have another name there.
      const other = this.#others.get(url.origin);
      return await other?.header(other.challengedScopes ?? scopes, request.signal);
    };
    const authorization = await authorizationFor(request.url);
    const headers = { ...request.headers, ...(authorization !== undefined && { authorization }) };
    return await this.#sendWithRetryAfter({ ...request, headers, authorizationFor });
  }

  /** Sends a request. If the registry is busy and names a time (`Retry-After`), waits and sends it again. */
  async #sendWithRetryAfter(request: HttpRequest): Promise<HttpResponse> {
    const { send, clock } = this.#modules;
    for (let waits = 0; ; waits++) {
      const response = await send(request);
      const isBusy = response.status === 429 || response.status === 503;
      const waitMs = isBusy ? retryAfterMs(response.headers['retry-after'], clock.wallMs()) : undefined;
      if (waitMs === undefined || waitMs > WAIT_MS_MAX || waits === WAITS_MAX) return response;
      const answer = await registryError(request, response);
      using _pause = this.#modules.onBusy?.(answer);
      await clock.sleep(waitMs, request.signal);
    }
  }
}
