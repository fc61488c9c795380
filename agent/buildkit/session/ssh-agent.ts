import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CHECK_AGENT, FORWARD_AGENT } from './session-methods.ts';
import type { ClientSession } from './sessions.ts';

/** Connections to one agent at the same time. */
const CONNECTIONS_MAX = 100;

/** A local socket that forwards connections to the SSH agent of a build client. */
export class ForwardedAgent implements Disposable {
  readonly path: string;
  readonly #folder: string;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(session: ClientSession, id: string) {
    this.#folder = mkdtempSync(join(tmpdir(), 'shoal-ssh-'));
    this.path = join(this.#folder, 'agent');
    this.#server = createServer({ allowHalfOpen: true }, (socket) => {
      this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)));
      socket.on('error', () => socket.destroy());
      forward(session, id, socket).catch(() => socket.destroy());
    });
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /** Returns undefined if the client offers no agent with this id. */
  static async open(session: ClientSession, id: string): Promise<ForwardedAgent | undefined> {
    if (!session.offers(FORWARD_AGENT)) return undefined;
    const isKnown = await session.call(CHECK_AGENT, { id }).then(
      () => true,
      () => false,
    );
    if (!isKnown) return undefined;
    using stack = new DisposableStack();
    const agent = stack.use(new ForwardedAgent(session, id));
    await new Promise<void>((resolve, reject) => {
      agent.#server.once('error', reject).listen(agent.path, resolve);
    });
    stack.move();
    return agent;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

async function forward(session: ClientSession, id: string, socket: Socket): Promise<void> {
  const closed = new AbortController();
  socket.once('close', () => closed.abort());
  const opts = { metadata: { 'buildkit.ssh.id': id }, signal: closed.signal };
  const exchange = session.open(FORWARD_AGENT, opts);
  const answer = async (): Promise<void> => {
    for await (const { data } of exchange.received) socket.write(data);
    socket.end();
  };
  const ask = async (): Promise<void> => {
    for await (const data of socket) await exchange.send({ data: data as Buffer });
    exchange.end();
  };
  await Promise.all([answer(), ask()]);
}
