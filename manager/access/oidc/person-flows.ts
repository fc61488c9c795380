import * as client from 'openid-client';
import type { CodeChecks, CodeFlowView, DeviceFlowView, WaitingView } from '#proto/api/single-sign-on.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import type { SsoProvider } from '#proto/types/access/oidc.ts';
import { type Claims, lacksProof, listClaim, printable, textClaim } from './claims.ts';
import { type Issuer, ownErrorIn, REASON_CHARS_MAX, reasonOf } from './issuer.ts';

/*
 * A person's login at the provider. The user's client keeps all state between the steps, so each step can reach another
 * manager. The provider's tokens and the client's secret stay here.
 */

const DEVICE_GRANT = 'urn:ietf:params:oauth:grant-type:device_code';
/** RFC 8628, section 3.2. */
const DEFAULT_INTERVAL_SECONDS = 5;
/** The user's client keeps the verifier of a device flow in front of the provider's code. */
const WITH_VERIFIER = /^pkce\.([\w-]{43})\.(.*)$/;

const SECRET_METHODS = {
  ClientSecretPost: client.ClientSecretPost,
  ClientSecretBasic: client.ClientSecretBasic,
};

type SecretMethod = keyof typeof SECRET_METHODS;

/** How each provider has last accepted the client's secret. */
const acceptedMethods = new WeakMap<Issuer, SecretMethod>();

/** Methods throw UNAUTHENTICATED if the provider refuses or its answer is not valid, and UNAVAILABLE without an answer. */
export class PersonFlows {
  readonly #provider: SsoProvider;
  readonly #issuer: Issuer;

  constructor(provider: SsoProvider, issuer: Issuer) {
    this.#provider = provider;
    this.#issuer = issuer;
  }

