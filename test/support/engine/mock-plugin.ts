import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { dirname, join } from 'node:path';
import { json } from 'node:stream/consumers';

interface Arguments {
  readonly Name: string;
  readonly ID: string;
  readonly Opts?: object;
}

/** Replaces the answer to a method. `perform` does what the method does and returns its usual answer. */
type Fault = (response: ServerResponse, perform: () => object) => void;

/** A volume plugin whose volumes are the subfolders of `storage`. Plugins with one `storage` share their volumes. */
export class MockPlugin implements AsyncDisposable {
  /** Methods in the order of their calls, such as `Mount`. */
  readonly calls: string[] = [];
  /** The volume of each mount, by the mount's id. */
  readonly mounts = new Map<string, string>();
  readonly faults = new Map<string, Fault>();
  readonly #storage: string;
  readonly #options = new Map<string, object | undefined>();
  #server: Server | undefined;

  constructor(storage: string) {
    this.#storage = storage;
    mkdirSync(storage, { recursive: true });
  }

  /** Listens on a Unix socket; also after a stop. */
  async listen(socket: string, server: Server = createServer()): Promise<this> {
    mkdirSync(dirname(socket), { recursive: true });
    await once(this.serve(server).listen(socket), 'listening');
    return this;
  }

  /** Answers the requests of a server, and closes it on disposal. */
  serve(server: Server): Server {
    this.#server = server;
    return server.on('request', (request, response) => void this.#handle(request, response));
  }

  /** Returns the folder with a volume's files. */
  path(name: string): string {
    return join(this.#storage, name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const server = this.#server;
    if (!server?.listening) return;
    const closed = once(server.close(), 'close');
    server.closeAllConnections();
    await closed;
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await json(request).catch(() => undefined);
    if (body === undefined) return;
    const method = request.url?.split('.')[1] ?? '';
    const perform = (): object => this.#perform(method, body as Arguments);
    this.calls.push(method);
    const fault = this.faults.get(method);
    if (fault) fault(response, perform);
    else response.end(JSON.stringify(perform()));
  }

  #perform(method: string, { Name, ID, Opts }: Arguments): object {
    switch (method) {
      case 'Activate':
        return { Implements: ['VolumeDriver'] };
      case 'Capabilities':
        return { Capabilities: { Scope: 'global' } };
      case 'List':
        return { Volumes: readdirSync(this.#storage).map((name) => ({ Name: name })) };
      case 'Create':
        mkdirSync(this.path(Name));
        this.#options.set(Name, Opts);
        return { Err: '' };
      default:
        return existsSync(this.path(Name)) ? this.#performOn(Name, method, ID) : { Err: `no volume ${Name}` };
    }
  }

  #performOn(name: string, method: string, id: string): object {
    const isMounted = [...this.mounts.values()].includes(name);
    switch (method) {
      case 'Get':
        return { Volume: { Name: name, Status: { options: this.#options.get(name) } } };
      case 'Path':
        return { Mountpoint: isMounted ? this.path(name) : '' };
      case 'Mount':
        this.mounts.set(id, name);
        return { Mountpoint: this.path(name) };
      case 'Unmount':
        return this.mounts.delete(id) ? {} : { Err: `no mount ${id}` };
      default:
        if (isMounted) return { Err: `${name} is mounted` };
        rmSync(this.path(name), { recursive: true });
        return {};
    }
  }
}
