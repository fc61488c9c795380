import type { ClientRequest, ClientRequestArgs, IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import {
  ApiError,
  type ArgList,
  type Line,
  type LineOf,
  requestOf,
  type SendOpts,
} from '#proto/api/client.ts';
import { systemClock } from '#proto/base/clock.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { addressOf, hostAndPort } from '#proto/http/hosts.ts';
import { releaseOf, SHOAL_VERSION, whyNoNeighbour } from '#proto/types/version.ts';
import type { Endpoint, TlsSettings } from './endpoint.ts';
import { parseSshTarget } from './ssh/target.ts';

/** The daemon, or the leader to which it has forwarded the request, lacks one of Shoal's routes. */
class UnknownRouteError extends ApiError {
  constructor(method: string, path: string) {
    super(
      501,
      `${method} ${path} is unknown there: expected Shoal ${SHOAL_VERSION} on the daemon and its managers. Check that with "shoal upgrade plan", or name another daemon with --host`,
    );
  }
}

/** For the few commands that have to work with the previous release without one of the new routes. */
export function isUnknownRoute(error: unknown): boolean {
  return error instanceof UnknownRouteError;
}

export interface CallOpts extends SendOpts {
  readonly query?: Readonly<Record<string, string>> | URLSearchParams;
}

/** Yields the lines of a route that streams JSON. */
export function apiLines<Of extends Line>(
  client: Pick<EngineClient, 'lines'>,
  line: Of,
  ...args: ArgList<Of>
): AsyncGenerator<LineOf<Of>> {
  return client.lines(...requestOf(line, ...args));
}

/** Like `apiLines`, in batches. */
export function apiLineBatches<Of extends Line>(
  client: Pick<EngineClient, 'lineBatches'>,
  line: Of,
  ...args: ArgList<Of>
): AsyncGenerator<LineOf<Of>[]> {
  return client.lineBatches(...requestOf(line, ...args));
}

/** Opens a connection to a daemon. */
export type Dial = () => Promise<Duplex>;

/** A stored login, whose address and certificate may change while a command runs. */
export interface KeptLogin {
  readonly hasOtherManagers: boolean;
  /** Returns where the next request goes. */
  endpoint(signal: AbortSignal | undefined): Promise<Endpoint>;
  /** Goes on with a manager that answers. Returns false if none does. */
  findManager(): Promise<boolean>;
  /** Called after a request that may have changed the managers. Never rejects. */
  learnManagers?(): Promise<void>;
}

const CONNECT_MS_MAX = 5_000;
const NOTABLE_WAIT_MS = 500;
const SWITCHING_PROTOCOLS = 101;
/** These tell which release a daemon runs, so they work with every release. */
const IDENTIFYING_PATHS = ['/_ping', '/version', '/info'];
/** The commands read the responses of this version of the Engine API, also from a Docker daemon that they import. */
const API_VERSION = '1.51';

/** A client for the Engine API over a Unix socket, TCP, TLS or SSH, used by all of Shoal's tools. */
export class EngineClient {
  /** Undefined if a function opens the connections. */
  readonly address: string | undefined;
  #target: Target;
  /** Set while the last response was from a daemon that is more than one release away. */
  #whyNoNeighbour: string | undefined;
  readonly #version: string;
  readonly #login: (() => Promise<KeptLogin>) | undefined;

  /**
   * `host` has the format of DOCKER_HOST: unix:///path, tcp://address:port or ssh://user@host. Throws for any other value.
   * It may also be a function that opens a connection. Pass `version` for engines with an older API.
   */
  constructor(
    host: string | Dial,
    version: string = API_VERSION,
    tls?: TlsSettings,
    login?: () => Promise<KeptLogin>,
  ) {
    this.address = typeof host === 'string' ? host : undefined;
    this.#version = version;
    this.#target = typeof host === 'string' ? targetOf(host, tls) : dialTarget(host);
    this.#login = login;
  }

  /** Whether the daemon is certainly on this machine, so that its files can be read here. */
  get isLocal(): boolean {
    if ('socketPath' in this.#target) return true;
    return 'host' in this.#target && /^(localhost|127\..*|::1)$/.test(this.#target.host);
  }

  /** Returns the JSON of the response, or undefined if it has no body. Throws ApiError with the engine's message. */
  async call<T>(method: string, path: string, opts: CallOpts = {}): Promise<T> {
    const text = await readBodyText(await this.open(method, path, opts));
    try {
      return (text === '' ? undefined : JSON.parse(text)) as T;
    } catch (error) {
      throw refused(`${method} ${path}: the reply is not from a Docker or Shoal daemon`, {
        cause: error,
      });
    }
  }

  /** Yields the JSON lines of a streaming response, for example of a build or of events. */
  async *lines<T>(method: string, path: string, opts: CallOpts = {}): AsyncGenerator<T> {
    for await (const batch of this.lineBatches<T>(method, path, opts)) yield* batch;
  }

  /** Like `lines`, but yields the lines that have arrived together at once. */
  async *lineBatches<T>(method: string, path: string, opts: CallOpts = {}): AsyncGenerator<T[]> {
    let rest = '';
    const response = await this.open(method, path, opts);
    response.setEncoding('utf8');
    for await (const chunk of response) {
      const parts = (rest + chunk).split('\n');
      rest = parts.pop() ?? '';
      yield parts.filter((line) => line.trim() !== '').map((line) => JSON.parse(line) as T);
    }
    if (rest.trim() !== '') yield [JSON.parse(rest) as T];
  }

  /** Returns the response body as a stream after the headers have arrived. */
  async open(method: string, path: string, opts: CallOpts = {}): Promise<IncomingMessage> {
    const isForAnyRelease = IDENTIFYING_PATHS.includes(path);
    // Such a daemon might ignore a parameter, and so take a dry run for the real request.
    if (this.#whyNoNeighbour !== undefined && !isForAnyRelease) throw refused(this.#whyNoNeighbour);
    const response = await this.#send(method, path, opts);
    const why = whyNoNeighbour('the daemon', releaseOf(String(response.headers['server'])));
    this.#whyNoNeighbour = why;
    if (why !== undefined && !isForAnyRelease) {
      response.destroy();
      throw refused(method === 'GET' ? why : `${why}. The daemon may have carried out the request`);
    }
    if ((response.statusCode ?? 500) < 400) return response;
    throw await errorOf(method, path, response);
  }

  /** Returns the raw connection of a request that takes it over, such as the start of an exec. Each direction ends separately. */
  async hijack(method: string, path: string, opts: CallOpts): Promise<Duplex> {
    const headers = { Connection: 'Upgrade', Upgrade: 'tcp' };
    const response = await this.#send(method, path, { ...opts, headers });
    if (response.statusCode === SWITCHING_PROTOCOLS) return response.socket;
    throw await errorOf(method, path, response);
  }

  /** Goes on with another manager only if no connection was made, so that no request runs twice. */
  async #send(method: string, path: string, opts: CallOpts): Promise<IncomingMessage> {
    if (this.#login === undefined) return await this.#sendOnce(method, path, opts, false);
    const login = await this.#login();
    const send = async (): Promise<IncomingMessage> => {
      const beganMs = systemClock.monotonicMs();
      const { host, tls } = await login.endpoint(opts.signal);
      this.#target = targetOf(host, tls);
      const signal = opts.signal && postponed(opts.signal, systemClock.monotonicMs() - beganMs);
      return await this.#sendOnce(
        method,
        path,
        { ...opts, ...(signal && { signal }) },
        login.hasOtherManagers,
      );
    };
    const response = await send().catch(async (error: unknown) => {
      if (!isConnectFailure(error) || !(await login.findManager())) throw error;
      return await send();
    });
    if (method !== 'GET' && path.startsWith('/nodes/')) await login.learnManagers?.();
    return response;
  }

  #sendOnce(method: string, path: string, opts: CallOpts, limitsWait: boolean): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const query = opts.query === undefined ? '' : `?${new URLSearchParams(opts.query)}`;
      // An import of node:http would also load Node's fetch, which takes longer than the rest of the client.
      const { request } = process.getBuiltinModule(
        'rejectUnauthorized' in this.#target ? 'node:https' : 'node:http',
      );
      const call = request({
        ...this.#target,
        method,
        path: `/v${this.#version}${path}${query}`,
        ...(opts.headers ? { headers: opts.headers } : {}),
        ...(opts.signal ? { signal: opts.signal } : {}),
      });
      call.on('response', resolve).on('error', reject);
      call.on('upgrade', (response, socket, early) => {
        socket.allowHalfOpen = true;
        if (early.length > 0) socket.unshift(early);
        resolve(response);
      });
      const send = (): void => void sendBody(call, opts).catch(reject);
      if (limitsWait) whenConnected(call, send);
      else send();
    });
  }
}

