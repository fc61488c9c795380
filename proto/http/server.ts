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
import { codeOf, ShoalError } from '../base/errors.ts';
import { LIMITS } from '../base/limits.ts';
import type { Log } from '../base/log.ts';
import type { Caller } from '../types/access/caller.ts';
import { API_MINOR_MAX, ENGINE_VERSION } from '../types/version.ts';
import { isAnonymous } from './access.ts';
import { readAll } from './body.ts';
import { type RequestLimits, refuseClientErrors } from './client-errors.ts';
import { type Api, dispatch, failureReply } from './dispatch.ts';
import { withoutSessionKey } from './session.ts';
import { takeOver, Upgrade } from './takeover.ts';
import type { RawRequest, Reply, UpgradeEvent } from './types.ts';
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
      /** Creates the server, if it needs more than `tls`. */
      readonly makeServer?: (opts: ServerOptions) => Server;
    };

interface ServerLimits extends RequestLimits {
  readonly headersMsMax: number;
  /** Time for active requests to finish when the server stops. */
  readonly closeGraceMs: number;
}

/** Determines the caller of a request. `ended` aborts when the request, or the connection that it took over, has ended. */
export type CallerOf = (request: IncomingMessage, ended: AbortSignal) => Caller | Promise<Caller>;

export interface ServeOpts extends Api {
  readonly listen: readonly Listen[];
  /** The caller of every request that arrives at these addresses. */
  readonly caller: Caller | CallerOf;
  /** Headers of every response. Default: those of the Engine API. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly limits?: Partial<ServerLimits>;
  /** May answer a request in place of the routes, unless that is an upgrade. Returns undefined if it does not. */
  readonly intercept?: (request: IncomingMessage, response: ServerResponse) => Promise<void> | undefined;
}

export type ConnectionOpts = Api & Pick<ServeOpts, 'caller' | 'intercept'>;

export interface ApiServer extends AsyncDisposable {
  /** Socket paths and host:port pairs that the server listens on. */
  readonly addresses: readonly string[];
}

/** How long an idle connection stays open between requests. Clients such as Traefik poll every 15 s. */
const KEEP_ALIVE_MS = 65_000;
/** Enough for a login with a provider's token that lists many groups. */
const ANONYMOUS_BODY_BYTES_MAX = 64 * 1024;
const ENGINE_LIMITS: ServerLimits = {
  headersMsMax: 30_000,
  headerBytesMax: LIMITS.httpHeaderBytesMax,
  // A build context or an image may take hours.
  requestMsMax: 0,
  closeGraceMs: 5_000,
};
export const ENGINE_HEADERS = {
  'Api-Version': `1.${API_MINOR_MAX}`,
  'Docker-Experimental': 'false',
  Ostype: 'linux',
  Server: `Docker/${ENGINE_VERSION} (linux)`,
};
/**
 * Node's own order of groups prefers P-384 to X25519. The `docker` client begins with a key for X25519, so it would need another
 * round trip, and a slower curve. The server takes the first part between slashes of which the client supports a group.
 */
export const API_TLS = {
  minVersion: 'TLSv1.2',
  ecdhCurve: 'X25519MLKEM768/X25519:P-256/P-384:P-521',
} as const;
/** The paths on which build clients switch to HTTP/2. */
const BUILD_CONNECTION = /^(\/v1\.\d+)?\/(grpc|session)$/;

