import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { type Method, methodsOf } from '#proto/rpc/methods.ts';
import type { CallInfo, CallOpts, PeerIdentity, RpcDialer, ServiceName } from '#proto/rpc/types.ts';
import type { SimNetwork } from '../group/network.ts';
import type { Owner, SimTime } from '../time.ts';
import { Inbox } from './inbox.ts';

/** A process that calls others or answers them. */
export interface CallProcess {
  readonly owner: Owner;
  /** Address of its machine in the simulated network. */
  readonly machine: string;
  readonly peer: PeerIdentity;
}

export interface SimCallsModules {
  readonly time: SimTime;
  readonly random: Random;
  readonly network: Pick<SimNetwork, 'isCut' | 'distanceMs'>;
}

type Implementations = Partial<Record<ServiceName, object>>;

interface Server {
  readonly process: CallProcess;
  readonly services: Implementations;
}

const DELAY_MS = 1;
/** Pause until TCP sends a lost packet again. */
const RESEND_MS = 200;
/** After this time without an answer, keepalive messages end a connection (proto/rpc/client.ts). */
const SILENT_MS_MAX = 10_000;

/** RPC calls between simulated processes. Messages are encoded as between real nodes. */
export class SimCalls {
  readonly #modules: SimCallsModules;
  readonly #servers = new Map<string, Server>();
  readonly #open = new Set<Call>();

  constructor(modules: SimCallsModules) {
    this.#modules = modules;
  }

  /** Answers calls to `addr` until the process ends. */
  serve(addr: string, process: CallProcess, services: Implementations): void {
    this.#servers.set(addr, { process, services });
  }

