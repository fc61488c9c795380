import type { IncomingMessage } from 'node:http';
import { NS_PER_MS } from '#proto/base/duration.ts';
import type { ApiRequest, BuildTerms } from '#proto/http/types.ts';
import type { BuildInput, BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { type Method, type Methods, method, serveCalls, type TunnelMethod } from '#proto/rpc/h2/server.ts';
import type { TakenSocket } from '#proto/rpc/h2/taken-socket.ts';
import { recordTest } from '../../core/build/cache/filters.ts';
import type { CacheRecord, CacheRule } from '../../core/build/cache/records.ts';
import { Builds } from '../builds/builds.ts';
import { BuildHistory } from '../builds/history.ts';
import { timestampOf } from '../builds/vertex.ts';
import type { ContextTrees } from '../files/context-trees.ts';
import type { BuildkitModules } from '../modules.ts';
import { Sessions } from '../session/sessions.ts';
import { onlyAdministrators } from '../solve/project-rules.ts';
import { RemoteResults } from '../solve/remote-results.ts';
import { BuildResultsById } from '../solve/results.ts';
import { buildByQuery, type ClassicRequest, type WriteMessage } from './classic-route.ts';
import { type ControlModules, controlMethods, solveMethod } from './control.ts';
import { gatewayMethods } from './gateway.ts';

export type BuildClient = Pick<ApiRequest, 'caller' | 'recordCall' | 'buildTerms'>;

/** The sessions, builds and history of the clients that may see each other's. */
export class BuildkitEndpoint {
  readonly #sessions: Sessions;
  readonly #methods: Methods;
  readonly #modules: ControlModules;
  readonly #builds: Builds;

  constructor(modules: BuildkitModules & { readonly trees: Pick<ContextTrees, 'take'> }) {
    this.#sessions = new Sessions(modules);
    const { store } = modules.images;
    const builds = new Builds(modules);
    const all = {
      ...modules,
      sessions: this.#sessions,
      results: new BuildResultsById(store),
      remotes: new RemoteResults(),
      history: new BuildHistory(),
    };
    this.#modules = all;
    this.#builds = builds;
    this.#methods = new Map<string, Method | TunnelMethod>([
      ...controlMethods(builds, all),
      // The same as `POST /session`. `docker buildx bake` uses it for folders that several targets share.
      [
        '/moby.buildkit.v1.Control/Session',
        { accept: (socket, metadata) => this.#sessions.add(metadata, { socket }) },
      ],
      ...gatewayMethods(builds, all),
      ...usageMethods(modules),
      // Traces of the client, which this daemon does not keep.
      [
        '/opentelemetry.proto.collector.trace.v1.TraceService/Export',
        method('Empty', 'Empty', async () => ({})),
      ],
    ]);
  }

  /** `recordCall` gets each build of this connection, for the audit records. */
  serve(taken: TakenSocket, { recordCall, buildTerms: terms }: BuildClient): void {
    const methods = new Map([
      ...this.#methods,
      solveMethod(this.#builds, { ...this.#modules, terms }, recordCall),
    ]);
    serveCalls(taken, methods, this.#modules);
  }

  async openSession(request: IncomingMessage, taken: TakenSocket): Promise<void> {
    await this.#sessions.add(request.headers, taken);
  }

  async build(
    query: ClassicRequest,
    signal: AbortSignal,
    write: WriteMessage,
    terms: BuildTerms | undefined,
  ): Promise<string | undefined> {
    return await buildByQuery(this.#builds, query, signal, write, { ...this.#modules, terms });
  }
}

const SERVICE = '/moby.buildkit.v1.Control/';

/** The methods of `docker buildx du` and `docker buildx prune`. */
function usageMethods({ cache, deployer }: Pick<BuildkitModules, 'cache' | 'deployer'>): [string, Method][] {
  const checkCaller = (): void => {
    if (deployer) throw onlyAdministrators(deployer, 'listing or pruning the build cache');
  };
  const usage = method('UsageRequest', 'UsageResponse', async ({ filter }) => {
    checkCaller();
    const records = await cache.records();
    return { record: records.filter(recordTest(filter)).map(usageOf) };
  });
  const prune = method('PruneRequest', 'Usage', async function* (request) {
    checkCaller();
    yield* (await cache.prune(ruleOf(request))).map(usageOf);
  });
  return [
    [`${SERVICE}DiskUsage`, usage],
    [`${SERVICE}Prune`, prune],
  ];
}

function ruleOf(request: BuildMessages['PruneRequest']): CacheRule {
  const { all, filter, keepDuration, reservedSpace, maxUsedSpace, minFreeSpace } = request;
  return {
    all,
    matches: recordTest(filter),
    keepMs: Number(keepDuration) / NS_PER_MS,
    reservedBytes: Number(reservedSpace),
    usedBytesMax: Number(maxUsedSpace),
    freeBytesMin: Number(minFreeSpace),
  };
}

function usageOf(record: CacheRecord): BuildInput<'Usage'> {
  const { id, kind, description, bytes, createdAtMs, usedAtMs, useCount, parents, inUse, shared } = record;
  return {
    ...{ id, description, parents, inUse, shared },
    mutable: kind !== 'regular',
    size: bytes,
    usageCount: useCount,
    recordType: kind,
    createdAt: timestampOf(createdAtMs),
    ...(usedAtMs !== undefined && { lastUsedAt: timestampOf(usedAtMs) }),
  };
}
