import type { Services } from '../gen/shoal.ts';
import type { ClusterId, NodeId } from '../types/ids.ts';
import type { NodeRole } from '../types/states.ts';
import type { EncodableMessage } from './codec.ts';

/** The identity of a peer from its certificate: CN is the node id, OU the role, O the cluster id. */
export interface PeerIdentity {
  readonly nodeId: NodeId;
  readonly role: NodeRole;
  readonly clusterId: ClusterId;
}

/**
 * The certificates and key of this node in PEM. Replaced as a whole when the certificate is renewed or the roots
 * change.
 */
export interface TlsIdentity {
  readonly certificate: string;
  readonly key: string;
  /** All root certificates trusted at the moment. There are two during a CA rotation. */
  readonly roots: string;
}

/** Provides the current identity and its changes. Servers and connections follow it without a restart. */
export interface IdentitySource {
  current(): TlsIdentity;
  /** Calls `changed` after each change. The returned function ends the subscription. */
  onChange(changed: (identity: TlsIdentity) => void): () => void;
}

/** Required caller: `anyone` (no certificate), `node` (any node of the cluster) or `manager`. */
export type RequiredCaller = 'anyone' | 'node' | 'manager';

export interface CallInfo {
  /** Absent if the method allows `anyone` and the caller has no certificate. */
  readonly peer?: PeerIdentity;
  /** Address of the peer, host:port. */
  readonly peerAddr: string;
  /** Aborts when the call ends for any reason. */
  readonly signal: AbortSignal;
}

type Method = { request: unknown; response: unknown; requestStream: boolean; responseStream: boolean };

type Handler<M extends Method> = M extends { requestStream: true; responseStream: true }
  ? (requests: AsyncIterable<M['request']>, call: CallInfo) => AsyncIterable<EncodableMessage<M['response']>>
  : M extends { responseStream: true }
    ? (request: M['request'], call: CallInfo) => AsyncIterable<EncodableMessage<M['response']>>
    : (request: M['request'], call: CallInfo) => Promise<EncodableMessage<M['response']>>;

export type ServiceName = keyof Services;

type MethodsOf<Name extends ServiceName> = Services[Name];

/**
 * The server-side implementation of a service: one function per method, such as `session(requests, call)`. Failures are
 * thrown as ShoalError.
 */
export type Implementation<Name extends ServiceName> = {
  readonly [M in keyof MethodsOf<Name> & string as Uncapitalize<M>]: MethodsOf<Name>[M] extends Method
    ? Handler<MethodsOf<Name>[M]>
    : never;
};

export interface CallOpts {
  readonly signal?: AbortSignal;
  /** Applies to calls with a single response. Streams have no time limit by default. */
  readonly timeoutMs?: number;
}

type Call<M extends Method> = M extends { requestStream: true; responseStream: true }
  ? (requests: AsyncIterable<EncodableMessage<M['request']>>, opts?: CallOpts) => AsyncIterable<M['response']>
  : M extends { responseStream: true }
    ? (request: EncodableMessage<M['request']>, opts?: CallOpts) => AsyncIterable<M['response']>
    : (request: EncodableMessage<M['request']>, opts?: CallOpts) => Promise<M['response']>;

/** The client of a service. Failures are thrown as ShoalError, with the code that the server threw. */
export type Client<Name extends ServiceName> = {
  readonly [M in keyof MethodsOf<Name> & string as Uncapitalize<M>]: MethodsOf<Name>[M] extends Method
    ? Call<MethodsOf<Name>[M]>
    : never;
};

export interface ConnectionOpts {
  /** How long the peer may take to respond to a ping, in place of the dialer's limit. Such calls get their own connection. */
  readonly pingMsMax?: number;
}

/** Provides clients for services of other nodes. Keeps one connection per address, opened at the first call. */
export interface RpcDialer {
  /**
   * Returns a client for the service at host:port. `expect` is the role required in the peer's certificate (`node`:
   * any). With `anyone` no certificates are exchanged: a joining node verifies the root certificate with its token.
   */
  client<Name extends ServiceName>(
    service: Name,
    addr: string,
    expect: NodeRole | 'node' | 'anyone',
    opts?: ConnectionOpts,
  ): Client<Name>;
}

/** An RPC server of a node. */
export interface RpcServer extends AsyncDisposable {
  /** Adds a service, also while the server is running. `access` applies to all its methods. */
  add<Name extends ServiceName>(
    service: Name,
    access: RequiredCaller,
    implementation: Implementation<Name>,
  ): void;
  /** Removes a service. Running calls are cancelled; new ones fail with UNAVAILABLE. */
  remove(service: ServiceName): void;
  /** The port of the server. */
  readonly port: number;
}
