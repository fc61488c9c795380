import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { RegistryAuth } from '../engine.ts';
import { parseJsonAnswer, registryError } from './errors.ts';
import type { HttpResponse, HttpSend } from './http.ts';

/** An authentication challenge of a registry (RFC 9110 section 11; distribution token authentication). */
export interface Challenge {
  readonly scheme: string;
  readonly params: Readonly<Record<string, string>>;
}

/** Parses a `WWW-Authenticate` header and skips malformed parts. */
export function parseChallenges(header: string): Challenge[] {
  const challenges: { scheme: string; params: Record<string, string> }[] = [];
  const pattern = /([\w!#$%&'*+.^`|~-]+)(?:\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]+)))?/g;
  for (const [, name = '', quoted, plain] of header.matchAll(pattern)) {
    const value = quoted?.replace(/\\(.)/g, '$1') ?? plain;
    if (value === undefined) challenges.push({ scheme: name.toLowerCase(), params: {} });
    else {
      const last = challenges.at(-1);
      if (last) last.params[name.toLowerCase()] = value;
    }
  }
  return challenges;
}

/** Access scope of a token: `repository:NAME:ACTIONS`. */
export type Scope = string;

export interface AuthorizerModules {
  readonly send: HttpSend;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

interface Token {
  readonly value: string;
  readonly expiresAtMs: number;
}

const TOKEN_SECONDS_DEFAULT = 60;
/** A token is renewed this long before it expires, so that it is still valid when the request arrives. */
const MARGIN_MS = 5_000;
const CLIENT_ID = 'shoal';

/** Answers the authentication challenges of a registry, with credentials or anonymously, and caches the tokens. */
export class Authorizer {
  readonly #credentials: RegistryAuth;
  readonly #modules: AuthorizerModules;
  readonly #tokens = new Map<Scope, Token>();
  #challenge: Challenge | undefined;

  constructor(credentials: RegistryAuth, modules: AuthorizerModules) {
    this.#credentials = credentials;
    this.#modules = modules;
  }

  /**
   * Stores the challenge of a 401 response. Returns false if no supported scheme was offered or the credentials for it
   * are missing.
   */
  acceptChallenge(response: Pick<HttpResponse, 'headers'>): boolean {
    const challenges = parseChallenges(String(response.headers['www-authenticate'] ?? ''));
    const challenge = challenges.find(({ scheme }) => scheme === 'bearer' || scheme === 'basic');
    if (!challenge) return false;
    this.#challenge = challenge;
    this.#tokens.clear();
    return challenge.scheme === 'bearer' || this.#basic() !== undefined;
  }

  /** The scopes that the last challenge has named. */
  get challengedScopes(): readonly Scope[] | undefined {
    return this.#challenge?.params['scope']?.split(' ');
  }

  /** Returns the `Authorization` header for these scopes; undefined before the first challenge. */
  async header(scopes: readonly Scope[], signal?: AbortSignal): Promise<string | undefined> {
    const { registrytoken } = this.#credentials;
    if (registrytoken) return `Bearer ${registrytoken}`;
    if (this.#challenge?.scheme === 'basic') return this.#basic();
    if (this.#challenge?.scheme !== 'bearer') return undefined;
    return `Bearer ${await this.#token(this.#challenge.params, scopes, signal)}`;
  }

  #basic(): string | undefined {
    const { username, password } = this.#credentials;
    if (!username || password === undefined) return undefined;
    return `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
  }

  async #token(params: Challenge['params'], scopes: readonly Scope[], signal?: AbortSignal): Promise<string> {
    const key = scopes.join(' ');
    const cached = this.#tokens.get(key);
    if (cached && cached.expiresAtMs > this.#modules.clock.monotonicMs()) return cached.value;
    const token = await this.#fetchToken(params, scopes, signal);
    this.#tokens.set(key, token);
    return token.value;
  }

  async #fetchToken(
    params: Challenge['params'],
    scopes: readonly Scope[],
    signal?: AbortSignal,
  ): Promise<Token> {
    const realm = realmOf(params);
    const request = this.#credentials.identitytoken
      ? refreshRequest(realm, params['service'], scopes, this.#credentials.identitytoken)
      : this.#tokenRequest(realm, params['service'], scopes);
    const response = await this.#modules.send({ ...request, signal });
    if (response.status !== 200) throw await this.#refusalOf(request, response);
    const body = parseJsonAnswer(await response.bytes());
    const value = body['token'] ?? body['access_token'];
    if (typeof value !== 'string' || value === '') {
      throw new ShoalError(
        'UNAVAILABLE',
        `authorization server ${realm.host} did not include a token in the response`,
      );
    }
    const seconds = typeof body['expires_in'] === 'number' ? body['expires_in'] : TOKEN_SECONDS_DEFAULT;
    return { value, expiresAtMs: this.#modules.clock.monotonicMs() + seconds * 1000 - MARGIN_MS };
  }

  #tokenRequest(realm: URL, service: string | undefined, scopes: readonly Scope[]): TokenRequest {
    const url = new URL(realm);
    if (service !== undefined) url.searchParams.set('service', service);
    for (const scope of scopes) url.searchParams.append('scope', scope);
    const basic = this.#basic();
    if (basic !== undefined) url.searchParams.set('account', this.#credentials.username ?? '');
    return { method: 'GET', url, headers: basic === undefined ? {} : { authorization: basic } };
  }

  async #refusalOf(request: TokenRequest, response: HttpResponse): Promise<ShoalError> {
    const isWrong = response.status === 401 && this.#basic() !== undefined;
    const error = await registryError(request, response);
    if (!isWrong) return error;
    return new ShoalError('UNAUTHENTICATED', 'unauthorized: incorrect username or password', {
      cause: error,
    });
  }
}

interface TokenRequest {
  readonly method: 'GET' | 'POST';
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly hasSecretBody?: true;
}

function refreshRequest(
  url: URL,
  service: string | undefined,
  scopes: readonly Scope[],
  refreshToken: string,
): TokenRequest {
  const form = new URLSearchParams({
    grant_type: 'refresh_token',
    service: service ?? '',
    client_id: CLIENT_ID,
    scope: scopes.join(' '),
    refresh_token: refreshToken,
  });
  return {
    method: 'POST',
    url,
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    body: Buffer.from(form.toString()),
    hasSecretBody: true,
  };
}

function realmOf(params: Challenge['params']): URL {
  const url = URL.parse(params['realm'] ?? '');
  if (!url || (url.protocol !== 'https:' && url.protocol !== 'http:')) {
    throw new ShoalError('UNAVAILABLE', 'the registry requires a token, but names no authorization server');
  }
  return url;
}
