import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { type Method, method, serveCalls } from '#proto/rpc/h2/server.ts';
import type { TakenSocket } from '#proto/rpc/h2/taken-socket.ts';
import { Builds } from '../builds/builds.ts';
import { BuildHistory } from '../builds/history.ts';
import { ContextTrees } from '../files/context-trees.ts';
import { Sessions } from '../session/sessions.ts';
import { RemoteResults } from '../solve/remote-results.ts';
import { BuildResultsById } from '../solve/results.ts';
import { buildByQuery, type WriteMessage } from './classic-route.ts';
import { type ControlModules, controlMethods } from './control.ts';
import { gatewayMethods } from './gateway.ts';
import type { BuildkitModules } from './modules.ts';
import { usageMethods } from './usage.ts';

/** BuildKit's API of this node. */
export class BuildkitService {
  readonly #sessions: Sessions;
  readonly #methods: ReadonlyMap<string, Method>;
  readonly #modules: ControlModules;
  readonly #builds: Builds;

  constructor(modules: BuildkitModules) {
    this.#sessions = new Sessions(modules);
    const { store } = modules.images;
    const builds = new Builds(modules);
    const trees = new ContextTrees(join(store.root, 'contexts'), modules);
    modules.cache.include(trees);
    const all = {
      ...modules,
      sessions: this.#sessions,
      results: new BuildResultsById(store),
      remotes: new RemoteResults(),
      trees,
      history: new BuildHistory(),
    };
    this.#modules = all;
    this.#builds = builds;
    this.#methods = new Map([
      ...controlMethods(builds, all),
      ...gatewayMethods(builds, all),
      ...usageMethods(modules.cache),
      // Traces of the client, which this daemon does not keep.
      [
        '/opentelemetry.proto.collector.trace.v1.TraceService/Export',
        method('Empty', 'Empty', async () => ({})),
      ],
    ]);
  }

  /** Serves `POST /grpc`: the client calls, the daemon answers. */
  serve(taken: TakenSocket): void {
    serveCalls(taken, this.#methods, this.#modules);
  }

  /** Serves `POST /session`: the daemon calls, the client answers. Resolves when the client has disconnected. */
  async openSession(request: IncomingMessage, taken: TakenSocket): Promise<void> {
    await this.#sessions.add(request, taken);
  }

  /** Serves `POST /build?version=2`. */
  async build(query: URLSearchParams, signal: AbortSignal, write: WriteMessage): Promise<void> {
    await buildByQuery(this.#builds, query, signal, write, this.#modules);
  }
}
