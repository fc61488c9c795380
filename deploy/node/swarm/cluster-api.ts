import { hostname } from 'node:os';
import { importImages } from '#agent/core/image/archives/image-folder.ts';
import { clockOffIn } from '#agent/session/clock-offset.ts';
import type { Repositories } from '#agent/volumes/backup/repositories.ts';
import { describeObject } from '#manager/access/audit/objects.ts';
import { auditRoutes } from '#manager/access/audit/routes.ts';
import { managerOwnership } from '#manager/access/tasks/services.ts';
import { swarmInfo } from '#manager/api/info.ts';
import type { ClusterApiModules, NoManager } from '#manager/api/manager.ts';
import { type ClusterNetworkProvider, clusterNetworkProvider } from '#manager/api/networks.ts';
import { type OperatorModules, operatorRoutes } from '#manager/api/operator.ts';
import { WorkerBuilds } from '#manager/deployments/api/worker-builds.ts';
import { removeProjectImages } from '#manager/deployments/images/project-removal.ts';
import { type ControlModules, openControl, type WholeControl } from '#manager/features/control.ts';
import type { WholeManager } from '#manager/features/routes.ts';
import { clusterRoutes } from '#manager/features/routes.ts';
import { serveFeatures } from '#manager/features/services.ts';
import { httpCaller } from '#manager/observe/alerts/delivery/call.ts';
import { type RepositoryApiModules, repositoryRoutes } from '#manager/volumes/backups/routes.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { AccessCheck } from '#proto/http/access.ts';
import type { AuditSource } from '#proto/http/audit.ts';
import type { BuildRelay } from '#proto/http/build-relay.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import type { Ownership } from '#proto/http/ownership.ts';
import type { Route } from '#proto/http/router.ts';
import type { TaskRelay } from '#proto/http/task-relay.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { AuditFacts } from '#proto/types/access/audit.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Machine } from '../machine.ts';
import type { LocalManager } from './manager.ts';
import type { SwarmNode } from './swarm-node.ts';

export interface ApiModules {
  readonly machine: Machine;
  readonly repositories: Repositories;
  readonly sendHttp: SendHttp;
  readonly permits: AccessCheck;
  readonly wholeApi: Promise<Api>;
  readonly audit: AuditSource;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** What audit records need to know of the cluster; see AuditorModules. */
export interface ClusterObjects {
  describe(kind: string, ref: string): AuditFacts | undefined;
  catchUp(): Promise<void>;
}

/** After this time, the record of a new object is written without its project. */
const CATCH_UP_MS_MAX = 2_000;

/** The modules of a running manager that the API uses, for users and for operators. */
interface OfferedManager {
  readonly of: LocalManager;
  readonly api: WholeManager;
  readonly operator: OperatorModules;
  /** Loaded on demand. */
  relay?: Promise<TaskRelay>;
  readonly buildRelay: BuildRelay;
}

/** The cluster part of this node's Engine API. */
export class ClusterApi {
  readonly #modules: ApiModules;
  #swarm: SwarmNode | undefined;
  #manager: OfferedManager | undefined;

  constructor(modules: ApiModules) {
    this.#modules = modules;
  }

