import type { PeerCertificate } from 'node:tls';
import type * as grpc from '@grpc/grpc-js';
import { invalid, messageOf, ShoalError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { ClusterId } from '../types/ids.ts';
import type { Codec, Method } from './methods.ts';
import { rethrowBug, toStatus } from './status.ts';
import { abortReason, receivedMessages, sendAll, untilAborted } from './streams.ts';
import { peerOf } from './tls.ts';
import type { CallInfo, PeerIdentity, RequiredCaller } from './types.ts';

/** An active service and its running calls. */
export interface Calls {
  readonly access: RequiredCaller;
  readonly handlers: Readonly<Record<string, AnyHandler>>;
  readonly underWay: Set<AbortController>;
  readonly admission: Admission;
}

type AnyHandler = (request: unknown, call: CallInfo) => unknown;

interface Surroundings {
  /** Returns the active service. Throws if the server does not have it at the moment. */
  readonly calls: () => Calls;
  /** Returns the id of this node's cluster. */
  readonly clusterId: () => ClusterId;
  readonly log: Log;
  readonly accepts?: (peer: PeerIdentity) => boolean | Promise<boolean>;
}

/** Properties common to all kinds of calls in grpc-js. */
interface Incoming {
  getPeer(): string;
  getAuthContext(): { readonly sslPeerCertificate?: PeerCertificate };
  once(event: 'cancelled', cancelled: () => void): unknown;
}

interface OpenCall extends Disposable {
  readonly info: CallInfo;
  handle(request: unknown): unknown;
}

/**
 * Returns the grpc-js handler of one method. It authorises the caller, decodes requests, calls the implementation and
 * encodes responses.
 */
export function grpcHandlerOf(method: Method, around: Surroundings): grpc.UntypedHandleCall {
  if (method.requestStream) return bidirectional(method, around);
  if (method.responseStream) return streaming(method, around);
  return unary(method, around);
}

function unary(method: Method, around: Surroundings): grpc.handleUnaryCall<Buffer, Buffer> {
  return (call, reply) => {
    void answer(method, around, reply, async () => {
      using open = await begin(method, call, around);
      const request = decodeRequest(method.request, call.request);
      return await untilAborted(Promise.resolve(open.handle(request)), open.info.signal);
    });
  };
}

function streaming(method: Method, around: Surroundings): grpc.handleServerStreamingCall<Buffer, Buffer> {
  return (call) => {
    void answerStream(method, around, call, (open) =>
      open.handle(decodeRequest(method.request, call.request)),
    );
  };
}

function bidirectional(method: Method, around: Surroundings): grpc.handleBidiStreamingCall<Buffer, Buffer> {
  return (call) => {
    void answerStream(method, around, call, (open) => open.handle(requests(method, call, open)));
  };
}

async function answer(
  method: Method,
  around: Surroundings,
  reply: grpc.sendUnaryData<Buffer>,
  run: () => Promise<unknown>,
): Promise<void> {
  try {
    reply(null, method.response.encode(await run()));
  } catch (error) {
    reply(failed(method, around, error));
  }
}

async function answerStream(
  method: Method,
  around: Surroundings,
  call: grpc.ServerWritableStream<Buffer, Buffer> | grpc.ServerDuplexStream<Buffer, Buffer>,
  run: (open: OpenCall) => unknown,
): Promise<void> {
  try {
    using open = await begin(method, call, around);
    const answers = run(open) as AsyncIterable<unknown>;
    await sendAll(answers, call, (message) => method.response.encode(message), open.info.signal);
    call.end();
  } catch (error) {
    call.emit('error', failed(method, around, error));
  }
}

function requests(
  method: Method,
  call: grpc.ServerDuplexStream<Buffer, Buffer>,
  open: OpenCall,
): AsyncIterable<unknown> {
  return receivedMessages(call, (bytes) => decodeRequest(method.request, bytes), open.info.signal);
}

/** Checks the caller's permission, then counts the call as running until the result is disposed. */
async function begin(method: Method, call: Incoming, around: Surroundings): Promise<OpenCall> {
  const ended = new AbortController();
  call.once('cancelled', () => ended.abort(new Error('the caller has disconnected')));
  await around.calls().admission.enter();
  if (ended.signal.aborted) throw abortReason(ended.signal);
  const peer = await callerOf(call, around.calls().access, around);
  const calls = around.calls();
  calls.underWay.add(ended);
  const info: CallInfo = {
    peerAddr: readableAddr(call.getPeer()),
    signal: ended.signal,
    ...(peer === undefined ? {} : { peer }),
  };
  return {
    info,
    handle: (request) => handlerOf(calls, method)(request, info),
    [Symbol.dispose]() {
      calls.underWay.delete(ended);
      ended.abort(new Error('the call has ended'));
    },
  };
}

function handlerOf(calls: Calls, method: Method): AnyHandler {
  const handler = calls.handlers[method.name];
  if (handler === undefined) throw new ShoalError('NOT_IMPLEMENTED', `${method.path} is not implemented`);
  return (request, call) => handler.call(calls.handlers, request, call);
}

/** Returns the caller's identity; undefined without a certificate. Throws if the identity does not satisfy `access`. */
async function callerOf(
  call: Incoming,
  access: RequiredCaller,
  around: Surroundings,
): Promise<PeerIdentity | undefined> {
  const shown = call.getAuthContext().sslPeerCertificate;
  if (shown === undefined) {
    if (access === 'anyone') return undefined;
    throw new ShoalError(
      'UNAUTHENTICATED',
      'a certificate of this swarm is needed, and none that is valid was shown',
    );
  }
  const peer = peerOf(shown);
  if (peer.clusterId !== around.clusterId()) {
    throw new ShoalError('FORBIDDEN', `node ${peer.nodeId} belongs to another swarm, ${peer.clusterId}`);
  }
  if ((await around.accepts?.(peer)) === false) {
    throw new ShoalError('FORBIDDEN', `node ${peer.nodeId} is not part of the swarm`);
  }
  if (access === 'manager' && peer.role !== 'manager') {
    throw new ShoalError(
      'FORBIDDEN',
      `Permission denied: unauthorized peer role: expected a manager, found ${peer.role} ${peer.nodeId}`,
    );
  }
  return peer;
}

function decodeRequest(codec: Codec, bytes: Buffer): unknown {
  try {
    return codec.decode(bytes);
  } catch (error) {
    throw invalid(`cannot decode request: ${messageOf(error)}`, { cause: error });
  }
}

function failed(method: Method, around: Surroundings, error: unknown): grpc.ServiceError {
  rethrowBug(error);
  if (!(error instanceof ShoalError)) around.log.error('call failed', { method: method.path, err: error });
  return Object.assign(new Error('failed'), toStatus(error)) as grpc.ServiceError;
}

/** Formats an address: `::ffff:10.0.0.1:53` as `10.0.0.1:53`, and IPv6 addresses in brackets. */
function readableAddr(peer: string): string {
  const colon = peer.lastIndexOf(':');
  const host = peer.slice(0, colon).replace(/^::ffff:/i, '');
  return `${host.includes(':') ? `[${host}]` : host}${peer.slice(colon)}`;
}

/** Calls of one service admitted per turn of the event loop: about 10 ms of work if they open agent sessions. */
const CALLS_PER_TURN = 32;

/**
 * Admits calls in order, a limited number per turn of the event loop. Otherwise the thousands of agents that reconnect after
 * their manager fails would be served in one turn, blocking the loop for longer than a leader can afford.
 */
export class Admission {
  #free = CALLS_PER_TURN;
  readonly #waiting: (() => void)[] = [];

  async enter(): Promise<void> {
    if (this.#free === CALLS_PER_TURN) setImmediate(() => this.#nextTurn());
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #nextTurn(): void {
    const admitted = this.#waiting.splice(0, CALLS_PER_TURN);
    this.#free = CALLS_PER_TURN - admitted.length;
    if (admitted.length > 0) setImmediate(() => this.#nextTurn());
    for (const admit of admitted) admit();
  }
}
