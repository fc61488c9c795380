import { createServer, type Server, type Socket } from 'node:net';
import { messageOf } from '#proto/base/errors.ts';
import type { ProxiedPort, ProxyListeners } from '../plan/published/proxied.ts';
import { relay, SOCKET_OPTS } from './relay.ts';

/** Maximum number of open connections on one node, at 10 KB each. Further connections are refused. */
const CONNECTIONS_MAX = 20_000;
const BACKLOG = 4_096;

interface Listener {
  /** Replaced if the service changes. */
  port: ProxiedPort;
  readonly server: Server;
  readonly listensAt: number;
}

/** Accepts connections to the published ports whose tasks expect a PROXY protocol header. */
export class Listeners {
  readonly #listeners = new Map<number, Listener>();
  readonly #clients = new Set<Socket>();
  readonly #idle: () => void;

  /** `idle` is called when the last connection has ended. */
  constructor(idle: () => void) {
    this.#idle = idle;
  }

  get isIdle(): boolean {
    return this.#listeners.size === 0 && this.#clients.size === 0;
  }

  /** Listens on exactly these ports. Open connections to ports that are no longer listed continue. */
  async configure(
    ports: readonly ProxiedPort[],
  ): Promise<{ readonly listeners: ProxyListeners; readonly failures: Readonly<Record<number, string>> }> {
    const failures: Record<number, string> = {};
    const wanted = new Map(ports.map((port) => [port.publishedPort, port]));
    for (const [publishedPort, { server }] of this.#listeners) {
      if (wanted.has(publishedPort)) continue;
      server.close();
      this.#listeners.delete(publishedPort);
    }
    for (const port of ports) {
      const known = this.#listeners.get(port.publishedPort);
      if (known !== undefined) known.port = port;
      else
        await this.#listen(port).catch((error: unknown) => {
          failures[port.publishedPort] = `port ${port.publishedPort}: ${messageOf(error)}`;
        });
    }
    const listeners = [...this.#listeners].map(([port, { listensAt }]) => [port, listensAt] as const);
    return { listeners: Object.fromEntries(listeners), failures };
  }

  /** Listens on the published port, or on any free port if another program of the node uses that one. */
  async #listen(port: ProxiedPort): Promise<void> {
    const accept = (client: Socket): void => this.#accept(client, port.publishedPort);
    const server = createServer({ ...SOCKET_OPTS, pauseOnConnect: true }, accept);
    const listensAt = await listen(server, port.publishedPort).catch(() => listen(server, 0));
    this.#listeners.set(port.publishedPort, { port, server, listensAt });
  }

  #accept(client: Socket, publishedPort: number): void {
    client.on('error', () => client.destroy());
    const port = this.#listeners.get(publishedPort)?.port;
    if (port === undefined || this.#clients.size >= CONNECTIONS_MAX) {
      client.resetAndDestroy();
      return;
    }
    this.#clients.add(client);
    client.once('close', () => {
      this.#clients.delete(client);
      if (this.#clients.size === 0) this.#idle();
    });
    void relay(client, port);
  }
}

/** Returns the port at which the server listens, for IPv4 and, if the node has it, IPv6. */
async function listen(server: Server, port: number): Promise<number> {
  await listenAt(server, '::', port).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'EADDRINUSE') throw error;
    return listenAt(server, '0.0.0.0', port);
  });
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : port;
}

function listenAt(server: Server, host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, backlog: BACKLOG }, () => {
      server.off('error', reject);
      resolve();
    });
  });
}
