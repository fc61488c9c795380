import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import type { TakenSocket } from '#proto/rpc/h2/taken-socket.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { ContextTrees } from '../files/context-trees.ts';
import type { BuildkitModules } from '../modules.ts';
import type { ClassicRequest, WriteMessage } from './classic-route.ts';
import { type BuildClient, BuildkitEndpoint } from './endpoint.ts';

/** An endpoint that one connection or request uses until the disposal. */
interface Use extends Disposable {
  readonly endpoint: BuildkitEndpoint;
}

/**
 * BuildKit's API of this node. Administrators share one endpoint. Every other credential has its own for as long as it is
 * connected, so no id that it sends can name the session, build, result or history of another.
 */
export class BuildkitService {
  readonly #modules: BuildkitModules;
  readonly #trees: ContextTrees;
  readonly #ofAdministrators: BuildkitEndpoint;
  readonly #ofOthers = new Map<string, { readonly endpoint: BuildkitEndpoint; uses: number }>();

  constructor(modules: BuildkitModules) {
    this.#modules = modules;
    this.#trees = new ContextTrees(join(modules.images.store.root, 'contexts'), modules);
    modules.cache.include(this.#trees);
    this.#ofAdministrators = new BuildkitEndpoint({ ...modules, trees: this.#trees });
  }

  /** Serves `POST /grpc`: the client calls, the daemon answers. */
  serve(client: BuildClient, taken: TakenSocket): void {
    if (taken.socket.destroyed) return;
    const use = this.#use(client.caller);
    taken.socket.once('close', () => use[Symbol.dispose]());
    use.endpoint.serve(taken, client);
  }

  /** Serves `POST /session`: the daemon calls, the client answers. Resolves when the client has disconnected. */
  async openSession(caller: Caller, request: IncomingMessage, taken: TakenSocket): Promise<void> {
    using use = this.#use(caller);
    await use.endpoint.openSession(request, taken);
  }

  /** Serves `POST /build?version=2`. Returns the id of the image, if the build stored one. */
  async build(
    { caller, buildTerms }: BuildClient,
    query: ClassicRequest,
    signal: AbortSignal,
    write: WriteMessage,
  ): Promise<string | undefined> {
    using use = this.#use(caller);
    return await use.endpoint.build(query, signal, write, buildTerms);
  }

  #use(caller: Caller): Use {
    const { name, credential, rights, project } = caller;
    if (rights.isAdministrator)
      return { endpoint: this.#ofAdministrators, [Symbol.dispose]: () => undefined };
    const key = JSON.stringify([name, credential, rights, project]);
    const open = this.#ofOthers.getOrInsertComputed(key, () => ({
      endpoint: this.#endpointFor(caller),
      uses: 0,
    }));
    open.uses += 1;
    const release = (): void => {
      open.uses -= 1;
      if (open.uses === 0) this.#ofOthers.delete(key);
    };
    return { endpoint: open.endpoint, [Symbol.dispose]: release };
  }

  #endpointFor(deployer: Caller): BuildkitEndpoint {
    // Clients choose the key of a folder, and a file that seems unchanged is not sent again.
    const owner = JSON.stringify([deployer.name, deployer.rights]);
    const trees = { take: (key = '') => this.#trees.take(key && owner + key) };
    return new BuildkitEndpoint({ ...this.#modules, trees, deployer });
  }
}
