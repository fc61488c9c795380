import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { connect, createSecureContext } from 'node:tls';
import { Worker } from 'node:worker_threads';
import type { RouteTask } from '#proto/types/ingress/state.ts';
import { END_HEADERS, END_STREAM, FRAME, frame, HELLO, header, PREFACE } from '../../bench/raft/h2-frames.ts';
import { waitFor } from '../wait-for.ts';
import { taskAt } from './plan-lab.ts';

export const CROWD_KINDS = ['HTTP/1.1', 'HTTP/2', 'HTTP/2 with 100 on each connection'] as const;

const CONTEXT = createSecureContext();
/** As in browsers, flow control allows more than a slow line takes: 16 MiB for each request. */
const LARGE_WINDOW = frame(FRAME.settings, 0, 0, Buffer.from([0, 4, 1, 0, 0, 0]));
/** Several times the interval in which the daemon moves HAProxy's limits. */
const STALLED_MS = 4_000;
const STALLED_PARTS_MAX = 40;

const counter = (): Int32Array => new Int32Array(new SharedArrayBuffer(4));

/** Clients that ask for an endless file and do not read it, and the task that sends it. */
export class Crowd implements AsyncDisposable {
  readonly #host: string;
  readonly #port: number;
  readonly #counters = { running: counter(), parts: counter() };
  readonly #thread = new Worker(new URL('./endless-task.ts', import.meta.url), {
    workerData: this.#counters,
  });
  readonly #listening = once(this.#thread, 'message');
  readonly #sockets: Socket[] = [];

  constructor(host: string, httpsPort: number) {
    this.#host = host;
    this.#port = httpsPort;
  }

  /** The downloads that are open at the task. */
  get running(): number {
    return Atomics.load(this.#counters.running, 0);
  }

  async task(): Promise<RouteTask> {
    return taskAt('files', (await this.#listening)[0]);
  }

  async download(kind: (typeof CROWD_KINDS)[number], count: number): Promise<void> {
    const each = kind === 'HTTP/2 with 100 on each connection' ? 100 : 1;
    for (let begun = 0; begun < count; begun += each) {
      if (kind === 'HTTP/1.1')
        this.#connect('http/1.1').write(`GET / HTTP/1.1\r\nHost: ${this.#host}\r\n\r\n`);
      else this.#connect('h2').write(http2Requests(this.#host, each));
      // The daemon's code runs in this thread, too.
      if (begun % 10 === 0) await setImmediate();
    }
  }

  /** Resolves when the task sends hardly anything: the buffers on the way are full, and few downloads begin. */
  async untilStalled(msMax: number): Promise<void> {
    let last = { parts: Number.NEGATIVE_INFINITY, atMs: 0 };
    const isStalled = (): boolean => {
      const now = { parts: Atomics.load(this.#counters.parts, 0), atMs: performance.now() };
      if (now.parts - last.parts > STALLED_PARTS_MAX) last = now;
      return now.atMs - last.atMs > STALLED_MS;
    };
    await waitFor('the downloads stall', isStalled, msMax);
  }

  leave(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.leave();
    await this.#thread.terminate();
  }

  #connect(protocol: string): Socket {
    const to = { host: '127.0.0.1', port: this.#port, servername: this.#host };
    const socket = connect({
      ...to,
      secureContext: CONTEXT,
      ALPNProtocols: [protocol],
      rejectUnauthorized: false,
    });
    this.#sockets.push(socket);
    return socket.on('error', () => undefined);
  }
}

/** Returns all that a client sends (RFC 9113). `node:http2` would not do, because it always reads its socket. */
function http2Requests(host: string, count: number): Buffer {
  const fields = { ':method': 'GET', ':scheme': 'https', ':path': '/', ':authority': host };
  const headers = Buffer.concat(Object.entries(fields).map(([name, value]) => header(name, value)));
  const requests = Array.from({ length: count }, (_, at) =>
    frame(FRAME.headers, END_HEADERS | END_STREAM, 2 * at + 1, headers),
  );
  return Buffer.concat([PREFACE, HELLO, LARGE_WINDOW, ...requests]);
}
