import type { Writable } from 'node:stream';
import { type CallOptions, type Client, Metadata, type ServiceError } from '@grpc/grpc-js';
import { messageOf, ShoalError } from '../base/errors.ts';
import { LIMITS } from '../base/limits.ts';
import type { Method } from './methods.ts';
import { fromStatus } from './status.ts';
import { abortReason, receivedMessages, sendAll } from './streams.ts';
import type { CallOpts } from './types.ts';

/** Provides the connection for the calls of one client object. */
export interface CallTarget {
  readonly addr: string;
  /** Aborts when the dialer is disposed. */
  readonly closing: AbortSignal;
  /** Returns the current connection. Call `ended` once when the call is over. */
  open(): { readonly client: Client; ended(): void };
}

type Source = AsyncIterable<unknown>;

/** Properties common to all kinds of calls in grpc-js. */
interface Outgoing {
  cancel(): void;
}

const asItIs = (bytes: Buffer): Buffer => bytes;

/** Returns the client function for one method, with the signature described in types.ts. */
export function invoke(method: Method, route: CallTarget): (request: unknown, opts?: CallOpts) => unknown {
  if (method.requestStream) {
    return (requests, opts = {}) => converse(method, route, requests as Source, opts);
  }
  if (method.responseStream) return (request, opts = {}) => listen(method, route, request, opts);
  return (request, opts = {}) => ask(method, route, request, opts);
}

/** Calls a method with one request and one response. */
function ask(method: Method, route: CallTarget, request: unknown, opts: CallOpts): Promise<unknown> {
  const options = deadlineOf({ timeoutMs: LIMITS.requestTimeoutMs, ...opts });
  return answered(method, route, opts, (client, done) => {
    const bytes = method.request.encode(request);
    return client.makeUnaryRequest(method.path, asItIs, asItIs, bytes, new Metadata(), options, done);
  });
}

type Done = (error: ServiceError | null, answer?: Buffer) => void;

async function answered(
  method: Method,
  route: CallTarget,
  opts: CallOpts,
  start: (client: Client, done: Done) => Outgoing,
): Promise<unknown> {
  using limits = combined(route, opts);
  const { client, ended } = route.open();
  try {
    const bytes = await new Promise<Buffer>((resolve, reject) => {
      const done: Done = (error, answer) => (error === null ? resolve(answer as Buffer) : reject(error));
      const call = start(client, done);
      limits.onAbort(() => call.cancel());
    });
    return decodeAnswer(method, bytes);
  } catch (error) {
    throw failureOf(error, method, route, limits.signal);
  } finally {
    ended();
  }
}

/** Sends the requests. If their source fails, ends the call with that failure. */
function feed(call: Writable, requests: Source, method: Method, limits: Limits): void {
  sendAll(requests, call, method.request.encode, limits.signal).then(
    () => call.end(),
    (error: unknown) => limits.end(error),
  );
}

/** Calls a method with one request and a stream of responses. */
async function* listen(
  method: Method,
  route: CallTarget,
  request: unknown,
  opts: CallOpts,
): AsyncGenerator<unknown> {
  using limits = combined(route, opts);
  const bytes = method.request.encode(request);
  const options = deadlineOf(opts);
  const { client, ended } = route.open();
  const call = client.makeServerStreamRequest(method.path, asItIs, asItIs, bytes, new Metadata(), options);
  call.on('error', () => undefined);
  try {
    limits.onAbort(() => call.cancel());
    yield* receivedMessages(call, (answer) => decodeAnswer(method, answer), limits.signal);
  } catch (error) {
    throw failureOf(error, method, route, limits.signal);
  } finally {
    call.cancel();
    ended();
  }
}

/** Calls a method with streams in both directions, each with its own flow control. */
async function* converse(
  method: Method,
  route: CallTarget,
  requests: Source,
  opts: CallOpts,
): AsyncGenerator<unknown> {
  using limits = combined(route, opts);
  const { client, ended } = route.open();
  const call = client.makeBidiStreamRequest(method.path, asItIs, asItIs, new Metadata(), deadlineOf(opts));
  call.on('error', () => undefined);
  try {
    limits.onAbort(() => call.cancel());
    feed(call, requests, method, limits);
    yield* receivedMessages(call, (answer) => decodeAnswer(method, answer), limits.signal);
  } catch (error) {
    throw failureOf(error, method, route, limits.signal);
  } finally {
    call.cancel();
    ended();
  }
}

interface Limits extends Disposable {
  readonly signal: AbortSignal;
  onAbort(abort: () => void): void;
  /** Cancels the call with this reason. */
  end(reason: unknown): void;
}

/** Combines the signals that can cancel a call. Remove its listeners by disposing it. */
function combined(route: CallTarget, opts: CallOpts): Limits {
  const own = new AbortController();
  const parents = [route.closing, ...(opts.signal === undefined ? [] : [opts.signal])];
  const forward = (event: Event): void => own.abort((event.target as AbortSignal).reason);
  for (const parent of parents) {
    if (parent.aborted) own.abort(parent.reason);
    parent.addEventListener('abort', forward, { once: true });
  }
  return {
    signal: own.signal,
    onAbort(abort) {
      if (own.signal.aborted) abort();
      own.signal.addEventListener('abort', abort, { once: true });
    },
    end: (reason) => own.abort(reason),
    [Symbol.dispose]() {
      for (const parent of parents) parent.removeEventListener('abort', forward);
      own.abort(new Error('the call has ended'));
    },
  };
}

function deadlineOf(opts: CallOpts): CallOptions {
  return opts.timeoutMs === undefined ? {} : { deadline: Date.now() + opts.timeoutMs };
}

function decodeAnswer(method: Method, bytes: Buffer): unknown {
  try {
    return method.response.decode(bytes);
  } catch (error) {
    throw new ShoalError('INTERNAL', `${method.path}: cannot decode response: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/**
 * Returns the failure for the caller: the reason if this side cancelled the call, else the failure of the peer or
 * connection.
 */
function failureOf(error: unknown, method: Method, route: CallTarget, signal: AbortSignal): ShoalError {
  return signal.aborted ? abortReason(signal) : fromStatus(error, `${method.path} at ${route.addr}`);
}
