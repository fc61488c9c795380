import type { ServerOptions } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Socket } from 'node:net';
import { isIP } from 'node:net';
import type { SecureContext, SecureContextOptions } from 'node:tls';
import { createSecureContext } from 'node:tls';
import { issueServerCertificate, SERVER_LIFETIME_MS } from '#manager/access/login/authority.ts';
import { networkOf } from '#manager/access/login/failed-logins.ts';
import { isHostName } from '#manager/access/login/port-settings.ts';
import { publicHostsOf } from '#manager/access/login/port-status.ts';
import type { IssuerModules } from '#manager/ca/root.ts';
import type { Store } from '#manager/store/view.ts';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { clientAddressOf } from '#proto/http/client-address.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { Route } from '#proto/http/router.ts';
import { API_TLS, ENGINE_HEADERS, serveApi } from '#proto/http/server.ts';
import { sessionIn, withoutSessionKey } from '#proto/http/session.ts';
import type { RawRequest } from '#proto/http/types.ts';
import type { AccessPort } from '#proto/types/access/login.ts';
import { ACCESS_PORT_ID } from '#proto/types/access/login.ts';
import type { Issued } from '#proto/types/ingress/certificate.ts';
import { Gate, type GateModules } from './gate.ts';
import { publicFiles } from './public-files.ts';

export interface PortModules extends GateModules {
  readonly api: Api;
  /** The address and the name by which other machines know this one. */
  readonly ownHosts: readonly string[];
  readonly random: Random;
  readonly log: Log;
}

export interface OpenPort extends AsyncDisposable {
  readonly port: number;
  /** Replaces the certificate if it is old or lacks a host. Open connections stay. */
  renew(row: AccessPort): Promise<void>;
}

const CONNECTIONS_MAX = 10_000;

