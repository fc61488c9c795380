import * as grpc from '@grpc/grpc-js';
import type { Clock } from '../base/clock.ts';
import { messageOf, ShoalError } from '../base/errors.ts';
import { LIMITS } from '../base/limits.ts';
import type { Log } from '../base/log.ts';
import type { ClusterId } from '../types/ids.ts';
import { Admission, type Calls, grpcHandlerOf } from './calls.ts';
import { serverCredentials } from './credentials.ts';
import { HeldIdentity } from './identity.ts';
import { methodsOf, SERVICE_NAMES } from './methods.ts';
import { widenRelayWindows } from './relay-window.ts';
import { identityOf } from './tls.ts';
import type {
  IdentitySource,
  Implementation,
  PeerIdentity,
  RequiredCaller,
  RpcServer,
  ServiceName,
} from './types.ts';

export interface RpcServerOpts {
  /** Address to listen on, without port. */
  readonly host: string;
  /** 0 selects a free port. */
  readonly port: number;
  /** How long running calls may continue after the server is disposed. */
  readonly stopGraceMs?: number;
}

export interface RpcServerModules {
  readonly identity: IdentitySource;
  readonly clock: Pick<Clock, 'timer'>;
  readonly log: Log;
  /** Whether the node is still a member of the cluster. A removed node is refused although its certificate is valid. */
  readonly accepts?: (peer: PeerIdentity) => boolean | Promise<boolean>;
}

/** How long to wait for connections to close after a forced shutdown. An unreachable peer never acknowledges the close. */
const FORCED_MS_MAX = 1_000;
const STOP_GRACE_MS = 1_000;
/**
 * Idle time after which a connection is probed, and time limit for the response. Both are long, because a busy process would
 * otherwise drop the connections of all agents. Lost nodes are detected by heartbeats.
 */
const KEEPALIVE_MS = 30_000;
const KEEPALIVE_TIMEOUT_MS = 60_000;
/** Connections without calls are closed after this time. */
const IDLE_MS = 10 * 60_000;
/** Concurrent calls on one connection. */
const STREAMS_MAX = 1_000;

// grpc-js would log to stderr. Relevant errors are reported by the calls.
grpc.setLogVerbosity(grpc.logVerbosity.NONE);

/**
 * Starts an RPC server for other nodes. Connections use mTLS; a service may also allow callers without a certificate.
 */
export async function listenRpc(opts: RpcServerOpts, modules: RpcServerModules): Promise<RpcServer> {
  const server = new GrpcServer(opts, modules);
  await server.listen();
  return server;
}

class GrpcServer implements RpcServer {
  readonly #opts: RpcServerOpts;
  readonly #modules: RpcServerModules;
  readonly #server = new grpc.Server({
    'grpc.max_receive_message_length': LIMITS.grpcMessageBytesMax,
    'grpc.max_send_message_length': LIMITS.grpcMessageBytesMax,
    'grpc.keepalive_time_ms': KEEPALIVE_MS,
    'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
    'grpc.max_connection_idle_ms': IDLE_MS,
    'grpc.max_concurrent_streams': STREAMS_MAX,
    'grpc.enable_channelz': 0,
  });
  readonly #services = new Map<ServiceName, Calls>();
  readonly #windows = widenRelayWindows();
  #port = 0;
  #clusterId: ClusterId;
  /**
   * Follows the node's identity until the server has stopped. grpc-js listens to this copy, because it does so until its last
   * connection has closed, which may be after the node has deleted its certificate.
   */
  readonly #identity: HeldIdentity;
  readonly #unfollow: () => void;
  #stopped: Promise<void> | undefined;

  constructor(opts: RpcServerOpts, modules: RpcServerModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.#clusterId = identityOf(modules.identity.current().certificate).clusterId;
    this.#identity = new HeldIdentity(modules.identity.current());
    this.#unfollow = modules.identity.onChange((identity) => {
      this.#clusterId = identityOf(identity.certificate).clusterId;
      this.#identity.set(identity);
    });
    for (const service of SERVICE_NAMES) this.#register(service);
  }

  get port(): number {
    return this.#port;
  }

  async listen(): Promise<void> {
    const { host, port } = this.#opts;
    const address = `${host.includes(':') ? `[${host}]` : host}:${port}`;
    const credentials = serverCredentials(this.#identity);
    this.#port = await new Promise<number>((resolve, reject) => {
      this.#server.bindAsync(address, credentials, (error, bound) => {
        if (error === null) resolve(bound);
        else reject(new ShoalError('UNAVAILABLE', `can't listen on ${address}: ${messageOf(error)}`));
      });
    });
  }

  add<Name extends ServiceName>(
    service: Name,
    access: RequiredCaller,
    implementation: Implementation<Name>,
  ): void {
    this.remove(service);
    this.#services.set(service, {
      access,
      handlers: implementation as Calls['handlers'],
      underWay: new Set(),
      admission: new Admission(),
    });
  }

  remove(service: ServiceName): void {
    const calls = this.#services.get(service);
    this.#services.delete(service);
    for (const call of calls?.underWay ?? []) call.abort(notOffered(service));
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    for (const service of SERVICE_NAMES) this.remove(service);
    const closed = new Promise<void>((resolve) => this.#server.tryShutdown(() => resolve()));
    const graceMs = this.#opts.stopGraceMs ?? STOP_GRACE_MS;
    const { clock } = this.#modules;
    const waited = Promise.withResolvers<void>();
    let cancel = clock.timer(graceMs, () => {
      this.#server.forceShutdown();
      cancel = clock.timer(FORCED_MS_MAX, waited.resolve);
    });
    await Promise.race([closed, waited.promise]);
    cancel();
    this.#unfollow();
    this.#windows[Symbol.dispose]();
  }

  /**
   * Registers all services, also inactive ones, so that calls to them fail with UNAVAILABLE (retry later) instead of
   * UNIMPLEMENTED.
   */
  #register(service: ServiceName): void {
    const definition: Record<string, grpc.MethodDefinition<Buffer, Buffer>> = {};
    const handlers: Record<string, grpc.UntypedHandleCall> = {};
    for (const method of methodsOf(service)) {
      definition[method.name] = { ...method, ...AS_THEY_ARE };
      handlers[method.name] = grpcHandlerOf(method, {
        calls: () => {
          const calls = this.#services.get(service);
          if (calls === undefined) throw notOffered(service);
          return calls;
        },
        clusterId: () => this.#clusterId,
        ...this.#modules,
      });
    }
    this.#server.addService(definition, handlers);
  }
}

/** grpc-js passes raw bytes, so that no request is decoded before its caller is authorised. */
const AS_THEY_ARE = {
  requestSerialize: (bytes: Buffer) => bytes,
  requestDeserialize: (bytes: Buffer) => bytes,
  responseSerialize: (bytes: Buffer) => bytes,
  responseDeserialize: (bytes: Buffer) => bytes,
} as const;

function notOffered(service: ServiceName): ShoalError {
  return new ShoalError('UNAVAILABLE', `this node does not offer ${service} at the moment`);
}
