import { isIP } from 'node:net';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { issueServerCertificate, SERVER_LIFETIME_MS } from '#manager/access/login/authority.ts';
import { isHostName } from '#manager/access/login/port-settings.ts';
import type { IssuerModules } from '#manager/ca/root.ts';
import type { Store } from '#manager/store/view.ts';
import { ACCESS_PORT_ID, type AccessPort } from '#proto/types/access/login.ts';
import type { Issued } from '#proto/types/ingress/certificate.ts';

interface CertificateModules extends IssuerModules {
  readonly manager: { readonly store: Pick<Store, 'view'> };
  readonly ownHosts: readonly string[];
}

const RENEW_AFTER_MS = SERVER_LIFETIME_MS / 3;
const minVersion = 'TLSv1.2';

/** The certificates that this manager shows. It issues its own, whose key is in memory only, so that needs no leader. */
export class PortCertificates {
  readonly #modules: CertificateModules;
  readonly #contexts = new WeakMap<Issued, SecureContext>();
  #issued: { readonly version: number; readonly atMs: number } | undefined;

  constructor(modules: CertificateModules) {
    this.#modules = modules;
  }

  isDue({ version }: AccessPort): boolean {
    const issued = this.#issued;
    return (
      issued?.version !== version || Math.abs(this.#modules.clock.wallMs() - issued.atMs) > RENEW_AFTER_MS
    );
  }

  async issue(row: AccessPort): Promise<SecureContextOptions> {
    const { ownHosts, clock } = this.#modules;
    const own = ownHosts
      .map((host) => host.toLowerCase())
      .filter((host) => isHostName(host) || isIP(host) !== 0);
    // The loopback names are for tunnels, such as `ssh -L`.
    const hosts = new Set([...row.hosts, ...own, 'localhost', '127.0.0.1', '::1']);
    const certificate = await issueServerCertificate(row, [...hosts], this.#modules);
    this.#issued = { version: row.version, atMs: clock.wallMs() };
    return { ...certificate, ca: row.root, minVersion };
  }

  /** Returns the public certificate for the name that a client asks for; undefined if it gets that of the authority. */
  publicFor(name: string): SecureContext | undefined {
    const view = this.#modules.manager.store.view();
    const row = view.accessPorts.get(ACCESS_PORT_ID);
    const host = name.toLowerCase();
    const issued = view.certificates.get(host)?.issued;
    if (!row?.hosts.includes(host) || issued?.source !== row.source) return undefined;
    if (issued.notAfterMs <= this.#modules.clock.wallMs()) return undefined;
    const context =
      this.#contexts.get(issued) ??
      createSecureContext({ cert: issued.chain, key: issued.key, ca: row.root, minVersion });
    this.#contexts.set(issued, context);
    return context;
  }
}