/** Serves the API to users, on all addresses of this machine. */
export async function openPort(row: AccessPort, modules: PortModules): Promise<OpenPort> {
  await using stack = new AsyncDisposableStack();
  const certificates = new PortCertificates(modules);
  const first = await certificates.issue(row);
  const gate = stack.use(new Gate(modules));
  const anonymous = new AnonymousConnections(modules.clock);
  let server: Server | undefined;
  const makeServer = (opts: ServerOptions): Server => {
    server = createServer({
      ...opts,
      ...first,
      // Clients with a token, or about to log in, have no certificate. The gate checks those that are shown.
      requestCert: true,
      rejectUnauthorized: false,
      SNICallback: (name, answer) => answer(null, certificates.publicFor(name)),
    });
    server.maxConnections = CONNECTIONS_MAX;
    return server.on('connection', anonymous.add);
  };
  const caller = gate.callerOf((socket) => anonymous.release(socket));
  const listen = [{ kind: 'tcp', host: '', port: row.port, makeServer }] as const;
  const forBrowsers = {
    headers: { ...ENGINE_HEADERS, ...BROWSER_HEADERS },
    admit: admitBrowser,
    intercept: publicFiles(row.root, modules.log),
  };
  stack.use(await serveApi({ ...modules.api, listen, caller, ...forBrowsers }, modules));
  const running = stack.move();
  return {
    port: row.port,
    async renew(current) {
      if (certificates.isDue(current)) server?.setSecureContext(await certificates.issue(current));
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

/**
 * Long enough for a login that waits for a new leader, or for a provider. It also limits the TLS handshake, because a short
 * `handshakeTimeout` would count a stall of the daemon against the client.
 */
const LIFETIME_MS = 30_000;
/** Compose opens a connection for each service at once, and an office shares one address. */
const PER_NETWORK_MAX = 128;
const TOTAL_MAX = 1_024;

interface Waiting {
  readonly socket: Socket;
  readonly network: string;
  readonly cancel: () => void;
}

/** Bounds the connections on which no valid credential has been shown. The oldest gives way, so idle ones block no login. */
export class AnonymousConnections {
  readonly #clock: Pick<Clock, 'timer'>;
  /** The oldest first. */
  readonly #waiting = new Map<string, Waiting>();

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock;
  }

  readonly add = (socket: Socket): void => {
    const key = keyOf(socket);
    const network = networkOf(clientAddressOf(socket));
    const all = [...this.#waiting];
    const neighbours = all.filter(([, other]) => other.network === network);
    const [oldest] = neighbours.length >= PER_NETWORK_MAX ? neighbours : all.length >= TOTAL_MAX ? all : [];
    if (oldest !== undefined) this.#forget(oldest[0])?.destroy();
    this.#forget(key)?.destroy();
    const cancel = timerWithoutStalls(this.#clock, LIFETIME_MS, () => socket.destroy());
    this.#waiting.set(key, { socket, network, cancel });
    socket.once('close', () => {
      if (this.#waiting.get(key)?.socket === socket) this.#forget(key);
    });
  };

  /** Lifts the bounds of a connection. */
  release(socket: Socket): void {
    this.#forget(keyOf(socket));
  }

  #forget(key: string): Socket | undefined {
    const waiting = this.#waiting.get(key);
    this.#waiting.delete(key);
    waiting?.cancel();
    return waiting?.socket;
  }
}

/** Node does not link a TLS socket to the TCP socket below it, but both have the same addresses. */
function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/* What the HTTPS port does because browsers use it. */

/** Replies contain users' bytes, such as logs and archives: no browser may run, embed or store them. */
const BROWSER_HEADERS = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': "sandbox; default-src 'none'; frame-ancestors 'none'",
  'Cross-Origin-Resource-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
};

/** Refuses what the pages of other sites ask for, and returns the request without what a session may not do. */
export function admitBrowser(request: RawRequest, { action }: Pick<Route, 'action'>): RawRequest {
  const { method, target, headers } = request;
  if (sessionIn(headers, target) === undefined) {
    if (action === 'login' && headers.origin !== undefined) requireOwnOrigin(request);
    return request;
  }
  const onlyReads = (method === 'GET' || method === 'HEAD') && headers.upgrade === undefined;
  if (!onlyReads || headers.origin !== undefined) requireOwnOrigin(request);
  if (action === 'build') refuseSession();
  return {
    ...request,
    target: withoutSessionKey(target),
    hijack: refuseSession,
    upgrade: (protocol) => (protocol === 'websocket' ? request.upgrade(protocol) : refuseSession()),
  };
}

function requireOwnOrigin({ headers: { origin, host = '' } }: RawRequest): void {
  const own = `https://${host}`;
  if (origin === own) return;
  throw new ShoalError(
    'FORBIDDEN',
    `the request is not from the console's page: expected the Origin ${own}, found ${origin ?? 'none'}. Programs use a token`,
  );
}

function refuseSession(): never {
  throw new ShoalError(
    'FORBIDDEN',
    'the session of a browser opens neither builds nor raw connections: use "shoal login" or a token',
  );
}

interface CertificateModules extends IssuerModules {
  readonly manager: { readonly store: Pick<Store, 'view'> };
  readonly ownHosts: readonly string[];
}

const RENEW_AFTER_MS = SERVER_LIFETIME_MS / 3;

/** The certificates that this manager shows. It issues its own, whose key is in memory only, so that needs no leader. */
class PortCertificates {
  readonly #modules: CertificateModules;
  readonly #contexts = new WeakMap<Issued, SecureContext>();
  #issued: { readonly version: number; readonly hosts: string; readonly atMs: number } | undefined;

  constructor(modules: CertificateModules) {
    this.#modules = modules;
  }

  isDue(row: AccessPort): boolean {
    const issued = this.#issued;
    if (issued?.version !== row.version || issued.hosts !== this.#hostsOf(row).join()) return true;
    return Math.abs(this.#modules.clock.wallMs() - issued.atMs) > RENEW_AFTER_MS;
  }

  async issue(row: AccessPort): Promise<SecureContextOptions> {
    const hosts = this.#hostsOf(row);
    const certificate = await issueServerCertificate(row, hosts, this.#modules);
    this.#issued = { version: row.version, hosts: hosts.join(), atMs: this.#modules.clock.wallMs() };
    return { ...certificate, ca: row.root, ...API_TLS };
  }

  #hostsOf(row: AccessPort): string[] {
    const { ownHosts, manager } = this.#modules;
    const own = ownHosts
      .map((host) => host.toLowerCase())
      .filter((host) => isHostName(host) || isIP(host) !== 0);
    // The loopback names are for tunnels, such as `ssh -L`.
    return [
      ...new Set([
        ...row.hosts,
        ...publicHostsOf(manager.store.view()),
        ...own,
        'localhost',
        '127.0.0.1',
        '::1',
      ]),
    ];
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
      createSecureContext({ cert: issued.chain, key: issued.key, ca: row.root, ...API_TLS });
    this.#contexts.set(issued, context);
    return context;
  }
}
