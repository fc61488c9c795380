import { generateKeyPairSync } from 'node:crypto';
import { callerOf } from '#manager/access/login/callers.ts';
import type { LoginView } from '#proto/api/access.ts';
import { ADMINISTRATOR, anonymousAt } from '#proto/http/access.ts';
import type { Rights } from '#proto/types/access/rights.ts';
import { type IdentityProvider, startIdentityProvider } from '#test/support/servers/identity-provider.ts';
import { type Answer, ApiLab } from '../../api/lab.ts';

const PUBLIC_KEY = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({
  type: 'spki',
  format: 'pem',
});
export const DEPLOYER = { Grants: [{ Project: 'default', Role: 'deployer' }] };

/** A manager whose port is on, and a provider on loopback. */
export class OidcLab implements AsyncDisposable {
  readonly api: ApiLab;
  readonly provider: IdentityProvider;

  private constructor(api: ApiLab, provider: IdentityProvider) {
    this.api = api;
    this.provider = provider;
  }

  static async open(redirectUri = 'http://127.0.0.1:8250/callback'): Promise<OidcLab> {
    const api = await ApiLab.open();
    // The provider dates its tokens by the real time.
    await api.opened.clock.advance(Date.now() - api.opened.clock.wallMs());
    const lab = new OidcLab(api, await startIdentityProvider('127.0.0.1', redirectUri));
    await lab.administer('POST', 'port/enable', { Hosts: ['cluster.example.com'] });
    return lab;
  }

  /** The fields that name the provider in a request. */
  get issuer(): object {
    return { Issuer: this.provider.issuer, Authority: this.provider.ca };
  }

  administer(method: string, path: string, body?: object): Promise<Answer> {
    this.api.caller = ADMINISTRATOR;
    return this.api.call(method, `/shoal/access/${path}`, body);
  }

  logIn(step: string, body: object): Promise<Answer> {
    this.api.caller = anonymousAt('127.0.0.1');
    return this.api.call('POST', `/shoal/access/login/${step}`, { PublicKey: PUBLIC_KEY, ...body });
  }

  /** Returns the rights that a login has now; undefined if it has ended. */
  rightsOf({ body }: Answer): Rights | undefined {
    const credential = this.api.view.credentials.get((body as LoginView).Credential);
    return credential && callerOf(this.api.view, credential, '')?.rights;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.provider[Symbol.asyncDispose]();
    await this.api[Symbol.asyncDispose]();
  }
}

/** Returns `STATUS MESSAGE`. */
export function refusalOf({ status, body }: Answer): string {
  return `${status} ${(body as { message?: string } | undefined)?.message}`;
}