/** Serves routes over HTTP. Disposing of the result removes the socket files. */
export async function serveApi(opts: ServeOpts, modules: { log: Log }): Promise<ApiServer> {
  await using stack = new AsyncDisposableStack();
  const { headers = ENGINE_HEADERS, limits } = opts;
  const handler = new Handler({ ...opts, headers }, modules.log);
  const allLimits = { ...ENGINE_LIMITS, ...limits };
  const addresses: string[] = [];
  for (const listen of opts.listen) {
    const server = await makeServer(listen, allLimits);
    handleRequests(server, handler, allLimits);
    const sockets = socketsOf(server);
    addresses.push(await listening(server, listen));
    server.on('error', (err) => modules.log.error('cannot accept a connection to the API', { err }));
    stack.defer(() => closed(server, sockets, listen, allLimits));
  }
  const running = stack.move();
  return { addresses, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

/** Serves the Engine API on one connection that the caller has accepted, until that is closed. */
export function serveConnection(opts: ConnectionOpts, connection: Duplex, { log }: { log: Log }): void {
  const server = createServer(serverOptions(ENGINE_LIMITS));
  handleRequests(server, new Handler({ ...opts, headers: ENGINE_HEADERS }, log), ENGINE_LIMITS);
  server.emit('connection', connection);
}

function handleRequests(server: Server, handler: Handler, limits: ServerLimits): void {
  // Node still parses what arrives after a timeout. That request must not run: its client is told that it may repeat it.
  server.on('request', (request, response) => {
    if (request.socket.writableEnded) request.resume();
    else void handler.plain(request, response);
  });
  server.on('upgrade', (request, socket, early) => {
    if (socket.writableEnded) socket.on('error', () => undefined).resume();
    else void handler.upgraded([request, socket, early], limits.headersMsMax);
  });
  refuseClientErrors(server, limits);
}

function serverOptions({ headersMsMax, headerBytesMax, requestMsMax }: ServerLimits): ServerOptions {
  return {
    requestTimeout: requestMsMax,
    headersTimeout: headersMsMax,
    connectionsCheckingInterval: Math.ceil(headersMsMax / 2),
    maxHeaderSize: headerBytesMax,
    keepAliveTimeout: KEEP_ALIVE_MS,
    // Requests for other upgrades are handled as plain HTTP/1.1: Java's clients ask for h2c with each request.
    shouldUpgradeCallback: ({ url = '', headers: { upgrade = '' } }) =>
      /^(tcp|websocket)$/i.test(upgrade) || (/^h2c$/i.test(upgrade) && BUILD_CONNECTION.test(url)),
  };
}

async function makeServer(listen: Listen, limits: ServerLimits): Promise<Server> {
  const opts = serverOptions(limits);
  if (listen.kind === 'tcp' && listen.makeServer !== undefined) return listen.makeServer(opts);
  if (listen.kind === 'unix' || listen.tls === undefined) return createServer(opts);
  const { cert, key, ca } = listen.tls;
  const clients = ca === undefined ? {} : { ca, requestCert: true, rejectUnauthorized: true };
  // Loaded on demand: the TLS server takes memory that most daemons do not need.
  const { createServer: createTlsServer } = await import('node:https');
  return createTlsServer({
    ...opts,
    ...API_TLS,
    cert,
    key,
    handshakeTimeout: limits.headersMsMax,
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

/** Tracks all open connections. Node's server forgets those that were taken over. */
function socketsOf(server: Server): Set<Socket> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  });
  return sockets;
}

function closed(
  server: Server,
  sockets: ReadonlySet<Socket>,
  listen: Listen,
  { closeGraceMs }: ServerLimits,
): Promise<void> {
  return new Promise((resolve) => {
    const cut = setTimeout(() => {
      for (const socket of sockets) socket.destroy();
    }, closeGraceMs);
    server.close(() => {
      clearTimeout(cut);
      if (listen.kind === 'unix') rmSync(listen.path, { force: true });
      resolve();
    });
    server.closeIdleConnections();
  });
}

/** Shared by all requests: creating an error for each would cost a stack trace per request. */
const DISCONNECTED = new Error('the client has disconnected');

type HandlerOpts = ConnectionOpts & Required<Pick<ServeOpts, 'headers'>>;

/** Passes plain requests and upgrades to `dispatch`. */
class Handler {
  readonly #opts: HandlerOpts;
  readonly #log: Log;

  constructor(opts: HandlerOpts, log: Log) {
    this.#opts = opts;
    this.#log = log;
  }

  plain(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.on('error', (err) => this.#log.debug('response aborted', { target: request.url, err }));
    const intercepted = this.#opts.intercept?.(request, response);
    if (intercepted !== undefined) return intercepted;
    return this.#answer(request, () => response, {
      body: request,
      signal: closeSignal(response),
      hijack: (contentType) => takeOver(request, response, contentType, this.#opts.headers),
      upgrade: (protocol) => refuseUpgrade(protocol, request.headers.upgrade),
    });
  }

  upgraded(event: UpgradeEvent, bodyMsMax: number): Promise<void> {
    const [request, socket] = event;
    const upgrade = new Upgrade(...event);
    return this.#answer(request, () => upgrade.response(), {
      body: upgrade.body(bodyMsMax),
      signal: closeSignal(socket),
      hijack: (contentType) => upgrade.accept(contentType, this.#opts.headers),
      upgrade: (protocol) =>
        request.headers.upgrade?.toLowerCase() === protocol
          ? upgrade.event()
          : refuseUpgrade(protocol, request.headers.upgrade),
    });
  }

  async #answer(
    request: IncomingMessage,
    respond: () => ServerResponse,
    connection: Pick<RawRequest, 'body' | 'signal' | 'hijack' | 'upgrade'>,
  ): Promise<void> {
    const { method = 'GET', url: target = '/', headers } = request;
    const reply = await this.#dispatch(request, { ...connection, method, target, headers }).catch(
      (err: unknown) => {
        if (codeOf(err) === 'INTERNAL' && !connection.signal.aborted)
          this.#log.warn('request failed', { method, target: withoutSessionKey(target), err });
        return failureReply(err);
      },
    );
    if (reply.kind === 'hijacked') return;
    try {
      const response = respond();
      for (const [name, value] of Object.entries(this.#opts.headers)) response.setHeader(name, value);
      await writeReply(response, reply);
    } catch (err) {
      this.#log.debug('response aborted', { method, target: withoutSessionKey(target), err });
    }
  }

  async #dispatch(request: IncomingMessage, raw: Omit<RawRequest, 'caller'>): Promise<Reply> {
    const given = this.#opts.caller;
    const caller = typeof given === 'function' ? await given(request, raw.signal) : given;
    const body = isAnonymous(caller) ? anonymousBody(raw.body) : raw.body;
    return dispatch(this.#opts, { ...raw, body, caller });
  }
}

async function* anonymousBody(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield await readAll(body, ANONYMOUS_BODY_BYTES_MAX);
}

function closeSignal(stream: ServerResponse | Duplex): AbortSignal {
  const gone = new AbortController();
  stream.once('close', () => gone.abort(DISCONNECTED));
  return gone.signal;
}

function refuseUpgrade(protocol: string, requested: string | undefined): never {
  const isOther = requested !== undefined && requested.toLowerCase() !== protocol;
  const found = isOther ? `protocol ${requested} not supported` : 'no upgrade in the request';
  throw new ShoalError(
    'INVALID_ARGUMENT',
    `${found}: this request needs the header "Upgrade: ${protocol}", with "Connection: Upgrade"`,
  );
}