  /** Connects a started manager to the API, and serves requests that other managers forward to it. */
  readonly onManager = (manager: LocalManager, dialer: RpcDialer): void => {
    const { machine, random, log, sendHttp } = this.#modules;
    const { store, consensus, membership, nodeId, identity } = manager;
    const others = {
      consensus,
      membership,
      identity,
      images: machine.images,
      clock: store.clock,
      log,
      sendHttp,
    };
    const controlOf = (of: ControlModules['store'], by: Random): WholeControl =>
      openControl({ pinImages: true }, { store: of, random: by, ...others });
    const clockOff = (): string | undefined => clockOffIn(machine.conditions.list());
    this.#manager = {
      of: manager,
      buildRelay: this.#relayBuilds(manager, dialer),
      api: {
        ...{ nodeId, store, consensus, dialer, controlOf, logs: manager.logs },
        ...{ loads: manager.loads, requests: manager.requests, history: manager.history },
        imageChecks: manager.imageChecks,
        control: controlOf(store, random),
        callReceiver: httpCaller(sendHttp),
        removeProjectImages: (removal) => removeProjectImages(removal, { dialer, clock: store.clock }),
        clockOff,
        leaderless: () => manager.leadWatch.leaderless(),
        leaderForMs: () => manager.leadWatch.leaderForMs(),
        diskFull: () => manager.health.diskFull,
      },
      operator: { ...manager, dialer, clockOff },
    };
    manager.use(serveFeatures({ ...manager, dialer }, { ...this.#modules, ...this.#cluster() }));
  };

  #relayBuilds({ nodeId, store, server }: LocalManager, dialer: RpcDialer): BuildRelay {
    const { machine, clock, random } = this.#modules;
    const builds = new WorkerBuilds({ nodeId, store, dialer, clock, random, images: machine.images });
    server.add('BuildResults', 'node', builds.results);
    return (route, request) => builds.answer(route, request);
  }

  /** Returns every route of the cluster; called once, when the swarm code is loaded. */
  routes(swarm: SwarmNode): Route[] {
    this.#swarm = swarm;
    const { clock, repositories, audit, machine } = this.#modules;
    const restoreImages: RepositoryApiModules['restoreImages'] = (access, id, signal) => {
      const fill = (folder: string): Promise<void> =>
        repositories.restore(access, { id, folder, hasHoles: false, onWritten: () => undefined, signal });
      return importImages(machine.images, fill, signal);
    };
    return [
      ...clusterRoutes({ ...this.#cluster(), repositories }),
      ...repositoryRoutes({ ...this.#cluster(), lifecycle: swarm, repositories, restoreImages }),
      ...operatorRoutes({ manager: () => this.#offered('operator'), lifecycle: swarm, clock }),
      ...auditRoutes({ ...this.#cluster(), audit, hostname: () => machine.info.hostname ?? hostname() }),
    ];
  }

  /** Returns the swarm fields of `docker info` and `/_ping`. */
  info(): ReturnType<typeof swarmInfo> {
    return swarmInfo(this.#cluster());
  }

  networks(caller: Caller): ClusterNetworkProvider {
    return clusterNetworkProvider(this.#cluster(), caller);
  }

  ownership(): Ownership {
    return managerOwnership(this.#cluster());
  }

  /** Returns undefined unless this node runs a manager. */
  taskRelay(): Promise<TaskRelay> | undefined {
    const manager = this.#managerNow();
    if (typeof manager === 'string') return undefined;
    manager.relay ??= import('#manager/access/relay/task-relay.ts').then(({ openTaskRelay }) =>
      openTaskRelay({ ...manager.api, clock: this.#modules.clock }),
    );
    return manager.relay;
  }

  /** Returns undefined unless this node runs a manager. */
  buildRelay(): BuildRelay | undefined {
    const manager = this.#managerNow();
    return typeof manager === 'string' ? undefined : manager.buildRelay;
  }

  /** Returns undefined unless this node runs a manager. */
  objects(): ClusterObjects | undefined {
    const store = this.#swarm?.manager?.store;
    return (
      store && {
        describe: (kind, ref) => describeObject(store.view(), kind, ref),
        catchUp: () => store.readBarrier(AbortSignal.timeout(CATCH_UP_MS_MAX)).catch(() => undefined),
      }
    );
  }

  #cluster(): ClusterApiModules<WholeManager> {
    const { clock, log, permits } = this.#modules;
    const lifecycle = this.#swarm as SwarmNode;
    return { manager: () => this.#offered('api'), lifecycle, clock, log, permits };
  }

  #offered<Key extends 'api' | 'operator'>(key: Key): OfferedManager[Key] | NoManager {
    const found = this.#managerNow();
    return typeof found === 'string' ? found : found[key];
  }

  #managerNow(): OfferedManager | NoManager {
    const current = this.#swarm?.manager;
    if (current !== undefined && this.#manager?.of === current) return this.#manager;
    const { state } = this.#swarm?.info() ?? { state: 'inactive' };
    if (state === 'inactive' || state === 'locked') return state;
    return state === 'active' && !this.#swarm?.isManager ? 'worker' : 'starting';
  }
}
