import { mkdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite';
import type { Log } from '../log.ts';
import { isDamageError } from './errors.ts';

/** A commit does not wait for the disk: a power loss may undo the last ones, but leaves the file whole. The cache is 256 KiB. */
const SETTINGS = `
  PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
  PRAGMA cache_size = -256; PRAGMA journal_size_limit = 4194304;
`;

export interface ExpendableDatabaseOpts {
  readonly path: string;
  /** Runs whenever the file is opened. */
  readonly schema: string;
  /** An existing file keeps its size of pages. */
  readonly pageBytes?: number;
}

/** A SQLite file that the daemon can do without. It is opened at the first use, and begins anew if it is damaged. */
export class ExpendableDatabase implements Disposable {
  readonly #path: string;
  readonly #schema: string;
  readonly #pageBytes: number;
  readonly #log: Log;
  readonly #statements = new Map<string, StatementSync>();
  #database: DatabaseSync | undefined;
  #isDisposed = false;

  constructor({ path, schema, pageBytes = 4_096 }: ExpendableDatabaseOpts, { log }: { log: Log }) {
    this.#path = path;
    this.#schema = schema;
    this.#pageBytes = pageBytes;
    this.#log = log;
  }

  /** Runs a statement and returns its rows, each as the list of its columns. */
  query<Row extends readonly unknown[]>(sql: string, ...values: readonly SQLInputValue[]): Row[] {
    try {
      return this.#prepared(sql).all(...values) as unknown as Row[];
    } catch (err) {
      if (!isDamageError(err)) throw err;
      const wasInTransaction = this.#database?.isTransaction;
      this.#log.warn('a database is damaged, beginning a new one', { path: this.#path, err });
      this.#close();
      for (const suffix of ['-wal', '']) rmSync(`${this.#path}${suffix}`, { force: true });
      if (wasInTransaction) throw err;
      return this.#prepared(sql).all(...values) as unknown as Row[];
    }
  }

  /** Applies all changes of `change`, or none. */
  transaction(change: () => void): void {
    this.query('BEGIN');
    try {
      change();
      this.query('COMMIT');
    } finally {
      if (this.#database?.isTransaction) this.query('ROLLBACK');
    }
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#close();
  }

  #close(): void {
    this.#statements.clear();
    this.#database?.close();
    this.#database = undefined;
  }

  #prepared(sql: string): StatementSync {
    this.#database ??= this.#open();
    const statement = this.#statements.get(sql) ?? this.#database.prepare(sql);
    statement.setReturnArrays(true);
    this.#statements.set(sql, statement);
    return statement;
  }

  #open(): DatabaseSync {
    if (this.#isDisposed) throw new Error(`${this.#path} is closed`);
    mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
    using stack = new DisposableStack();
    const database = stack.use(new DatabaseSync(this.#path));
    database.exec(`PRAGMA page_size = ${this.#pageBytes}; ${SETTINGS} BEGIN; ${this.#schema} COMMIT;`);
    stack.move();
    return database;
  }
}
