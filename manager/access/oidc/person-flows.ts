import * as client from 'openid-client';
import type { CodeChecks, CodeFlowView, DeviceFlowView, WaitingView } from '#proto/api/single-sign-on.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { SsoProvider } from '#proto/types/access/oidc.ts';
import { type Claims, listClaim, printable, textClaim } from './claims.ts';
import { type Issuer, ownErrorIn, REASON_CHARS_MAX, reasonOf } from './issuer.ts';

/*
 * A person's login at the provider. The user's client keeps all state between the steps, so each step can reach another
 * manager. The provider's tokens and the client's secret stay here.
 */

const DEVICE_GRANT = 'urn:ietf:params:oauth:grant-type:device_code';
/** RFC 8628, section 3.2. */
const DEFAULT_INTERVAL_SECONDS = 5;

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
      const tokens = await client.authorizationCodeGrant(config, url, {
        expectedState: checks.State,
        expectedNonce: checks.Nonce,
        pkceCodeVerifier: checks.Verifier,
      });
      return this.#claimsOf(config, tokens);
    });
  }

  startDevice(): Promise<DeviceFlowView> {
    return this.#withClient(async (config) => {
      if (config.serverMetadata().device_authorization_endpoint === undefined)
        throw refused(
          `${this.#provider.issuer} has no device flow: log in without --device, on a machine with a browser`,
        );
      const reply = await client.initiateDeviceAuthorization(config, {
        scope: this.#provider.scopes.join(' '),
      });
      return {
        Url: new URL(reply.verification_uri_complete ?? reply.verification_uri).href,
        UserCode: printable(reply.user_code),
        DeviceCode: reply.device_code,
        IntervalSeconds: reply.interval ?? DEFAULT_INTERVAL_SECONDS,
        ExpiresInSeconds: reply.expires_in,
      };
    });
  }

  /** Asks once whether the user has confirmed the device, and then returns the person's claims. */
  pollDevice(deviceCode: string): Promise<Claims | WaitingView['Waiting']> {
    return this.#withClient(async (config) => {
      try {
        const tokens = await client.genericGrantRequest(config, DEVICE_GRANT, { device_code: deviceCode });
        return await this.#claimsOf(config, tokens);
      } catch (error) {
        const code = error instanceof client.ResponseBodyError ? error.error : undefined;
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
    const isComplete = listClaim(claims, groupsClaim) && textClaim(claims, nameClaim);
    if (isComplete || config.serverMetadata().userinfo_endpoint === undefined) return claims;
    return { ...(await client.fetchUserInfo(config, tokens.access_token, String(claims['sub']))), ...claims };
  }

  async #withClient<T>(step: (config: client.Configuration) => Promise<T>): Promise<T> {
    const metadata = await this.#issuer.metadata();
    const authentication = authenticationOf(this.#provider, metadata);
    const config = new client.Configuration(metadata, this.#provider.clientId, undefined, authentication);
    config[client.customFetch] = this.#issuer.fetch;
    try {
      return await step(config);
    } catch (error) {
      throw ownErrorIn(error) ?? failureOf(this.#provider, error);
    }
  }
}

function authenticationOf({ clientSecret }: SsoProvider, metadata: client.ServerMetadata): client.ClientAuth {
  if (clientSecret === undefined) return client.None();
  if (clientSecret === '')
    throw refused(
      'the cluster was restored without the secret of single sign-on: an administrator must run "shoal sso set" again',
    );
  // Providers differ in how they decode the header of the basic method.
  return metadata.token_endpoint_auth_methods_supported?.includes('client_secret_post')
    ? client.ClientSecretPost(clientSecret)
    : client.ClientSecretBasic(clientSecret);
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
  if (isRefusal) return [error.error, error.error_description].filter(Boolean).join(': ');
  if (error instanceof client.WWWAuthenticateChallengeError)
    return 'the provider does not accept the cluster: an administrator must check the client id and secret';
  return reasonOf(error);
}