  startCode(redirectUri = this.#provider.redirectUri): Promise<CodeFlowView> {
    return this.#withClient(async (config) => {
      const Checks = {
        State: client.randomState(),
        Nonce: client.randomNonce(),
        Verifier: client.randomPKCECodeVerifier(),
      };
      const url = client.buildAuthorizationUrl(config, {
        redirect_uri: redirectUri,
        scope: this.#provider.scopes.join(' '),
        state: Checks.State,
        nonce: Checks.Nonce,
        code_challenge: await client.calculatePKCECodeChallenge(Checks.Verifier),
        code_challenge_method: 'S256',
      });
      return { Url: url.href, RedirectUri: redirectUri, Checks };
    });
  }

  /** Returns the person's claims. `query` is that of the browser's request to the redirect URI. */
  finishCode(query: string, checks: CodeChecks, redirectUri = this.#provider.redirectUri): Promise<Claims> {
    return this.#withClient(async (config) => {
      const url = new URL(redirectUri);
      url.search = query;
      const expected = {
        expectedState: checks.State,
        expectedNonce: checks.Nonce,
        pkceCodeVerifier: checks.Verifier,
      };
      const tokens = await this.#authenticated((own) => client.authorizationCodeGrant(own, url, expected));
      return this.#claimsOf(config, tokens);
    });
  }

  startDevice(): Promise<DeviceFlowView> {
    return this.#withClient(async (config) => {
      if (config.serverMetadata().device_authorization_endpoint === undefined)
        throw refused(
          `${this.#provider.issuer} has no device flow: log in without --device, on a machine with a browser`,
        );
      const reply = await this.#authenticated((own) => this.#authorizeDevice(own));
      return {
        Url: new URL(reply.verification_uri_complete ?? reply.verification_uri).href,
        UserCode: printable(reply.user_code),
        DeviceCode: reply.device_code,
        IntervalSeconds: reply.interval ?? DEFAULT_INTERVAL_SECONDS,
        ExpiresInSeconds: reply.expires_in,
      };
    });
  }

  /** Keycloak can require PKCE for devices, too. RFC 8628 does not have it, so it is sent only after a refusal. */
  async #authorizeDevice(config: client.Configuration): Promise<client.DeviceAuthorizationResponse> {
    const scope = this.#provider.scopes.join(' ');
    try {
      return await client.initiateDeviceAuthorization(config, { scope });
    } catch (error) {
      if (errorCodeOf(error) !== 'invalid_request') throw error;
    }
    const verifier = client.randomPKCECodeVerifier();
    const challenge = {
      code_challenge: await client.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
    };
    const reply = await client.initiateDeviceAuthorization(config, { scope, ...challenge });
    return { ...reply, device_code: `pkce.${verifier}.${reply.device_code}` };
  }

  /** Asks once whether the user has confirmed the device, and then returns the person's claims. */
  pollDevice(deviceCode: string): Promise<Claims | WaitingView['Waiting']> {
    return this.#withClient(async (config) => {
      try {
        const [, verifier, code = deviceCode] = WITH_VERIFIER.exec(deviceCode) ?? [];
        const grant = { device_code: code, ...(verifier && { code_verifier: verifier }) };
        const tokens = await this.#authenticated((own) =>
          client.genericGrantRequest(own, DEVICE_GRANT, grant),
        );
        return await this.#claimsOf(config, tokens);
      } catch (error) {
        const code = errorCodeOf(error);
        if (code === 'authorization_pending' || code === 'slow_down') return code;
        throw error;
      }
    });
  }

  /** openid-client has checked audience and nonce of the ID token, but not its signature. */
  async #claimsOf(config: client.Configuration, tokens: client.TokenEndpointResponse): Promise<Claims> {
    if (tokens.id_token === undefined) throw new Error('the provider has sent no ID token');
    const verified = await this.#issuer.verify(tokens.id_token);
    if ('problem' in verified) throw new Error(verified.problem);
    const { claims } = verified;
    const { nameClaim, groupsClaim } = this.#provider;
    const isComplete =
      listClaim(claims, groupsClaim) && textClaim(claims, nameClaim) && !lacksProof(claims, groupsClaim);
    if (isComplete || config.serverMetadata().userinfo_endpoint === undefined) return claims;
    return { ...(await client.fetchUserInfo(config, tokens.access_token, String(claims['sub']))), ...claims };
  }

  /** A provider lists the ways to send a secret that it knows, but may accept only the one that the client is registered with. */
  async #authenticated<T>(call: (config: client.Configuration) => Promise<T>): Promise<T> {
    const method = await this.#secretMethod();
    try {
      return await call(await this.#configuration(method));
    } catch (error) {
      if (this.#provider.clientSecret === undefined || !isClientRefused(error)) throw error;
    }
    const other = method === 'ClientSecretPost' ? 'ClientSecretBasic' : 'ClientSecretPost';
    acceptedMethods.set(this.#issuer, other);
    return await call(await this.#configuration(other));
  }

  /** Providers differ in how they decode the header of the basic method, so the other one comes first. */
  async #secretMethod(): Promise<SecretMethod> {
    const listed = (await this.#issuer.metadata()).token_endpoint_auth_methods_supported;
    return (
      acceptedMethods.get(this.#issuer) ??
      (listed?.includes('client_secret_post') ? 'ClientSecretPost' : 'ClientSecretBasic')
    );
  }

  async #configuration(method: SecretMethod): Promise<client.Configuration> {
    const { clientId, clientSecret } = this.#provider;
    const metadata = await this.#issuer.metadata();
    if (clientSecret === '')
      throw refused(
        'the cluster was restored without the secret of single sign-on: an administrator must run "shoal sso set" again',
      );
    const authentication = clientSecret === undefined ? client.None() : SECRET_METHODS[method](clientSecret);
    const config = new client.Configuration(metadata, clientId, undefined, authentication);
    config[client.customFetch] = async (url, opts) => {
      const reply = await this.#issuer.fetch(url, opts);
      return reply.ok && url === metadata.device_authorization_endpoint
        ? await withStandardNames(reply)
        : reply;
    };
    return config;
  }

  async #withClient<T>(step: (config: client.Configuration) => Promise<T>): Promise<T> {
    const config = await this.#configuration(await this.#secretMethod());
    try {
      return await step(config);
    } catch (error) {
      throw ownErrorIn(error) ?? failureOf(this.#provider, error);
    }
  }
}

/** Google calls the address `verification_url`, as a draft of RFC 8628 did. */
async function withStandardNames(reply: Response): Promise<Response> {
  const body = maybeParseJson(await reply.clone().text());
  return isJsonObject(body) ? Response.json({ verification_uri: body['verification_url'], ...body }) : reply;
}

function errorCodeOf(error: unknown): string | undefined {
  return error instanceof client.ResponseBodyError ? error.error : undefined;
}

function isClientRefused(error: unknown): boolean {
  return (
    error instanceof client.WWWAuthenticateChallengeError ||
    ['invalid_client', 'unauthorized_client'].includes(errorCodeOf(error) ?? '')
  );
}

function failureOf({ issuer }: SsoProvider, error: unknown): ShoalError {
  const reason = printable(providerReason(error), REASON_CHARS_MAX);
  const isDown = error instanceof Error && error.cause instanceof Response && error.cause.status >= 500;
  return new ShoalError(
    isDown ? 'UNAVAILABLE' : 'UNAUTHENTICATED',
    `the login at ${issuer} failed: ${reason}`,
  );
}

function providerReason(error: unknown): string {
  const isRefusal =
    error instanceof client.ResponseBodyError || error instanceof client.AuthorizationResponseError;
  if (isRefusal && error.error !== 'invalid_client')
    return [error.error, error.error_description].filter(Boolean).join(': ');
  if (isClientRefused(error))
    return 'the provider does not accept the cluster: an administrator must check the client id and secret';
  return reasonOf(error);
}