type Target =
  | { readonly socketPath: string }
  | { readonly host: string; readonly port: number }
  | ({ readonly host: string; readonly port: number } & TlsSettings)
  | Pick<ClientRequestArgs, 'createConnection'>;

function targetOf(text: string, tls: TlsSettings | undefined): Target {
  if (text.startsWith('ssh://')) {
    parseSshTarget(text);
    return dialTarget(async () => (await import('./ssh/daemon-line.ts')).connectBySsh(text));
  }
  const [scheme, address = ''] = addressOf(text, tls !== undefined)?.split('://') ?? [];
  if (scheme === 'unix') return { socketPath: address };
  if (scheme === 'tcp') return { ...hostAndPort(address), ...tls };
  throw invalid(
    `invalid host ${JSON.stringify(text)}: expected unix:///PATH, tcp://ADDRESS:PORT or ssh://USER@HOST, such as unix:///run/shoal/docker.sock`,
  );
}

function dialTarget(dial: Dial): Target {
  return {
    createConnection: (_opts, done) => {
      dial().then(
        (connection) => done(null, connection),
        (error: Error) => done(error, undefined as never),
      );
      return undefined;
    },
  };
}

/** The time that a renewal has taken does not count against the limit of a request. */
function postponed(signal: AbortSignal, waitedMs: number): AbortSignal {
  if (waitedMs < NOTABLE_WAIT_MS) return signal;
  const later = new AbortController();
  const abort = (): void => later.abort(signal.reason);
  const pass = (): unknown =>
    signal.reason?.name === 'TimeoutError' ? systemClock.timer(waitedMs, abort) : abort();
  if (signal.aborted) pass();
  else signal.addEventListener('abort', pass, { once: true });
  return later.signal;
}

