import { chmodSync, chownSync, lstatSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { dirname } from 'node:path';
import type { Duplex } from 'node:stream';
import { codeOf } from '../base/errors.ts';
import { LIMITS } from '../base/limits.ts';
import type { Log } from '../base/log.ts';
import { API_MINOR_MAX, ENGINE_VERSION } from '../types/version.ts';
import { dispatch, failureReply, type RawRequest } from './dispatch.ts';
import { Router } from './router.ts';
import { takeOver, Upgrade } from './takeover.ts';
import type { Reply, Route } from './types.ts';
import { writeReply } from './write-reply.ts';

/** Certificate and key in PEM. If `ca` is given, clients need a certificate signed by it. */
interface ServerTls {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
}

/** An address to listen on. Unix sockets are accessible to root and to the group (default: `docker`), if it exists. */
export type Listen =
  | { readonly kind: 'unix'; readonly path: string; readonly group?: string }
  /** A listening socket, passed by its file descriptor (systemd socket activation). */
  | { readonly kind: 'fd'; readonly fd: number; readonly tls?: ServerTls }
  | {
      readonly kind: 'tcp';
      readonly host: string;
      /** 0 selects a free port. */
      readonly port: number;
      readonly tls?: ServerTls;
    };

export interface ServeOpts {
  readonly listen: readonly Listen[];
  readonly routes: readonly Route[];
  /** How long the headers of a request may take. */
  readonly headersMsMax?: number;
  /** Returns additional headers. Called for each response. */
  readonly headers?: () => Readonly<Record<string, string>>;
  /** Handles upgrades other than Docker's, such as WebSockets. Returns false if no handler accepts the request. */
  readonly upgrade?: (request: IncomingMessage, socket: Duplex, head: Buffer) => boolean;
}

export interface ApiServer extends AsyncDisposable {
  /** Socket paths and host:port pairs that the server listens on. */
  readonly addresses: readonly string[];
}

/** How long an idle connection stays open between requests. Clients such as Traefik poll every 15 s. */
const KEEP_ALIVE_MS = 65_000;
const CLOSE_GRACE_MS = 5_000;
/** Bodies have no such limit: a build context or an image may take hours. */
const HEADERS_MS_MAX = 30_000;

/**
 * Serves the Engine API. Disposing the result lets active requests finish for a few seconds and removes the socket
 * files.
 */
export async function serveApi(opts: ServeOpts, modules: { log: Log }): Promise<ApiServer> {
  await using stack = new AsyncDisposableStack();
  const router = new Router(opts.routes);
  const addresses: string[] = [];
  for (const listen of opts.listen) {
    const server = await makeServer(listen, opts.headersMsMax ?? HEADERS_MS_MAX);
    const handler = new Handler(router, opts, modules.log);
    server.on('request', (request, response) => void handler.plain(request, response));
    server.on('upgrade', (request, socket, head) => handler.upgraded(request, socket, head));
    server.on('clientError', refuse);
    const sockets = socketsOf(server);
    addresses.push(await listening(server, listen));
    server.on('error', (err) => modules.log.error('cannot accept a connection to the API', { err }));
    stack.defer(() => closed(server, sockets, listen));
  }
  const running = stack.move();
  return { addresses, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

async function makeServer(listen: Listen, headersMsMax: number): Promise<Server> {
  const opts: ServerOptions = {
    requestTimeout: 0,
    headersTimeout: headersMsMax,
    connectionsCheckingInterval: Math.ceil(headersMsMax / 2),
    maxHeaderSize: LIMITS.httpHeaderBytesMax,
    keepAliveTimeout: KEEP_ALIVE_MS,
    // Requests for other upgrades are handled as plain HTTP/1.1: Java's clients ask for h2c with each request.
    shouldUpgradeCallback: ({ url, headers: { upgrade = '' } }) =>
      /^(tcp|websocket)$/i.test(upgrade) || (/^h2c$/i.test(upgrade) && isBuildConnection(url)),
  };
  if (listen.kind === 'unix' || listen.tls === undefined) return createServer(opts);
  const { cert, key, ca } = listen.tls;
  const clients = ca === undefined ? {} : { ca, requestCert: true, rejectUnauthorized: true };
  // Loaded on demand: the TLS server takes memory that most daemons do not need.
  const { createServer: createTlsServer } = await import('node:https');
  return createTlsServer({
    ...opts,
    cert,
    key,
    minVersion: 'TLSv1.2',
    handshakeTimeout: headersMsMax,
    ...clients,
  });
}

function listening(server: Server, listen: Listen): Promise<string> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    if (listen.kind === 'fd') {
      server.listen({ fd: listen.fd }, () => resolve(`fd://${listen.fd}`));
      return;
    }
    if (listen.kind === 'tcp') {
      server.listen(listen.port, listen.host, () => {
        const { address, port } = server.address() as AddressInfo;
        resolve(address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`);
      });
      return;
    }
    removeStaleSocket(listen.path);
    mkdirSync(dirname(listen.path), { recursive: true });
    const mask = process.umask(0o117);
    server.listen(listen.path, () => {
      letGroupUse(listen.path, listen.group);
      resolve(listen.path);
    });
    process.umask(mask);
  });
}

function removeStaleSocket(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket()) rmSync(path);
}

function letGroupUse(path: string, group = 'docker'): void {
  chmodSync(path, 0o660);
  const groups = readFileSync('/etc/group', 'utf8').split('\n');
  const gid = groups.map((line) => line.split(':')).find(([name]) => name === group)?.[2];
  if (gid !== undefined && process.getuid?.() === 0) chownSync(path, 0, Number(gid));
}

/**
 * Replies to requests that Node's HTTP parser rejects, and to unsupported upgrades. The connection stays open for a
 * moment, because a client that is still sending reads the reply only then. The parser reports all further bytes as
 * errors.
 */
function refuse(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (socket.writableEnded) return;
  if (!socket.writable) {
    socket.destroy();
    return;
  }
  const cut = setTimeout(() => socket.destroy(), CLOSE_GRACE_MS);
  socket.once('close', () => clearTimeout(cut));
  const [status, message] = refusalOf(error);
  const body = `${JSON.stringify({ message })}\n`;
  const head = `Connection: close\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`;
  socket.end(`HTTP/1.1 ${status}\r\n${head}\r\n\r\n${body}`);
}

function refusalOf({ code, message }: NodeJS.ErrnoException): [status: string, message: string] {
  if (code === 'HPE_HEADER_OVERFLOW')
    return [
      '431 Request Header Fields Too Large',
      `request headers too large: at most ${LIMITS.httpHeaderBytesMax} bytes`,
    ];
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return ['408 Request Timeout', 'the headers of the request did not end in time: an empty line ends them'];
  return ['400 Bad Request', `invalid HTTP request: ${message}`];
}

/** Tracks all open connections. Node's server forgets those that were taken over. */
function socketsOf(server: Server): Set<Socket> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  });
  return sockets;
}

function closed(server: Server, sockets: ReadonlySet<Socket>, listen: Listen): Promise<void> {
  return new Promise((resolve) => {
    const cut = setTimeout(() => {
      for (const socket of sockets) socket.destroy();
    }, CLOSE_GRACE_MS);
    server.close(() => {
      clearTimeout(cut);
      if (listen.kind === 'unix') rmSync(listen.path, { force: true });
      resolve();
    });
    server.closeIdleConnections();
  });
}

/** True for the paths on which build clients switch to HTTP/2. */
export function isBuildConnection(url = ''): boolean {
  return /^(\/v1\.\d+)?\/(grpc|session)$/.test(url);
}

/** One for all connections, because each of them ends and a stack trace takes long. */
const DISCONNECTED = new Error('the client has disconnected');

/** Handles plain requests and upgrades. */
class Handler {
  readonly #router: Router;
  readonly #opts: ServeOpts;
  readonly #log: Log;

  constructor(router: Router, opts: ServeOpts, log: Log) {
    this.#router = router;
    this.#opts = opts;
    this.#log = log;
  }

  async plain(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const gone = new AbortController();
    response.once('close', () => gone.abort(DISCONNECTED));
    response.on('error', (err) => this.#log.debug('response aborted', { target: request.url, err }));
    const headers = this.#headers();
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
    const hijack = (contentType: string): Duplex => takeOver(request, response, contentType, headers);
    await this.#answer(rawRequest(request, request, gone.signal, hijack), () => response);
  }

  upgraded(request: IncomingMessage, socket: Duplex, early: Buffer): void {
    // Node removes its error listener at an upgrade. Without a listener, a connection reset would end the process.
    socket.on('error', () => socket.destroy());
    if (request.headers.upgrade?.toLowerCase() !== 'tcp') {
      if (!this.#offerUpgrade(request, socket, early))
        refuse(new Error(`cannot upgrade to ${request.headers.upgrade} here`), socket);
      return;
    }
    const upgrade = new Upgrade(request, socket, early);
    const gone = new AbortController();
    socket.once('close', () => gone.abort(DISCONNECTED));
    const headers = this.#headers();
    const hijack = (contentType: string): Duplex => upgrade.accept(contentType, headers);
    const raw = rawRequest(request, upgrade.body(), gone.signal, hijack);
    void this.#answer(raw, () => {
      const response = upgrade.response();
      for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
      return response;
    });
  }

  /** Returns false if the upgrade was not accepted or failed. */
  #offerUpgrade(request: IncomingMessage, socket: Duplex, early: Buffer): boolean {
    try {
      return this.#opts.upgrade?.(request, socket, early) ?? false;
    } catch (err) {
      this.#log.warn('upgrade failed', { target: request.url, err });
      return false;
    }
  }

  async #answer(raw: RawRequest, response: () => ServerResponse): Promise<void> {
    const reply = await dispatch(this.#router, raw).catch((error: unknown) => this.#failed(raw, error));
    if (reply.kind === 'hijacked') return;
    try {
      await writeReply(response(), reply);
    } catch (error) {
      this.#log.debug('response aborted', { method: raw.method, target: raw.target, err: error });
    }
  }

  #failed(raw: RawRequest, error: unknown): Reply {
    if (codeOf(error) === 'INTERNAL' && !raw.signal.aborted)
      this.#log.warn('request failed', { method: raw.method, target: raw.target, err: error });
    return failureReply(error);
  }

  #headers(): Record<string, string> {
    return {
      'Api-Version': `1.${API_MINOR_MAX}`,
      'Docker-Experimental': 'false',
      Ostype: 'linux',
      Server: `Docker/${ENGINE_VERSION} (linux)`,
      ...this.#opts.headers?.(),
    };
  }
}

function rawRequest(
  { method = 'GET', url = '/', headers }: IncomingMessage,
  body: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
  hijack: RawRequest['hijack'],
): RawRequest {
  return { method, target: url, headers, body, signal, hijack };
}