  /** Ends the calls of a process. The others notice at once if the machine still runs, otherwise by its silence. */
  ended({ owner }: CallProcess, power: boolean): void {
    for (const [addr, { process }] of this.#servers) if (process.owner === owner) this.#servers.delete(addr);
    const withinMs = power ? SILENT_MS_MAX : DELAY_MS;
    for (const call of [...this.#open])
      if (call.isOf(owner))
        this.#modules.time.after(withinMs, () => call.fail(unavailable('connection lost')));
  }

  dialer(caller: CallProcess): RpcDialer {
    const client = (service: ServiceName, addr: string) =>
      Object.fromEntries(
        methodsOf(service).map((method) => [method.name, this.#function(caller, service, method, addr)]),
      );
    return { client } as unknown as RpcDialer;
  }

  #function(caller: CallProcess, service: ServiceName, method: Method, addr: string) {
    return (request: unknown, opts: CallOpts = {}) => {
      const messages = method.requestStream ? (request as AsyncIterable<unknown>) : once(request);
      const responses = this.#begin(caller, { service, method, addr }, messages, opts);
      return method.responseStream ? responses : first(responses);
    };
  }

  async *#begin(
    caller: CallProcess,
    { service, method, addr }: { service: ServiceName; method: Method; addr: string },
    messages: AsyncIterable<unknown>,
    { signal, timeoutMs }: CallOpts,
  ): AsyncGenerator<unknown> {
    // An ended process may still run callbacks that were scheduled before.
    if (caller.owner.gone) await new Promise(() => undefined);
    signal?.throwIfAborted();
    const server = this.#servers.get(addr);
    const implementation = server?.services[service] as Record<string, Handler> | undefined;
    const handler = implementation?.[method.name]?.bind(implementation);
    if (server === undefined || handler === undefined) {
      await this.#modules.time.sleep(DELAY_MS);
      throw unavailable(`connection to ${addr} refused`);
    }
    const call = new Call(method, caller, server.process, {
      ...this.#modules,
      over: () => this.#open.delete(call),
    });
    this.#open.add(call);
    const abort = (): void => call.cancel(signal?.reason);
    signal?.addEventListener('abort', abort, { once: true });
    const late = (): void => call.cancel(new ShoalError('DEADLINE_EXCEEDED', `no response from ${addr}`));
    const cancel =
      timeoutMs === undefined ? undefined : this.#modules.time.after(timeoutMs, late, caller.owner);
    try {
      yield* call.run(messages, handler);
    } finally {
      cancel?.();
      signal?.removeEventListener('abort', abort);
      call.cancel(new ShoalError('CANCELLED', 'the caller has ended the call'));
    }
  }
}

type Handler = (requests: unknown, info: CallInfo) => unknown;

interface CallModules extends SimCallsModules {
  readonly over: () => void;
}

/** One call. Each direction delivers its messages in order. */
class Call {
  readonly #method: Method;
  readonly #caller: CallProcess;
  readonly #server: CallProcess;
  readonly #modules: CallModules;
  readonly #requests = new Inbox();
  readonly #responses = new Inbox();
  readonly #ended = new AbortController();

  constructor(method: Method, caller: CallProcess, server: CallProcess, modules: CallModules) {
    this.#method = method;
    this.#caller = caller;
    this.#server = server;
    this.#modules = modules;
  }

  isOf(owner: Owner): boolean {
    return this.#caller.owner === owner || this.#server.owner === owner;
  }

  run(messages: AsyncIterable<unknown>, handler: Handler): Inbox {
    const toServer = this.#direction(this.#caller, this.#server, this.#requests);
    this.#sendAll(messages, this.#method.request, toServer).catch((error: unknown) => this.cancel(error));
    toServer(() => void this.#answer(handler));
    return this.#responses;
  }

  /** The connection has failed: both sides learn of it. */
  fail(failure: Error): void {
    this.#modules.over();
    if (!this.#caller.owner.gone) this.#responses.end(failure);
    if (this.#server.owner.gone) return;
    this.#requests.end(failure);
    this.#ended.abort(failure);
  }

  /** The caller ends the call; the server learns of it later. */
  cancel(reason: unknown): void {
    this.#responses.end(reason instanceof Error ? reason : new Error(messageOf(reason)));
    if (this.#caller.owner.gone || this.#ended.signal.aborted) return;
    const tell = (): void => this.fail(new ShoalError('CANCELLED', 'the caller has ended the call'));
    this.#modules.time.after(DELAY_MS, tell, this.#server.owner);
  }

  async #answer(handler: Handler): Promise<void> {
    const toCaller = this.#direction(this.#server, this.#caller, this.#responses);
    const { requestStream, responseStream, response } = this.#method;
    const { peer, machine } = this.#caller;
    const info: CallInfo = { peer, peerAddr: machine, signal: this.#ended.signal };
    try {
      const requests = requestStream ? this.#requests : await first(this.#requests);
      const answer = handler(requests, info);
      await this.#sendAll(
        responseStream ? (answer as AsyncIterable<unknown>) : once(await answer),
        response,
        toCaller,
      );
    } catch (error) {
      const failure = error instanceof ShoalError ? error : new ShoalError(codeOf(error), messageOf(error));
      toCaller(() => this.#responses.end(failure));
    }
  }

  async #sendAll(
    messages: AsyncIterable<unknown>,
    codec: Method['request'],
    send: (arrive: (inbox: Inbox) => void) => void,
  ): Promise<void> {
    for await (const message of messages) {
      const bytes = codec.encode(message);
      send((inbox) => inbox.add(codec.decode(bytes)));
    }
    send((inbox) => inbox.end());
  }

  /** Returns a function that sends in one direction. A cut connection delivers later, or breaks. */
  #direction(from: CallProcess, to: CallProcess, inbox: Inbox) {
    const { time, random, network } = this.#modules;
    const underWay: ((inbox: Inbox) => void)[] = [];
    let lastAtMs = 0;
    let cutSinceMs: number | undefined;
    const deliver = (): void => {
      if (this.#ended.signal.aborted) return;
      // TCP needs both directions.
      if (!network.isCut(from.machine, to.machine) && !network.isCut(to.machine, from.machine)) {
        cutSinceMs = undefined;
        return underWay.shift()?.(inbox);
      }
      cutSinceMs ??= time.nowMs;
      if (time.nowMs - cutSinceMs > SILENT_MS_MAX) return this.fail(unavailable('connection timed out'));
      time.after(RESEND_MS, deliver, to.owner);
    };
    return (arrive: (inbox: Inbox) => void): void => {
      if (from.owner.gone) return;
      underWay.push(arrive);
      const delayMs = network.distanceMs(from.machine, to.machine) + random.next() * DELAY_MS;
      lastAtMs = Math.max(lastAtMs, time.nowMs + delayMs);
      time.after(lastAtMs - time.nowMs, deliver, to.owner);
    };
  }
}

async function* once(message: unknown): AsyncGenerator<unknown> {
  yield message;
}

async function first(messages: AsyncIterable<unknown>): Promise<unknown> {
  for await (const message of messages) return message;
  throw new ShoalError('INTERNAL', 'the call ended without a message');
}

function unavailable(message: string): ShoalError {
  return new ShoalError('UNAVAILABLE', message);
}
