import type { Agent as HttpAgent } from 'node:http';
import type { SecureContext } from 'node:tls';
import { type ProxyOpts, proxyFor } from '#proto/http/outgoing/proxies.ts';
import { newAgent } from '#proto/http/outgoing/send.ts';
import type { RegistryCertificates } from './certificates.ts';
import type { TrustStore } from './trust-store.ts';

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
