import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { type Method, type Methods, method, serveCalls, type TunnelMethod } from '#proto/rpc/h2/server.ts';
import type { TakenSocket } from '#proto/rpc/h2/taken-socket.ts';
import { Builds } from '../builds/builds.ts';
import { BuildHistory } from '../builds/history.ts';
import { ContextTrees } from '../files/context-trees.ts';
import { Sessions } from '../session/sessions.ts';
import { RemoteResults } from '../solve/remote-results.ts';
import { BuildResultsById } from '../solve/results.ts';
import { buildByQuery, type ClassicRequest, type WriteMessage } from './classic-route.ts';
import { type ControlModules, controlMethods } from './control.ts';
import { gatewayMethods } from './gateway.ts';
import type { BuildkitModules } from './modules.ts';
import { usageMethods } from './usage.ts';

/** BuildKit's API of this node. */
export class BuildkitService {
  readonly #sessions: Sessions;
  readonly #methods: Methods;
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
    this.#methods = new Map<string, Method | TunnelMethod>([
      ...controlMethods(builds, all),
      // The same as `POST /session`. `docker buildx bake` uses it for folders that several targets share.
      [
        '/moby.buildkit.v1.Control/Session',
        { accept: (socket, metadata) => this.#sessions.add(metadata, { socket }) },
      ],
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
    await this.#sessions.add(request.headers, taken);
  }

  /** Serves `POST /build?version=2`. Returns the id of the image, if the build stored one. */
  async build(query: ClassicRequest, signal: AbortSignal, write: WriteMessage): Promise<string | undefined> {
    return await buildByQuery(this.#builds, query, signal, write, this.#modules);
  }
}
