import * as grpc from '@grpc/grpc-js';
import { LIMITS } from '../base/limits.ts';
import type { NodeRole } from '../types/states.ts';
import { channelCredentials } from './credentials.ts';
import { invoke } from './invoke.ts';
import { methodsOf } from './methods.ts';
import { serverName } from './tls.ts';
import type { Client, ConnectionOpts, IdentitySource, RpcDialer, ServiceName } from './types.ts';

export interface RpcDialerOpts {
  /** Maximum number of open connections. Beyond it, the least recently used one is closed. */
  readonly channelsMax?: number;
  /** A dead peer is detected during a call after at most twice this time. Default: the default heartbeat period. */
  readonly keepaliveMs?: number;
}

export interface RpcDialerModules {
  /** If absent, only services that need no certificate can be called. */
  readonly identity?: IdentitySource;
  /** Returns the host:port to connect to for the address of a node; by default that address. */
  readonly redirect?: (addr: string) => string;
}

const CHANNELS_MAX = 1_024;

/** HTTP/2 receive window. With the default of 64 KiB, an image from another continent arrives at 200 kB/s. */
const WINDOW_BYTES = 2 * 1024 * 1024;

const CHANNEL_OPTIONS: grpc.ChannelOptions = {
  'grpc.max_receive_message_length': LIMITS.grpcMessageBytesMax,
  'grpc.max_send_message_length': LIMITS.grpcMessageBytesMax,
  'grpc-node.flow_control_window': WINDOW_BYTES,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 2_000,
  // Nothing pings an idle connection. It must not outlast a reboot of its peer, or the next call is reset.
  'grpc.client_idle_timeout_ms': 7_000,
  // grpc-js would share connections between different client certificates.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
};

// grpc-js would log to stderr. Relevant errors are reported by the calls.
grpc.setLogVerbosity(grpc.logVerbosity.NONE);

type Expect = NodeRole | 'node' | 'anyone';

/**
 * Returns a dialer that keeps connections to other nodes. After a change of identity, new calls use new connections;
 * old ones close after their last call.
 */
export function openDialer(opts: RpcDialerOpts, modules: RpcDialerModules): RpcDialer & AsyncDisposable {
  return new Channels(opts, modules);
}

/** One connection. Closes after it is retired and its last call has ended. */
class Channel {
  readonly client: grpc.Client;
  #calls = 0;
  #retired = false;

  constructor(client: grpc.Client) {
    this.client = client;
  }

  /** Counts a call as running until the returned function is called. */
  begin(): () => void {
    this.#calls += 1;
    return () => {
      this.#calls -= 1;
      this.#maybeClose();
    };
  }

  /** Whether the last attempt to connect has failed. */
  hasFailed(): boolean {
    return this.client.getChannel().getConnectivityState(false) === grpc.connectivityState.TRANSIENT_FAILURE;
  }

  retire(): void {
    this.#retired = true;
    this.#maybeClose();
  }

  #maybeClose(): void {
    if (this.#retired && this.#calls === 0) this.client.close();
  }
}

class Channels implements RpcDialer, AsyncDisposable {
  readonly #channelsMax: number;
  readonly #keepaliveMs: number;
  readonly #identity: IdentitySource | undefined;
  readonly #redirect: (addr: string) => string;
  /** Ordered by last use, oldest first. */
  readonly #channels = new Map<string, Channel>();
  readonly #closing = new AbortController();
  readonly #unfollow: (() => void) | undefined;

  constructor(opts: RpcDialerOpts, modules: RpcDialerModules) {
    this.#channelsMax = opts.channelsMax ?? CHANNELS_MAX;
    this.#keepaliveMs = opts.keepaliveMs ?? LIMITS.heartbeatPeriodMs;
    this.#identity = modules.identity;
    this.#redirect = modules.redirect ?? ((addr) => addr);
    this.#unfollow = modules.identity?.onChange(() => this.#retireAll());
  }

  client<Name extends ServiceName>(
    service: Name,
    addr: string,
    expect: Expect,
    opts?: ConnectionOpts,
  ): Client<Name> {
    const route = {
      addr,
      closing: this.#closing.signal,
      open: () => {
        const channel = this.#channel(addr, expect, opts?.pingMsMax ?? this.#keepaliveMs);
        return { client: channel.client, ended: channel.begin() };
      },
    };
    const calls = methodsOf(service).map((method) => [method.name, invoke(method, route)]);
    return Object.fromEntries(calls) as Client<Name>;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#unfollow?.();
    this.#closing.abort(new Error('this node is stopping'));
    this.#retireAll();
    return Promise.resolve();
  }

  #channel(addr: string, expect: Expect, pingMsMax: number): Channel {
    const key = `${expect} ${addr} ${pingMsMax}`;
    // Until its next attempt, grpc-js would fail every call with the old error, even if the node is back.
    if (this.#channels.get(key)?.hasFailed()) this.#retire(key);
    const channel = this.#channels.get(key) ?? new Channel(this.#connect(addr, expect, pingMsMax));
    this.#channels.delete(key);
    this.#channels.set(key, channel);
    if (this.#channels.size > this.#channelsMax) this.#retire(this.#channels.keys().next().value as string);
    return channel;
  }

  #connect(addr: string, expect: Expect, pingMsMax: number): grpc.Client {
    const credentials =
      expect === 'anyone'
        ? channelCredentials(undefined, 'node')
        : channelCredentials(this.#identity?.current(), expect);
    return new grpc.Client(`dns:${this.#redirect(addr)}`, credentials, {
      ...CHANNEL_OPTIONS,
      'grpc.keepalive_time_ms': this.#keepaliveMs,
      'grpc.keepalive_timeout_ms': pingMsMax,
      'grpc.ssl_target_name_override': serverName(expect),
    });
  }

  #retire(key: string): void {
    const channel = this.#channels.get(key);
    this.#channels.delete(key);
    channel?.retire();
  }

  #retireAll(): void {
    for (const key of [...this.#channels.keys()]) this.#retire(key);
  }
}
