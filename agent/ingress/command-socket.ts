import { connect, type Socket } from 'node:net';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';

/* HAProxy's runtime API: sections 9.3 and 9.4 of its management guide. */

const SILENT_MS_MAX = 10_000;
/** Ends every answer in the interactive mode. */
const PROMPT = '\n> ';
/** HAProxy prints this for each line of a payload. */
const PAYLOAD_PROMPTS = /^(\+ )+/;

/** A connection to one worker. It keeps reaching that worker after a reload, and keeps it alive. */
export class CommandSocket {
  /** Resolves when the connection has ended, on either side. */
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  readonly #clock: Pick<Clock, 'timer'>;
  readonly #waiting: PromiseWithResolvers<string>[] = [];
  #received = '';
  #failure = 'it has ended';
  #cancelTimeout: () => void = () => undefined;

  constructor(path: string, clock: Pick<Clock, 'timer'>) {
    this.#clock = clock;
    this.#socket = connect({ path }).setEncoding('utf8');
    this.#socket.on('data', (text: string) => this.#receive(text)).on('error', () => this.close());
    this.closed = new Promise((resolve) =>
      this.#socket.once('close', () => {
        this.#cancelTimeout();
        for (const { reject } of this.#waiting.splice(0)) reject(this.#unanswered());
        resolve();
      }),
    );
    // If the connection fails, the next command reports it.
    this.ask('prompt').catch(() => undefined);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Sends a command without waiting for earlier answers. The worker runs commands in order. Throws UNAVAILABLE if it does not answer. */
  ask(command: string): Promise<string> {
    if (!this.isOpen) return Promise.reject(this.#unanswered());
    const answer = Promise.withResolvers<string>();
    if (this.#waiting.push(answer) === 1) this.#restartTimeout();
    // Commands that are sent together share a write, so that they wake the worker only once.
    this.#socket.cork();
    this.#socket.write(`${command}\n`);
    process.nextTick(() => this.#socket.uncork());
    return answer.promise;
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    const answers = (this.#received + text).split(PROMPT);
    this.#received = answers.pop() ?? '';
    for (const answer of answers) this.#waiting.shift()?.resolve(answer.replace(PAYLOAD_PROMPTS, '').trim());
    this.#restartTimeout();
  }

  #restartTimeout(): void {
    this.#cancelTimeout();
    if (this.#waiting.length === 0) return;
    this.#cancelTimeout = timerWithoutStalls(this.#clock, SILENT_MS_MAX, () => {
      this.#failure = `it sent nothing for ${SILENT_MS_MAX} ms`;
      this.close();
    });
  }

  #unanswered(): ShoalError {
    return new ShoalError('UNAVAILABLE', `haproxy did not respond: ${this.#failure}`);
  }
}

/** Sends one command over a new connection. Returns an empty text if there is no answer. */
export function askOnce(path: string, command: string, clock: Pick<Clock, 'timer'>): Promise<string> {
  const socket = connect({ path }).setEncoding('utf8');
  const cancel = timerWithoutStalls(clock, SILENT_MS_MAX, () => socket.destroy());
  let answer = '';
  socket.on('data', (text: string) => (answer += text)).on('error', () => socket.destroy());
  socket.end(`${command}\n`);
  return new Promise((resolve) =>
    socket.once('close', () => {
      cancel();
      resolve(answer);
    }),
  );
}

/** Returns a number from the answer to `show info`; NaN if it is not there. */
export function infoNumber(info: string, field: string): number {
  return Number(new RegExp(`^${field}: (\\d+)$`, 'm').exec(info)?.[1]);
}
