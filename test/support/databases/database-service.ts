import { setTimeout as sleep } from 'node:timers/promises';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';
import { DATABASE_IMAGE } from './database-image.ts';
import { DATABASE_PORT, type Database, type Endpoint } from './databases.ts';

export interface DatabaseServiceOpts {
  readonly database: Database;
  /** The name of the service and of its volume. */
  readonly name: string;
  readonly port: number;
  readonly volumeLabels?: Readonly<Record<string, string>>;
  /** More options of `docker service create`. */
  readonly flags?: readonly string[];
}

const COMMITS_PER_CONNECTION = 10;
/** Leaves processor time to the daemons. */
const PAUSE_MS = 250;

/** A database as a service with one replica and a named volume, and clients that write to it until disposal. */
export class DatabaseService implements AsyncDisposable {
  readonly name: string;
  /** The numbers whose commit the database has confirmed. */
  readonly committed: number[] = [];
  readonly #database: Database;
  readonly #at: Endpoint;
  readonly #clients: Promise<void>[] = [];
  readonly #counts: { readonly atMs: number; readonly count: number }[] = [];
  #isWriting = false;
  #next = 0;

  private constructor({ name, database }: DatabaseServiceOpts, at: Endpoint) {
    this.name = name;
    this.#database = database;
    this.#at = at;
  }

  static async create(cluster: E2eCluster, opts: DatabaseServiceOpts): Promise<DatabaseService> {
    const { database, name, port, volumeLabels = {}, flags = [] } = opts;
    const labels = Object.entries(volumeLabels).map(([key, value]) => `,volume-label=${key}=${value}`);
    await cluster.docker(
      'm1',
      ...['service', 'create', '-d', '-q', '--no-resolve-image', '--name', name, ...flags],
      ...['--mount', `src=${name},dst=/data${labels.join('')}`, '--publish', `${port}:${DATABASE_PORT}`],
      ...['--stop-signal', database.stopSignal, DATABASE_IMAGE, 'sh', '-c', database.script],
    );
    return new DatabaseService(opts, { host: cluster.node('m1').address, port });
  }

  /** Prepares the database and starts the clients. Resolves after their first commit. */
  async startWriting(): Promise<void> {
    await waitFor(`${this.name} is prepared`, () => this.#database.prepare(this.#at).then(() => true));
    await waitFor(`${this.name} takes its load`, () => this.#database.load(this.#at).then(() => true));
    this.#isWriting = true;
    this.#clients.push(
      this.#repeat(() => this.#commitSome()),
      this.#repeat(() => this.#database.load(this.#at).catch(() => undefined)),
    );
    await this.untilNextCommit();
  }

  /** Resolves when the database has confirmed a number that was sent after this call. */
  async untilNextCommit(deadlineMs?: number): Promise<void> {
    const first = this.#next;
    await waitFor(`${this.name} commits`, () => (this.committed.at(-1) ?? -1) >= first, deadlineMs);
  }

  /** Returns the numbers that were confirmed before a time. */
  committedBefore(wallMs: number): number[] {
    return this.committed.slice(0, this.#counts.findLast(({ atMs }) => atMs < wallMs)?.count ?? 0);
  }

  /** Returns a number for another client. */
  takeNumber(): number {
    return this.#next++;
  }

  /** Returns those of the numbers that the ledger lacks; by default of all that were committed so far. */
  async missing(expected: readonly number[] = [...this.committed]): Promise<number[]> {
    const found = new Set(await waitFor(`${this.name} has a ledger`, () => this.#database.read(this.#at)));
    return expected.filter((n) => !found.has(n));
  }

  damage(): Promise<string> {
    return this.#database.damage(this.#at);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isWriting = false;
    await Promise.all(this.#clients);
  }

  async #commitSome(): Promise<void> {
    const numbers = Array.from({ length: COMMITS_PER_CONNECTION }, () => this.#next++);
    this.committed.push(...(await this.#database.commit(this.#at, numbers)));
    this.#counts.push({ atMs: Date.now(), count: this.committed.length });
  }

  async #repeat(step: () => Promise<unknown>): Promise<void> {
    while (this.#isWriting) {
      await step();
      await sleep(PAUSE_MS);
    }
  }
}
