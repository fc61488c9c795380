import { once } from 'node:events';
import type { Agent } from 'node:http';
import { WebSocket } from 'ws';
import { ANSWER_MS_MAX } from './site.ts';

/** A WebSocket by HTTPS to a server that sends every message back. */
export class EchoSocket implements Disposable {
  readonly #socket: WebSocket;
  /** Aborts when the connection ends. */
  readonly #ended = new AbortController();
  readonly #opened: Promise<unknown>;

  constructor(address: string, host: string, agent: Agent) {
    this.#socket = new WebSocket(`wss://${address}/`, {
      agent,
      headers: { host },
      handshakeTimeout: ANSWER_MS_MAX,
    });
    this.#socket.on('error', (error) => this.#ended.abort(error));
    this.#socket.on('close', (code) => this.#ended.abort(new Error(`WebSocket closed with code ${code}`)));
    this.#opened = new Promise((resolve) => this.#socket.once('open', resolve).once('close', resolve));
  }

  /** Resolves when the message has come back. Throws if the connection has ended, also before the call. */
  async echo(message: string): Promise<void> {
    await this.#opened;
    const { signal } = this.#ended;
    const timer = setTimeout(() => this.#ended.abort(new Error('no echo in time')), ANSWER_MS_MAX);
    try {
      this.#socket.send(message);
      const [data] = (await once(this.#socket, 'message', { signal })) as [Buffer];
      if (data.toString() !== message) throw new Error(`wrong echo of ${message}`);
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      clearTimeout(timer);
    }
  }

  [Symbol.dispose](): void {
    this.#socket.close();
  }
}
