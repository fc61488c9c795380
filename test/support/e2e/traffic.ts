import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/** A client waits this long for an answer: longer than any lost packet is repeated. */
const ANSWER_MS_MAX = 30_000;
const CLIENTS = 4;
const REQUEST = 'GET / HTTP/1.0\r\n\r\n';

/** Requests to published ports, each with a connection of its own, until they are stopped. */
export class Traffic implements AsyncDisposable {
  readonly failures: string[] = [];
  /** While an address is in this set, a refused connection to it is added to `refusals` instead of `failures`. */
  readonly mayRefuse = new Set<string>();
  readonly refusals: string[] = [];
  answered = 0;
  #isStopping = false;
  readonly #clients: Promise<unknown>;

  /** `clients` send one request after the other to each address, with `pauseMs` between them. */
  constructor(addresses: readonly string[], port: number, clients = CLIENTS, pauseMs = 0) {
    const sending = addresses.flatMap((host) =>
      Array.from({ length: clients }, () => this.#send(host, port, pauseMs)),
    );
    this.#clients = Promise.all(sending);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#clients;
  }

  /** Ends the clients also if the test fails. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #send(host: string, port: number, pauseMs: number): Promise<void> {
    while (!this.#isStopping) {
      const startedAt = new Date().toISOString();
      try {
        await answerOf(host, port);
        this.answered++;
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        const list = code === 'ECONNREFUSED' && this.mayRefuse.has(host) ? this.refusals : this.failures;
        list.push(`${startedAt} ${host}: ${message}`);
      }
      if (pauseMs > 0) await sleep(pauseMs);
    }
  }
}

/** Uses a plain socket, which takes half of the time of node:http: more requests reach the cluster. */
function answerOf(host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    let answer = '';
    const socket = connect({ host, port, noDelay: true }, () => socket.write(REQUEST));
    socket.setTimeout(ANSWER_MS_MAX, () => {
      socket.destroy(new Error(`no answer within ${ANSWER_MS_MAX} ms`));
    });
    socket.setEncoding('latin1').on('data', (text: string) => (answer += text));
    socket.on('error', reject).on('close', () => {
      if (isWhole(answer)) resolve();
      else reject(new Error(`unexpected answer ${JSON.stringify(answer.slice(0, 200))}`));
    });
  });
}

/** Whether an answer has status 200 and its whole body. */
function isWhole(answer: string): boolean {
  const end = answer.indexOf('\r\n\r\n');
  const length = /\r\ncontent-length: *(\d+)/i.exec(answer.slice(0, end))?.[1];
  return /^HTTP\/1\.[01] 200 /.test(answer) && answer.length - end - 4 === Number(length);
}
