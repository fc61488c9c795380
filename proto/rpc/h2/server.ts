import {
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  performServerHandshake,
  type ServerHttp2Stream,
} from 'node:http2';
import { Duplex } from 'node:stream';
import type { Log } from '../../base/log.ts';
import type { BuildInput, BuildMessage, BuildMessages } from './buildkit-codec.ts';
import { readBatches, readRequest, writeMessage } from './messages.ts';
import { CANCELED, failureTrailers, GrpcError, toGrpcError } from './status.ts';
import type { TakenSocket } from './taken-socket.ts';

export interface CallContext {
  readonly metadata: IncomingHttpHeaders;
  /** Aborts when the client cancels the call or disconnects before it has the answer. */
  readonly signal: AbortSignal;
}

/** A gRPC method with one request message. It answers with one message, or with a stream of them. */
export interface Method {
  readonly request: BuildMessage;
  readonly response: BuildMessage;
  readonly answer: (request: never, context: CallContext) => Promise<unknown> | AsyncIterable<unknown>;
}

/** A gRPC method whose messages carry the bytes of a connection in both directions. */
export interface TunnelMethod {
  readonly accept: (socket: Duplex, metadata: IncomingHttpHeaders) => Promise<void>;
}

/** The methods of a server by their request path. */
export type Methods = ReadonlyMap<string, Method | TunnelMethod>;

/** Returns a method whose handler has the types of its messages. */
export function method<Request extends BuildMessage, Response extends BuildMessage>(
  request: Request,
  response: Response,
  answer: (
    request: BuildMessages[Request],
    context: CallContext,
  ) => Promise<BuildInput<Response>> | AsyncIterable<BuildInput<Response>>,
): Method {
  return { request, response, answer };
}

/** Size of the receive window of a stream. Node's default of 64 KiB makes large uploads slow. */
export const WINDOW_BYTES = 1024 * 1024;

/** Serves gRPC methods on a connection until the client closes it. */
export function serveCalls({ socket }: TakenSocket, methods: Methods, { log }: { readonly log: Log }): void {
  const session = performServerHandshake(socket, { settings: { initialWindowSize: WINDOW_BYTES } });
  // Clients leave with a GOAWAY that Node reports as an error.
  session.on('error', (err) => log.debug('connection of a build client ended', { err }));
  session.on('stream', (stream, metadata) => {
    stream.on('error', () => undefined);
    void respond(stream, metadata, methods).catch((error: unknown) => {
      const failure = toGrpcError(error);
      log.debug('call of a build client failed', { path: metadata[':path'], err: failure });
      endWith(stream, failureTrailers(failure));
    });
  });
}

/**
 * A call that is being answered. Its AbortSignal is created on demand, because that takes longer than answering most
 * calls.
 */
class Call implements CallContext {
  readonly metadata: IncomingHttpHeaders;
  readonly #stream: ServerHttp2Stream;
  #cancelled: AbortController | undefined;
  readonly #cancel = (): void => this.#cancelled?.abort(CANCELED);

  constructor(stream: ServerHttp2Stream, metadata: IncomingHttpHeaders) {
    this.#stream = stream;
    this.metadata = metadata;
  }

  get signal(): AbortSignal {
    if (this.#cancelled) return this.#cancelled.signal;
    this.#cancelled = new AbortController();
    if (this.#stream.destroyed) this.#cancel();
    else this.#stream.once('close', this.#cancel);
    return this.#cancelled.signal;
  }

  /** Marks the call as answered, so that a later disconnect does not abort its signal. */
  end(): void {
    this.#stream.off('close', this.#cancel);
  }
}

const HEADERS: OutgoingHttpHeaders = { ':status': 200, 'content-type': 'application/grpc' };
const SUCCESS: OutgoingHttpHeaders = { 'grpc-status': '0' };

async function respond(
  stream: ServerHttp2Stream,
  metadata: IncomingHttpHeaders,
  methods: Methods,
): Promise<void> {
  const path = metadata[':path'] ?? '';
  const called = methods.get(path);
  if (called === undefined) throw new GrpcError('UNIMPLEMENTED', `unknown method ${path}`);
  if ('accept' in called) {
    stream.respond(HEADERS, { waitForTrailers: true });
    const socket = tunnelThrough(stream, () => endWith(stream, SUCCESS));
    return await called.accept(socket, metadata);
  }
  const request = await readRequest(stream, called.request);
  const call = new Call(stream, metadata);
  const answer = called.answer(request as never, call);
  if (Symbol.asyncIterator in answer) {
    // Clients wait for the headers of a stream before they go on.
    stream.respond(HEADERS, { waitForTrailers: true });
    for await (const message of answer) await writeMessage(stream, called.response, message as object);
    call.end();
  } else {
    const message = await answer.finally(() => call.end());
    if (stream.destroyed) return;
    stream.respond(HEADERS, { waitForTrailers: true });
    await writeMessage(stream, called.response, message as object);
  }
  endWith(stream, SUCCESS);
}

function endWith(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders): void {
  if (stream.destroyed || stream.writableEnded) return;
  if (!stream.headersSent) {
    stream.respond({ ...HEADERS, ...trailers }, { endStream: true });
    return;
  }
  stream.once('wantTrailers', () => stream.sendTrailers(trailers));
  stream.end();
}

/**
 * Returns a connection whose bytes travel as the messages of a gRPC call. It closes when either side ends the call, and then
 * calls `onClose`.
 */
function tunnelThrough(stream: ServerHttp2Stream, onClose: () => void): Duplex {
  let resume = (): void => undefined;
  const tunnel = new Duplex({
    read: () => resume(),
    write: (data: Buffer, _encoding, done) =>
      void writeMessage(stream, 'Bytes', { data }).then(() => done(), done),
    destroy: (_error, done) => {
      resume();
      onClose();
      done(null);
    },
  });
  const receive = async (): Promise<void> => {
    for await (const batch of readBatches(stream.iterator({ destroyOnReturn: false }), 'Bytes')) {
      if (tunnel.destroyed) continue;
      const wanted = new Promise<void>((resolve) => (resume = resolve));
      if (!tunnel.push(Buffer.concat(batch.map(({ data }) => data)))) await wanted;
    }
  };
  const close = (): void => void tunnel.destroy();
  stream.once('close', close);
  receive().then(close, close);
  return tunnel;
}
