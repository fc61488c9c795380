import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Model, Rows } from './model.ts';
import { PORT } from './project.ts';

const PAUSE_MS = 500;
const CONNECT_MS_MAX = 1_000;
const ANSWER_MS_MAX = 10_000;

export interface Reading {
  readonly schema: number;
  /** The versions of the code that have found an older schema. */
  readonly early: readonly number[];
  readonly rows: Rows;
}

/** Writes numbers through the published port, one request at a time, and tells the model which were confirmed. */
export class Client implements AsyncDisposable {
  /** After a failure the client takes the next one, as a load balancer does. */
  addresses: readonly string[] = [];
  confirmed = 0;
  /** When the last confirmed write was sent. */
  servedMs = 0;
  readonly #model: Model;
  readonly #writing: Promise<void>;
  #turn: Promise<unknown> = Promise.resolve();
  #failures = 0;
  #isStopping = false;

  constructor(model: Model) {
    this.#model = model;
    this.#writing = this.#keepWriting();
  }

  /** Reads all rows, and calls `judge` before the next write. Returns false if the application does not answer. */
  read(judge: (reading: Reading) => void): Promise<boolean> {
    return this.#inTurn(async () => {
      const reading = await readAt(this.#address());
      if (reading !== undefined) judge(reading);
      return reading !== undefined;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await this.#writing;
  }

  async #keepWriting(): Promise<void> {
    for (let number = 1; !this.#isStopping; await sleep(PAUSE_MS))
      if (this.addresses.length > 0) await this.#inTurn(() => this.#write(number++));
  }

  async #write(number: number): Promise<void> {
    const sentMs = Date.now();
    if (!(await writeAt(this.#address(), number))) return void this.#failures++;
    this.#model.confirm({ number, sentMs, confirmedMs: Date.now() });
    this.servedMs = sentMs;
    this.confirmed++;
  }

  #address(): string {
    return this.addresses[this.#failures % this.addresses.length] as string;
  }

  #inTurn<T>(request: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(request);
    this.#turn = result.catch(() => undefined);
    return result;
  }
}

/** Returns whether the write was confirmed. */
export async function writeAt(address: string, number: number): Promise<boolean> {
  return (await ask(address, `write ${number}`)) !== undefined;
}

export async function readAt(address: string): Promise<Reading | undefined> {
  const lines = (await ask(address, 'read'))?.map((line) => line.split(' '));
  if (lines === undefined) return undefined;
  const {
    schema,
    early = [],
    ...rows
  } = Object.fromEntries(lines.map(([name = '', ...words]) => [name, words.map(Number)]));
  return { schema: schema?.[0] ?? 0, early, rows };
}

/** Returns the lines before the confirmation, or undefined if none comes. */
function ask(host: string, request: string): Promise<string[] | undefined> {
  return new Promise((resolve) => {
    let text = '';
    const socket = connect({ host, port: PORT, timeout: CONNECT_MS_MAX });
    socket.on('connect', () => socket.setTimeout(ANSWER_MS_MAX).write(`${request}\n`));
    socket.on('data', (chunk) => {
      text += chunk;
      if (text.endsWith('ok\n')) socket.destroy();
    });
    for (const event of ['timeout', 'error']) socket.on(event, () => socket.destroy());
    socket.on('close', () => resolve(text.endsWith('ok\n') ? text.split('\n').slice(0, -2) : undefined));
  });
}
