import { messageOf } from '#proto/base/errors.ts';
import { fieldOf, isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { maskSecrets } from '#proto/base/text.ts';
import type { OutgoingReply, SendHttp } from '#proto/http/outgoing/send.ts';
import { DnsProviderError } from './provider.ts';

interface ApiFailure {
  readonly text: string;
  readonly isLogin: boolean;
  /** The same request may succeed later, although its status is below 500. */
  readonly isTemporary?: boolean;
}

/** How one company's API differs from the others. */
export interface Dialect {
  readonly company: string;
  readonly url: string;
  /** Says which token is needed. */
  readonly tokenAdvice: string;
  /** The pause after a 429 response without Retry-After. */
  readonly rateLimitMs: number;
  /** Returns the failure that a body reports. */
  failureIn(body: unknown): ApiFailure | undefined;
  hasPageAfter(page: number, body: unknown): boolean;
}

export interface ApiLogin {
  readonly token: string;
  /** Replaces the company's URL. */
  readonly url: string | undefined;
}

const LIMITS = { msMax: 15_000, bytesMax: 2 ** 20 };
/** The most that both companies allow for every list. */
const PAGE_ITEMS = 50;
const PAGES_MAX = 40;
const REASON_CHARS_MAX = 300;
const RETRY_AFTER_MS_MAX = 3_600_000;

/** A company's HTTP API, which takes a bearer token. */
export class JsonApi {
  readonly #dialect: Dialect;
  readonly #token: string;
  readonly #url: string;
  readonly #sendHttp: SendHttp;

  constructor(dialect: Dialect, { token, url = dialect.url }: ApiLogin, sendHttp: SendHttp) {
    this.#dialect = dialect;
    this.#token = token;
    this.#url = url;
    this.#sendHttp = sendHttp;
  }

  get(path: string, signal: AbortSignal): Promise<unknown> {
    return this.#send('GET', path, undefined, signal);
  }

  post(path: string, body: object, signal: AbortSignal): Promise<unknown> {
    return this.#send('POST', path, JSON.stringify(body), signal);
  }

  /** Returns the items in `field` of all pages. */
  async list(
    path: string,
    filter: Readonly<Record<string, string>>,
    field: string,
    signal: AbortSignal,
  ): Promise<unknown[]> {
    const items: unknown[] = [];
    for (let page = 1; page <= PAGES_MAX; page++) {
      const query = new URLSearchParams({ ...filter, page: `${page}`, per_page: `${PAGE_ITEMS}` });
      const body = await this.get(`${path}?${query}`, signal);
      const found = fieldOf(body, field);
      // Read as an empty list, it would make a name that is in use look free.
      if (!Array.isArray(found)) throw this.#unusable(`its response has no list "${field}"`);
      items.push(...found);
      if (!this.#dialect.hasPageAfter(page, body)) return items;
    }
    const advice =
      path === '/zones' ? 'use a token for fewer zones' : 'give the host an A record by hand first';
    throw new DnsProviderError(
      'refused',
      `${this.#dialect.company} lists more than ${PAGES_MAX * PAGE_ITEMS} items at ${path}: ${advice}`,
    );
  }

  /** Returns the server's text as one short line without the token. */
  quote(text: string): string {
    return maskSecrets(text, [this.#token])
      .replace(/\p{C}+/gu, ' ')
      .slice(0, REASON_CHARS_MAX);
  }

  async #send(method: string, path: string, body: string | undefined, signal: AbortSignal): Promise<unknown> {
    const headers = { authorization: `Bearer ${this.#token}`, 'content-type': 'application/json' };
    const request = { method, url: this.#url + path, headers, body, signal, keepsAlive: true, ...LIMITS };
    const reply = await this.#sendHttp(request).catch((error: unknown) => {
      signal.throwIfAborted();
      throw this.#unusable(this.quote(messageOf(error)));
    });
    return this.#bodyOf(reply);
  }

  #bodyOf({ status, retryAfterMs, body }: OutgoingReply): unknown {
    const { company, tokenAdvice } = this.#dialect;
    if (status === 429) throw this.#rateLimit(retryAfterMs);
    const data = maybeParseJson(body.toString());
    if (!isJsonObject(data)) throw this.#unusable(`its response with status ${status} is not JSON`);
    const failure = this.#dialect.failureIn(data);
    if (failure === undefined && status < 300) return data;
    const reason = this.quote(failure?.text || `status ${status}`);
    if (status >= 500 || failure?.isTemporary) throw this.#unusable(reason);
    if (failure?.isLogin || status === 401)
      throw new DnsProviderError('login', `${company} refuses the token: ${reason}. ${tokenAdvice}`);
    throw new DnsProviderError('refused', `${company} refuses the request: ${reason}`);
  }

  #rateLimit(askedMs: number | undefined): DnsProviderError {
    const { company, rateLimitMs } = this.#dialect;
    const waitMs = askedMs ? Math.min(askedMs, RETRY_AFTER_MS_MAX) : rateLimitMs;
    return new DnsProviderError('rate-limit', `the rate limit of ${company}'s API is reached`, waitMs);
  }

  #unusable(reason: string): DnsProviderError {
    return new DnsProviderError(
      'unreachable',
      `${this.#dialect.company}'s API at ${this.#url} is unavailable: ${reason}`,
    );
  }
}
