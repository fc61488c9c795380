import { once } from 'node:events';
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Log } from '#proto/base/log.ts';
import { anonymousAt } from '#proto/http/access.ts';
import type { Api } from '#proto/http/dispatch.ts';
import { type ConnectionOpts, serveConnection } from '#proto/http/server.ts';
import { SOCKET_NAME } from '../core/containers/api-socket.ts';
import { Handle } from '../core/linux/files/handle.ts';
import type { SocketManagers, WatchedCaller } from './managers.ts';
import { RequestRelay, refuse } from './requests.ts';

export interface TaskSocketModules {
  /** The API of this node, once the daemon has started. */
  readonly wholeApi: Promise<Api>;
  readonly managers: Pick<SocketManagers, 'watch' | 'connect'>;
  readonly log: Log;
}

/** A log viewer keeps two connections for each container of its node. */
const CONNECTIONS_MAX = 1_024;

/** The socket of one task. Its connections are closed when the task's rights change, or no manager watches them. */
export class TaskSocket implements Disposable {
  readonly #taskId: string;
  readonly #modules: TaskSocketModules;
  readonly #relay: RequestRelay;
  readonly #stack = new DisposableStack();
  readonly #closing = new AbortController();
  readonly #connections = new Set<Socket>();
  #watched: Promise<WatchedCaller> | undefined;

  private constructor(taskId: string, modules: TaskSocketModules) {
    this.#taskId = taskId;
    this.#modules = modules;
    this.#relay = new RequestRelay(() => modules.managers.connect(taskId));
  }

  static async open(
    { taskId, folder }: { readonly taskId: string; readonly folder: string },
    modules: TaskSocketModules,
  ): Promise<TaskSocket> {
    const socket = new TaskSocket(taskId, modules);
    try {
      await socket.#listen(folder);
      return socket;
    } catch (error) {
      socket[Symbol.dispose]();
      throw error;
    }
  }

  async #listen(folder: string): Promise<void> {
    // The folder's own path may exceed the 107 bytes of a socket's address. Closing the server unlinks this path.
    const path = join(this.#stack.use(Handle.open(folder)).path, SOCKET_NAME);
    const opts = { allowHalfOpen: true, pauseOnConnect: true };
    const server = createServer(opts, (connection) => void this.#accept(connection));
    server.maxConnections = CONNECTIONS_MAX;
    this.#stack.defer(() => server.close());
    rmSync(path, { force: true });
    await once(server.listen(path), 'listening');
    server.on('error', (err) => this.#modules.log.warn('cannot accept a connection of a task', { err }));
    // For every user of the container. On the machine, only root can enter the container's bundle.
    chmodSync(path, 0o666);
  }

  async #accept(connection: Socket): Promise<void> {
    this.#connections.add(connection);
    connection.once('close', () => this.#connections.delete(connection));
    connection.on('error', () => connection.destroy());
    const opts = await this.#connectionOpts();
    if (connection.destroyed) return;
    serveConnection(opts, connection, this.#modules);
    connection.resume();
  }

  async #connectionOpts(): Promise<ConnectionOpts> {
    const api = await this.#modules.wholeApi;
    try {
      this.#watched ??= this.#watch();
      return { ...this.#relay.apiOf(api), caller: (await this.#watched).caller };
    } catch (error) {
      this.#watched = undefined;
      return {
        ...{ routes: [], permits: api.permits, caller: anonymousAt('') },
        intercept: (_request, response) => refuse(response, error),
      };
    }
  }

  async #watch(): Promise<WatchedCaller> {
    const watched = await this.#modules.managers.watch(this.#taskId, this.#closing.signal);
    void watched.ended.then(() => this.#disconnect());
    return watched;
  }

  #disconnect(): void {
    this.#watched = undefined;
    for (const connection of this.#connections) connection.destroy();
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
    this.#disconnect();
    this.#stack.dispose();
  }
}
