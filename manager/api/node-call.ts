import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';
import { type Duplex, Readable } from 'node:stream';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { caller as callerConverter } from '#proto/convert/access/caller.ts';
import type { RelayedTask } from '#proto/gen/shoal.ts';
import { readAll } from '#proto/http/body.ts';
import { openRelay } from '#proto/rpc/relay.ts';
import { transportFailureOf } from '#proto/rpc/status.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Node } from '#proto/types/objects.ts';

/* One request to the API of a node, on a relayed connection of its own. */

/** A machine that is off refuses nothing. Once a node has accepted, the pings of the connection notice its loss. */
const ACCEPT_MS_MAX = 5_000;
/** A build can overload its manager, and ends with its connection. */
const TO_BUILDER = { pingMsMax: 30_000 };
const REPLY_BYTES_MAX = 16 * 1024 * 1024;

export interface NodeCallModules {
  readonly dialer: Pick<RpcDialer, 'client'>;
  readonly clock: Pick<Clock, 'timer'>;
  readonly calls?: OpenCalls;
}

export interface NodeRequest {
  readonly caller: Caller;
  readonly task?: RelayedTask;
  /** Set for the requests of a build on a worker; empty for those without results. */
  readonly buildId?: string;
  readonly method: string;
  readonly target: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Uint8Array | AsyncIterable<Uint8Array>;
  /** Closes the connection. */
  readonly signal: AbortSignal;
}

export interface NodeResponse {
  readonly head: IncomingMessage;
  /** The connection, if the node has switched protocols. */
  readonly upgraded?: Duplex;
}

export function nameOf(node: Node): string {
  return node.description?.hostname ?? node.id;
}

/** Resolves when the head of the response has arrived. Its failures name the node. */
export async function callNode(
  node: Node,
  call: NodeRequest,
  modules: NodeCallModules,
): Promise<NodeResponse> {
  call.signal.throwIfAborted();
  const addr = addressOf(node);
  const ended = modules.calls?.add(nameOf(node), call.caller.name);
  const connection = connect(addr, call, modules).once('close', () => ended?.());
  try {
    return await exchange(connection, call);
  } catch (cause) {
    connection.destroy();
    throw noAnswer(node, cause);
  }
}

/** Returns a connection on which a manager serves the caller's builds, once it has accepted it. */
export function connectForBuilds(
  node: Node,
  { caller, signal, builderId }: Required<Pick<Opening, 'caller' | 'signal' | 'builderId'>>,
  modules: NodeCallModules,
): Promise<Duplex> {
  signal.throwIfAborted();
  const addr = addressOf(node);
  const ended = modules.calls?.add(nameOf(node), caller.name);
  return new Promise((resolve, reject) => {
    const connection = connect(addr, { caller, signal, builderId }, modules, () => resolve(connection));
    connection.once('close', () => {
      ended?.();
      reject(noAnswer(node, connection.errored ?? 'the connection was closed'));
    });
  });
}

function noAnswer(node: Node, cause: unknown): ShoalError {
  return new ShoalError(
    'UNAVAILABLE',
    `node ${nameOf(node)} does not respond: check its daemon, and that managers reach it at ${node.description?.peerAddr} (${transportFailureOf(cause)?.cause ?? messageOf(cause)})`,
    { cause },
  );
}

/** Returns the body of a response that is no stream. */
export function wholeBody(node: Node, head: IncomingMessage): Promise<Buffer> {
  return readAll(head, REPLY_BYTES_MAX).catch((cause: unknown) => Promise.reject(lostError(node, cause)));
}

export function lostError(node: Node, cause: unknown): ShoalError {
  const message = `the connection to node ${nameOf(node)} was lost before the end: see "shoal status"`;
  return new ShoalError('UNAVAILABLE', message, { cause });
}

function addressOf(node: Node): string {
  const { status, description } = node;
  if (status.state === 'down' || !description?.peerAddr)
    throw new ShoalError('UNAVAILABLE', `node ${nameOf(node)} is down: see "shoal status"`);
  return description.peerAddr;
}

type Opening = Pick<NodeRequest, 'caller' | 'task' | 'buildId' | 'signal'> & { readonly builderId?: string };

function connect(addr: string, opening: Opening, modules: NodeCallModules, onAccepted?: () => void): Duplex {
  const { caller, signal, task, builderId, buildId } = opening;
  const forBuilds = builderId !== undefined || buildId !== undefined;
  const start = {
    taskId: '',
    ...(forBuilds && { forBuilds }),
    ...(builderId && { builderId }),
    ...(buildId && { buildId }),
    caller: callerConverter.toWire(caller),
    ...(task && { task }),
  };
  const client = modules.dialer.client('ApiRelay', addr, 'node', forBuilds ? TO_BUILDER : {});
  const cancel = timerWithoutStalls(modules.clock, ACCEPT_MS_MAX, () =>
    connection.destroy(new Error(`no response within ${ACCEPT_MS_MAX / 1_000} seconds`)),
  );
  const connection = openRelay(client, start, () => {
    cancel();
    onAccepted?.();
  });
  const close = (): void => void connection.destroy();
  signal.addEventListener('abort', close, { once: true });
  return connection.once('close', () => {
    cancel();
    signal.removeEventListener('abort', close);
  });
}

function exchange(connection: Duplex, { method, target, headers, body }: NodeRequest): Promise<NodeResponse> {
  return new Promise((resolve, reject) => {
    const outgoing = request({ method, path: target, headers, createConnection: () => connection });
    outgoing.on('error', reject);
    outgoing.once('response', (head) => resolve({ head: head.once('close', () => connection.destroy()) }));
    outgoing.once('upgrade', (head, upgraded, early) => {
      if (early.length > 0) upgraded.unshift(early);
      resolve({ head, upgraded });
    });
    if (body === undefined || body instanceof Uint8Array) return void outgoing.end(body);
    const source = Readable.from(body, { objectMode: false }).on('error', (error) => outgoing.destroy(error));
    // The node may answer before it has the whole body. The client reads that answer only after it has sent all.
    connection.once('close', () => source.unpipe().resume());
    source.pipe(outgoing);
  });
}

/** A manager has 1,000 calls to a node at a time, and needs some for logs and images. */
const PER_NODE_MAX = 768;
const PER_CALLER_MAX = 256;

/** Counts the relayed requests that are open, so that no caller takes all calls to a node. */
export class OpenCalls {
  /** The name of the caller of each request, by node. */
  readonly #callers = new Map<string, string[]>();

  /** Counts a request until the returned function is called. Throws TOO_MANY_REQUESTS at a limit. */
  add(node: string, caller: string): () => void {
    const callers = this.#callers.get(node) ?? [];
    const own = callers.filter((name) => name === caller).length;
    if (own >= PER_CALLER_MAX || callers.length >= PER_NODE_MAX)
      throw new ShoalError(
        'TOO_MANY_REQUESTS',
        `a manager relays at most ${PER_NODE_MAX} requests to node ${node} at a time, and ${PER_CALLER_MAX} of one caller: close some, or use another manager`,
      );
    callers.push(caller);
    this.#callers.set(node, callers);
    return () => {
      callers.splice(callers.indexOf(caller), 1);
      if (callers.length === 0) this.#callers.delete(node);
    };
  }
}