export function isConnectFailure(error: unknown): boolean {
  const first = error instanceof AggregateError ? error.errors[0] : error;
  return ['connect', 'getaddrinfo'].includes((first as NodeJS.ErrnoException).syscall ?? '');
}

/** Calls `send` after the handshake. A machine that is switched off refuses nothing, so the wait has a limit. */
function whenConnected(call: ClientRequest, send: () => void): void {
  call.once('socket', (socket) => {
    if (call.reusedSocket) return send();
    const late = Object.assign(new ShoalError('UNAVAILABLE', `${call.host} does not respond`), {
      syscall: 'connect',
    });
    const cancel = systemClock.timer(CONNECT_MS_MAX, () => call.destroy(late));
    socket.once('close', cancel).once('secureConnect', cancel).once('secureConnect', send);
  });
}

async function sendBody(call: ClientRequest, opts: CallOpts): Promise<void> {
  if (opts.body !== undefined) {
    call.setHeader('Content-Type', 'application/json');
    call.end(JSON.stringify(opts.body));
  } else if (opts.content !== undefined) {
    call.setHeader('Content-Type', opts.content.type);
    await sendContent(call, opts.content.data);
  } else {
    call.end();
  }
}

/** Sends the request body. If the connection ends early, `data` is closed, too. */
async function sendContent(call: ClientRequest, data: AsyncIterable<Uint8Array> | Uint8Array): Promise<void> {
  if (data instanceof Uint8Array) call.end(data);
  else await pipeline(data, call);
}

async function readBodyText(response: IncomingMessage): Promise<string> {
  response.setEncoding('utf8');
  let text = '';
  for await (const chunk of response) text += chunk;
  return text;
}

async function errorOf(method: string, path: string, response: IncomingMessage): Promise<ApiError> {
  const status = response.statusCode ?? 500;
  const message = messageOf(await readBodyText(response), status);
  // The Engine API has no error codes: only this fixed body tells a missing route from a missing object.
  const isUnknown = status === 404 && message === 'page not found' && path.startsWith('/shoal/');
  return isUnknown ? new UnknownRouteError(method, path.replace(/\?.*/, '')) : new ApiError(status, message);
}

function messageOf(text: string, status: number): string {
  try {
    return (JSON.parse(text) as { message: string }).message;
  } catch {
    return text || `status ${status}`;
  }
}
