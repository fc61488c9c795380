import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterNetworks } from '#agent/api/cluster-networks.ts';
import { withKnownNetworks } from '#agent/api/known-networks.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { AccessCheck } from '#proto/http/access.ts';
import type { AuditSource } from '#proto/http/audit.ts';
import type { BuildRelay } from '#proto/http/build-relay.ts';
import type { Ownership } from '#proto/http/ownership.ts';
import type { Route } from '#proto/http/router.ts';
import type { TaskRelay } from '#proto/http/task-relay.ts';
import type { Client } from '#proto/rpc/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { DaemonOpts } from '../config/flags.ts';
import { withRoomForRemovals } from '../data-root/full-disk.ts';
import type { MetricsRegistry } from '../metrics.ts';
import type { ClusterApi, ClusterObjects } from './cluster-api.ts';
import type { SwarmNode, SwarmNodeModules } from './swarm-node.ts';

export interface LazySwarmModules
  extends Omit<SwarmNodeModules, 'metrics' | 'onManager' | 'repositories' | 'sendHttp'> {
  readonly metrics: () => Promise<MetricsRegistry>;
  readonly permits: AccessCheck;
  readonly audit: AuditSource;
}

/** The loaded swarm modules. */
interface Loaded {
  readonly swarm: SwarmNode;
  readonly api: ClusterApi;
  readonly repositories: AsyncDisposable;
  readonly routes: readonly Route[];
}

const NOT_IN_ONE = { info: undefined, header: 'inactive' } as const;

/**
 * Loads the swarm code on demand: if the node is in a swarm, or when a request needs it. It is most of the daemon's
 * code.
 */
export class LazySwarm implements AsyncDisposable {
  readonly #opts: DaemonOpts;
  readonly #modules: LazySwarmModules;
  #loaded: Loaded | undefined;
  #loading: Promise<Loaded> | undefined;

  constructor(opts: DaemonOpts, modules: LazySwarmModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /** Resumes the membership of the previous daemon, if this node has a swarm folder. */
  async resume(): Promise<void> {
    if (existsSync(join(this.#opts.dataRoot, 'swarm'))) await this.#load();
  }

  /** This node's swarm membership; undefined until the swarm code is loaded. */
  get node(): SwarmNode | undefined {
    return this.#loaded?.swarm;
  }

  info(): { readonly info: Promise<Record<string, unknown>> | undefined; readonly header: string } {
    return this.#loaded?.api.info() ?? NOT_IN_ONE;
  }

  networks(caller: Caller): ClusterNetworks | undefined {
    if (this.#loaded === undefined) return undefined;
    const { api, swarm } = this.#loaded;
    // A worker does not know the projects of the networks that it uses.
    if (!caller.rights.isAdministrator) return api.networks(caller);
    return withKnownNetworks(api.networks(caller), swarm.networks);
  }

  /** Returns this node's manager, or the way to the others. Throws NOT_MANAGER outside a swarm. */
  ownership(): Ownership {
    const { api, swarm } = this.#loaded ?? {};
    const found = swarm?.manager ? api?.ownership() : swarm?.ownership;
    if (found === undefined) throw new ShoalError('NOT_MANAGER', 'This node is not part of a swarm.');
    return found;
  }

  taskRelay(): Promise<TaskRelay> | undefined {
    return this.#loaded?.api.taskRelay();
  }

  buildRelay(): BuildRelay | undefined {
    return this.#loaded?.api.buildRelay();
  }

  buildResultsOf(managerId: string): Client<'BuildResults'> | undefined {
    return this.node?.buildResultsOf(managerId);
  }

  objects(): ClusterObjects | undefined {
    return this.#loaded?.api.objects();
  }

  /** Loads the swarm's modules and returns their routes. */
  async routes(): Promise<readonly Route[]> {
    return (await this.#load()).routes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const loaded = await this.#loading?.catch(() => undefined);
    await loaded?.swarm[Symbol.asyncDispose]();
    await loaded?.repositories[Symbol.asyncDispose]();
  }

  #load(): Promise<Loaded> {
    this.#loading ??= this.#loadNow().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    return this.#loading;
  }

  async #loadNow(): Promise<Loaded> {
    const [{ ClusterApi }, { SwarmNode }, { openRepositories }, { httpSender }] = await Promise.all([
      import('./cluster-api.ts'),
      import('./swarm-node.ts'),
      import('./volumes/repositories.ts'),
      import('#proto/http/outgoing/send.ts'),
    ]);
    const repositories = openRepositories(this.#opts, {
      ...this.#modules,
      nodeId: () => this.node?.info().nodeId,
    });
    const sendHttp = httpSender(this.#opts.proxies, this.#modules.clock);
    const modules = { ...this.#modules, repositories, sendHttp, metrics: await this.#modules.metrics() };
    const api = new ClusterApi(modules);
    const swarm = await SwarmNode.open(this.#opts, { ...modules, onManager: api.onManager });
    const loaded = {
      swarm,
      api,
      repositories,
      routes: withRoomForRemovals(api.routes(swarm), modules.machine.reserve),
    };
    // Set before `resume`, which uses it.
    this.#loaded = loaded;
    try {
      await swarm.resume();
    } catch (error) {
      this.#loaded = undefined;
      await swarm[Symbol.asyncDispose]();
      throw error;
    }
    return loaded;
  }
}
