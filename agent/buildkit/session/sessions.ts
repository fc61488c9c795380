import type { IncomingHttpHeaders } from 'node:http';
import { type Clock, sleepOn, timerWithoutStalls } from '#proto/base/clock.ts';
import type { BuildInput, BuildMessage, BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { CallbackClient, type CallOpts, type Exchange, type RemoteMethod } from '#proto/rpc/h2/client.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import type { TakenSocket } from '#proto/rpc/h2/taken-socket.ts';
import { CHECK_HEALTH } from './session-methods.ts';

const HEADER = 'x-docker-expose-session-';
/** How long a build waits for its session, which the client opens at the same time. */
const OPEN_WAIT_MS = 5_000;
const HEALTH_PERIOD_MS = 5_000;
/**
 * A client that does not answer for this long, such as a sleeping laptop, is disconnected, which ends its builds. On a slow
 * link the response waits behind the build context. BuildKit allows two checks, of 30 s and 45 s (session/grpc.go).
 */
const HEALTH_TIMEOUT_MS = 75_000;

type Connection = Pick<TakenSocket, 'socket'>;

/** A connection on which a build client serves its files, secrets and credentials. */
export class ClientSession {
  readonly id: string;
  /** Identifies the client's folder across builds. Empty if the client has none. */
  readonly sharedKey: string;
  /** Undefined if the client lists none, as dockerode does. Any method may then be called, and may be UNIMPLEMENTED. */
  readonly #methods: ReadonlySet<string> | undefined;
  readonly #client: CallbackClient | undefined;
  /** Aborts when the client has disconnected. */
  readonly closed: AbortSignal;

  /** Without a connection, the session offers no method. */
  constructor(headers: IncomingHttpHeaders, connection?: Connection) {
    const header = (name: string): string => String(headers[HEADER + name] ?? '');
    this.id = header('uuid');
    this.sharedKey = header('sharedkey');
    const methods = header('grpc-method');
    this.#methods = methods === '' ? undefined : new Set(methods.toLowerCase().split(/,\s*/));
    this.#client = connection && new CallbackClient(connection);
    this.closed = this.#client?.closed ?? new AbortController().signal;
  }

  offers({ path }: { readonly path: string }): boolean {
    return this.#client !== undefined && (this.#methods?.has(path.toLowerCase()) ?? true);
  }

  open<Request extends BuildMessage, Response extends BuildMessage>(
    method: RemoteMethod<Request, Response>,
    opts?: CallOpts,
  ): Exchange<Request, Response> {
    return this.#clientFor(method).open(method, opts);
  }

  async call<Request extends BuildMessage, Response extends BuildMessage>(
    method: RemoteMethod<Request, Response>,
    message: BuildInput<Request>,
    opts?: CallOpts,
  ): Promise<BuildMessages[Response]> {
    return await this.#clientFor(method).call(method, message, opts);
  }

  #clientFor({ path }: { readonly path: string }): CallbackClient {
    if (this.#client && this.offers({ path })) return this.#client;
    throw new GrpcError('UNIMPLEMENTED', `the build client does not offer ${path}`);
  }

  /** Closes the connection if the client stops answering. Resolves when the connection has closed. */
  async watchHealth(clock: Clock): Promise<void> {
    while (!this.closed.aborted) {
      await sleepOn(clock, HEALTH_PERIOD_MS, this.closed).catch(() => undefined);
      if (this.closed.aborted || !this.offers(CHECK_HEALTH)) continue;
      const cancelTimeout = timerWithoutStalls(clock, HEALTH_TIMEOUT_MS, () => this.close());
      await this.call(CHECK_HEALTH, {}).catch(() => undefined);
      cancelTimeout();
    }
  }

  close(): void {
    this.#client?.[Symbol.dispose]();
  }
}

/** The open sessions by id. */
export class Sessions {
  readonly #open = new Map<string, ClientSession>();
  readonly #waiting = new Map<string, Set<(session: ClientSession) => void>>();
  readonly #clock: Clock;

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  /** Adds the session that a client opens with these headers, until it disconnects. */
  async add(headers: IncomingHttpHeaders, connection: Connection): Promise<void> {
    const session = new ClientSession(headers, connection);
    this.#open.set(session.id, session);
    for (const found of this.#waiting.get(session.id) ?? []) found(session);
    await session.watchHealth(this.#clock);
    if (this.#open.get(session.id) === session) this.#open.delete(session.id);
  }

  /**
   * Returns the session with this id, waiting up to OPEN_WAIT_MS for the client to open it. NOT_FOUND after that. A build
   * without a session has the empty id, and gets a session that offers nothing.
   */
  async find(id: string, signal: AbortSignal): Promise<ClientSession> {
    if (id === '') return new ClientSession({});
    const known = this.#open.get(id);
    if (known) return known;
    signal.throwIfAborted();
    const found = Promise.withResolvers<ClientSession>();
    const waiting = this.#waiters(id);
    waiting.add(found.resolve);
    const cancelTimer = timerWithoutStalls(this.#clock, OPEN_WAIT_MS, () =>
      found.reject(
        new GrpcError('NOT_FOUND', `no active session for ${id}: the build client has not opened it`),
      ),
    );
    const cancel = (): void => found.reject(signal.reason);
    signal.addEventListener('abort', cancel, { once: true });
    try {
      return await found.promise;
    } finally {
      cancelTimer();
      signal.removeEventListener('abort', cancel);
      waiting.delete(found.resolve);
      if (waiting.size === 0) this.#waiting.delete(id);
    }
  }

  #waiters(id: string): Set<(session: ClientSession) => void> {
    return this.#waiting.getOrInsertComputed(id, () => new Set());
  }
}
