import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { mayBeDiskFullError } from '#proto/base/sqlite/errors.ts';
import type { ContainerRun, ContainerSpec } from './containers/record.ts';
import { GroupCommit } from './group-commit.ts';
import { tryLockFile } from './linux/files/lock.ts';
import { databasePath, openDatabase, type StateFileOpts, SyncSerial } from './state-file.ts';

/** JSON rows by id. Each write is on disk when its call returns; that of a task only after `committed`. */
export interface JsonTable<T> {
  put(id: string, value: T): void;
  get(id: string): T | undefined;
  all(): T[];
  delete(id: string): void;
}

export interface EngineStateModules {
  /** Frees some disk space, if it can, before a failed write is repeated. */
  readonly freeDiskSpace?: (() => void) | undefined;
}

/**
 * The engine's persistent state in one SQLite file, with small synchronous calls. A write about a container or task
 * survives a crash of the daemon as soon as its call returns, and a crash of the machine once `committed` has
 * resolved. Containers that start at the same moment share one disk sync.
 */
export class EngineState implements Disposable {
  readonly networks: JsonTable<unknown>;
  readonly volumes: JsonTable<unknown>;
  readonly pluginVolumes: JsonTable<unknown>;
  /** Tasks that managers have assigned to the worker. */
  readonly tasks: JsonTable<unknown>;
  /** Single values, such as the engine's id. */
  readonly facts: JsonTable<unknown>;
  readonly #database: DatabaseSync;
  readonly #file: string;
  readonly #modules: EngineStateModules;
  readonly #opened: DisposableStack;
  readonly #commits: GroupCommit;
  readonly #putContainer: StatementSync;
  readonly #putRun: StatementSync;
  readonly #deleteContainer: StatementSync;

  /** Opens the state in this folder and creates it if necessary. Throws UNAVAILABLE if another engine uses it, FAILED_PRECONDITION if it is damaged. */
  constructor(opts: StateFileOpts, modules: EngineStateModules = {}) {
    using stack = new DisposableStack();
    mkdirSync(opts.folder, { recursive: true, mode: 0o700 });
    stack.use(tryLockFile(join(opts.folder, 'lock')));
    this.#file = databasePath(opts.folder);
    this.#modules = modules;
    this.#database = stack.use(openDatabase(opts));
    const serial = stack.use(new SyncSerial(this.#database, opts.folder));
    this.#commits = stack.use(new GroupCommit({ file: `${this.#file}-wal`, onSync: () => serial.next() }));
    this.networks = this.#table('networks');
    this.volumes = this.#table('volumes');
    this.pluginVolumes = this.#table('plugin_volumes');
    this.tasks = this.#table('tasks', () => this.#commits.markWritten());
    this.facts = this.#table('facts');
    this.#putContainer = this.#database.prepare('INSERT OR REPLACE INTO containers VALUES (?, ?, ?)');
    this.#putRun = this.#database.prepare('UPDATE containers SET run = ? WHERE id = ?');
    this.#deleteContainer = this.#database.prepare('DELETE FROM containers WHERE id = ?');
    this.#opened = stack.move();
  }

  putContainer(spec: ContainerSpec, run: ContainerRun): void {
    this.#write(this.#putContainer, spec.id, JSON.stringify(spec), JSON.stringify(run));
    this.#commits.markWritten();
  }

  putRun(id: string, run: ContainerRun): void {
    this.#write(this.#putRun, JSON.stringify(run), id);
    this.#commits.markWritten();
  }

  deleteContainer(id: string): void {
    this.#write(this.#deleteContainer, id);
    this.#commits.markWritten();
  }

  /** Resolves when all earlier writes are on disk. */
  committed(): Promise<void> {
    return this.#commits.committed();
  }

  /** Syncs all earlier writes to disk before it returns. */
  commitSync(): void {
    this.#commits.commitSync();
  }

  containers(): { spec: ContainerSpec; run: ContainerRun }[] {
    return this.#database
      .prepare('SELECT spec, run FROM containers')
      .all()
      .map((row) => ({ spec: parsed<ContainerSpec>(row['spec']), run: parsed<ContainerRun>(row['run']) }));
  }

  [Symbol.dispose](): void {
    this.#opened.dispose();
  }

  /** Throws RESOURCE_EXHAUSTED, naming the file, if the disk refuses the write twice. */
  #write(statement: StatementSync, ...values: readonly string[]): void {
    for (const isLast of [false, true])
      try {
        return void statement.run(...values);
      } catch (cause) {
        if (!mayBeDiskFullError(cause)) throw cause;
        const message = `cannot write ${this.#file}: ${messageOf(cause)}. "docker info" on this node shows the condition of its disk`;
        if (isLast) throw new ShoalError('RESOURCE_EXHAUSTED', message, { cause });
        this.#modules.freeDiskSpace?.();
      }
  }

  #table(
    name: 'networks' | 'volumes' | 'plugin_volumes' | 'tasks' | 'facts',
    afterWrite = (): void => this.#commits.commitSync(),
  ): JsonTable<unknown> {
    const put = this.#database.prepare(`INSERT OR REPLACE INTO ${name} VALUES (?, ?)`);
    const get = this.#database.prepare(`SELECT json FROM ${name} WHERE id = ?`);
    const all = this.#database.prepare(`SELECT json FROM ${name}`);
    const remove = this.#database.prepare(`DELETE FROM ${name} WHERE id = ?`);
    return {
      put: (id, value) => {
        this.#write(put, id, JSON.stringify(value));
        afterWrite();
      },
      get: (id) => parsedRow(get.get(id)),
      all: () => all.all().map(parsedRow),
      delete: (id) => {
        this.#write(remove, id);
        afterWrite();
      },
    };
  }
}

function parsedRow(row: Record<string, unknown> | undefined): unknown {
  return row === undefined ? undefined : parsed(row['json']);
}

function parsed<T>(text: unknown): T {
  return JSON.parse(String(text)) as T;
}
