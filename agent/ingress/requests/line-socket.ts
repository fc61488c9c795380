import { once } from 'node:events';
import { chmod, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { LOG_LINE_BYTES_MAX } from '../plan/log-format.ts';

/** Each worker of HAProxy has one connection, also an old one that still serves a WebSocket. */
const CONNECTIONS_MAX = 1_024;

/** The Unix socket to which HAProxy sends its log lines. */
export class LineSocket implements AsyncDisposable {
  readonly #server: Server;
  readonly #connections = new Set<Socket>();

  private constructor(onLines: (lines: readonly string[]) => void) {
    this.#server = createServer((connection) => this.#read(connection, onLines));
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /**
   * Replaces the socket of an earlier daemon. HAProxy runs as another user, so the socket is open to all, and its folder must
   * keep others out. `onLines` gets whole lines, with one character for each byte.
   */
  static async listen(path: string, onLines: (lines: readonly string[]) => void): Promise<LineSocket> {
    await using stack = new AsyncDisposableStack();
    await rm(path, { force: true });
    const socket = stack.use(new LineSocket(onLines));
    await once(socket.#server.listen(path), 'listening');
    // A connection that cannot be accepted is tried again by HAProxy.
    socket.#server.on('error', () => undefined);
    await chmod(path, 0o666);
    stack.move();
    return socket;
  }

  get isConnected(): boolean {
    return this.#connections.size > 0;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const connection of this.#connections) connection.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #read(connection: Socket, onLines: (lines: readonly string[]) => void): void {
    let rest = '';
    this.#connections.add(connection);
    connection.on('close', () => this.#connections.delete(connection));
    connection.on('error', () => connection.destroy());
    connection.on('data', (data: Buffer) => {
      const lines = (rest + data.toString('latin1')).split('\n');
      rest = (lines.pop() ?? '').slice(0, LOG_LINE_BYTES_MAX);
      onLines(lines);
    });
  }
}
