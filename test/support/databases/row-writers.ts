import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '../wait-for.ts';
import { POSTGRES_BIN } from './databases.ts';

export interface Commit {
  /** From the database's sequence. */
  readonly id: number;
  /** The client's own number for the row. */
  readonly number: number;
  readonly sentMs: number;
  readonly confirmedMs: number;
}

export const CREATE_ROWS = 'CREATE TABLE IF NOT EXISTS rows (id serial PRIMARY KEY, number integer NOT NULL)';
const RECONNECT_MS = 500;

/** Clients of PostgreSQL that insert one row after the other until disposal. Each keeps its connection until that fails. */
export class RowWriters implements AsyncDisposable {
  /** In the order of their confirmation. */
  readonly commits: Commit[] = [];
  readonly #url: string;
  readonly #pauseMs: number;
  readonly #processes = new Set<ChildProcessWithoutNullStreams>();
  readonly #loops: Promise<void>[];
  #next = 0;
  #isStopping = false;

  /** `pauseMs` is the mean time between two commits of a client. */
  constructor(url: string, { clients, pauseMs }: { readonly clients: number; readonly pauseMs: number }) {
    this.#url = url;
    this.#pauseMs = pauseMs;
    this.#loops = Array.from({ length: clients }, () => this.#keepWriting());
  }

  /** Resolves with the first commit that was sent after a time. */
  commitAfter(sinceMs = Date.now()): Promise<Commit> {
    return waitFor('a commit is confirmed', () => this.commits.find(({ sentMs }) => sentMs > sinceMs));
  }

  /** Returns the longest time that a commit has taken, of those confirmed since a time. */
  longestCommitMs(sinceMs: number): number {
    return this.commits
      .filter(({ confirmedMs }) => confirmedMs >= sinceMs)
      .reduce((most, { sentMs, confirmedMs }) => Math.max(most, confirmedMs - sentMs), 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    for (const psql of this.#processes) psql.kill('SIGKILL');
    await Promise.all(this.#loops);
  }

  async #keepWriting(): Promise<void> {
    while (!this.#isStopping) {
      const psql = spawn(join(POSTGRES_BIN, 'psql'), ['-XqAt', '-v', 'ON_ERROR_STOP=1', this.#url], {
        env: {},
      });
      this.#processes.add(psql);
      psql.stdin.on('error', () => undefined);
      psql.stderr.resume();
      await this.#writeThrough(psql);
      this.#processes.delete(psql);
      await sleep(RECONNECT_MS * (1 + Math.random()));
    }
  }

  /** psql prints a result only after the commit. */
  async #writeThrough({ stdin, stdout }: ChildProcessWithoutNullStreams): Promise<void> {
    const lines = createInterface(stdout)[Symbol.asyncIterator]();
    stdin.write('\\echo connected\n');
    if ((await lines.next()).done) return;
    for (;;) {
      const [number, sentMs] = [this.#next++, Date.now()];
      stdin.write(`INSERT INTO rows (number) VALUES (${number}) RETURNING id;\n`);
      const { done, value } = await lines.next();
      if (done) return;
      this.commits.push({ id: Number(value), number, sentMs, confirmedMs: Date.now() });
      await sleep(2 * this.#pauseMs * Math.random());
    }
  }
}
