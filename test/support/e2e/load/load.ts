import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { LoadCount, LoadOrder } from './client.ts';
import { PORTS } from './port-clients.ts';

/** The server needs Node with its libraries, which the image does not have. */
const MOUNTED = [
  [process.execPath, '/node'],
  [import.meta.dirname, '/load'],
  [dirname(fileURLToPath(import.meta.resolve('ws'))), '/node_modules/ws'],
  ['/lib', '/lib'],
  ['/lib64', '/lib64'],
] as const;

/** Options of `docker service create` that publish the server's ports for `Load`. */
export const PUBLISHED = ['-p', `${PORTS.tcp}:80`, '-p', `${PORTS.udp}:53/udp`];

/** What a Compose service of `web:1` needs to run the servers for the requests of `Load`. */
export const LOADED_SERVICE = {
  volumes: MOUNTED.filter(([source]) => existsSync(source)).map(
    ([source, target]) => `${source}:${target}:ro`,
  ),
  command: ['/node', '--disable-warning=ExperimentalWarning', '/load/server.ts'],
  ports: [`${PORTS.tcp}:80`, `${PORTS.udp}:53/udp`],
};

/** Returns the last arguments of `docker service create` for a service of `web:1` with servers for the requests of `Load`. */
export function loadedServer(): string[] {
  const mounts = MOUNTED.filter(([source]) => existsSync(source)).flatMap(([source, target]) => [
    '--mount',
    `type=bind,source=${source},target=${target},readonly`,
  ]);
  return [...mounts, 'web:1', ...LOADED_SERVICE.command];
}

/** Requests to the published ports or to a route of every node, from another process. */
export class Load implements AsyncDisposable {
  readonly #client: ChildProcess;
  #count: LoadCount = { answered: {}, repeated: 0, failures: [] };

  constructor(order: LoadOrder) {
    this.#client = fork(join(import.meta.dirname, 'client.ts'));
    this.#client.on('message', (count: LoadCount) => (this.#count = count));
    this.#client.send(order);
  }

  get count(): LoadCount {
    return this.#count;
  }

  get answered(): number {
    return Object.values(this.#count.answered).reduce((sum, count) => sum + count, 0);
  }

  /** Resolves when all requests are answered or have failed. */
  async stop(): Promise<LoadCount> {
    if (this.#client.exitCode === null && this.#client.connected) {
      const ended = once(this.#client, 'exit');
      this.#client.send('stop');
      await ended;
    }
    return this.#count;
  }

  /** Ends the client also if the test fails. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}
