import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { BLOCK_BYTES } from './log-file.ts';
import type { FileKey } from './queue.ts';
import { spanBetween } from './spans.ts';
import { lastStampIn, type Span, type Stamp } from './stamps.ts';
import { type LoggedTask, shareOf, type TaskFilter } from './tasks.ts';

/**
 * `files` has the bytes of each file that were handled. It outlives their blocks, so that no file is stored twice. `spans` is a
 * table of its own, so that 0.6.0 can still add blocks. It has a row for every block up to some id.
 */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS tasks (id TEXT PRIMARY KEY, first TEXT NOT NULL, last TEXT NOT NULL, json TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS files (
    task TEXT, name TEXT, handled INTEGER NOT NULL, handled_at TEXT NOT NULL, PRIMARY KEY (task, name)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS blocks (
    id INTEGER PRIMARY KEY, task TEXT NOT NULL, file TEXT NOT NULL, start INTEGER NOT NULL, end INTEGER NOT NULL,
    share TEXT NOT NULL, last TEXT NOT NULL, bytes INTEGER NOT NULL, data BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS spans (block INTEGER PRIMARY KEY, earliest TEXT NOT NULL, latest TEXT NOT NULL);
  CREATE INDEX IF NOT EXISTS blocks_of_file ON blocks (task, file, start, end);
  CREATE INDEX IF NOT EXISTS blocks_of_share ON blocks (share, last, bytes);
  CREATE INDEX IF NOT EXISTS tasks_by_last ON tasks (last);
  CREATE INDEX IF NOT EXISTS files_by_age ON files (handled_at);
  CREATE TRIGGER IF NOT EXISTS last_block AFTER DELETE ON blocks
    WHEN NOT EXISTS (SELECT 1 FROM blocks WHERE task = old.task) BEGIN DELETE FROM tasks WHERE id = old.task; END;
  CREATE TRIGGER IF NOT EXISTS span_of_block AFTER DELETE ON blocks BEGIN DELETE FROM spans WHERE block = old.id; END;
`;
const WRITING = `
  PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 4194304;
`;
/** What the rows and indexes of a block, its file and its task take on disk, at most. */
const ROW_BYTES = 1024;
const ZSTD = { params: { [constants.ZSTD_c_compressionLevel]: 3, [constants.ZSTD_c_checksumFlag]: 1 } };
const BUSY_MS_MAX = 2_000;

/** A file, and the offset after its last byte. */
export interface FileRange {
  readonly name: Stamp;
  readonly end: number;
}

export interface StoredBlock {
  readonly start: number;
  readonly end: number;
  /** Undefined until the block is scanned. */
  readonly span: Span | undefined;
}

export interface StoredTask {
  readonly task: LoggedTask;
  /** No line of the task is older. */
  readonly first: Stamp;
}

export function databaseFiles(folder: string): [database: string, ...others: string[]] {
  const path = join(folder, 'blocks.db');
  return [path, `${path}-wal`, `${path}-shm`];
}

/** The compressed blocks of tasks' log files, in SQLite. One thread writes, and any may read. */
export class BlockStore implements Disposable {
  readonly #database: DatabaseSync;
  readonly #damaged = new Map<string, { readonly taskId: string; readonly bytes: number }>();
  readonly #statements = new Map<string, StatementSync>();

  private constructor(folder: string, setUp: (database: DatabaseSync) => void) {
    using stack = new DisposableStack();
    this.#database = stack.use(new DatabaseSync(databaseFiles(folder)[0], { timeout: BUSY_MS_MAX }));
    this.#database.exec('PRAGMA cache_size = -512');
    setUp(this.#database);
    stack.move();
  }

  /** Creates the database if it is missing. */
  static forWriting(folder: string): BlockStore {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    return new BlockStore(folder, (database) => database.exec(`${WRITING} BEGIN; ${SCHEMA} COMMIT;`));
  }

  /** Returns undefined if nothing was stored yet. */
  static forReading(folder: string): BlockStore | undefined {
    if (!existsSync(databaseFiles(folder)[0])) return undefined;
    using stack = new DisposableStack();
    const store = stack.use(new BlockStore(folder, (database) => database.exec('PRAGMA query_only = 1')));
    if (!store.#hasTable('blocks')) return undefined;
    stack.move();
    return store;
  }

  static remove(folder: string): void {
    for (const path of databaseFiles(folder).toReversed()) rmSync(path, { force: true });
  }

  /** Returns the tasks that have a line since a time and pass the filter, from the oldest to the newest. */
  tasksSince(since: Stamp, accepts: TaskFilter): StoredTask[] {
    const rows = this.#prepared('SELECT first, json FROM tasks WHERE last >= ? ORDER BY last').iterate(since);
    const found: StoredTask[] = [];
    for (const row of rows) {
      const stored = storedTask(row);
      if (accepts(stored.task, stored.first)) found.push(stored);
    }
    return found;
  }

  tasksWithId(id: string): StoredTask[] {
    return this.#prepared('SELECT first, json FROM tasks WHERE id = ?').all(id).map(storedTask);
  }

  /** Returns the files in the order in which they were stored. */
  filesOf(taskId: string): FileRange[] {
    return this.#all(
      'SELECT file AS name, max(end) AS end FROM blocks WHERE task = ? GROUP BY file ORDER BY min(id)',
      taskId,
    );
  }

  /** Returns the blocks of a file that end after `from`, and not after `to`. */
  blocksOf({ taskId, name }: FileKey, from: number, to: number): StoredBlock[] {
    const rows = this.#hasTable('spans')
      ? 'blocks LEFT JOIN spans ON block = id'
      : 'blocks, (SELECT NULL AS earliest, NULL AS latest)';
    return this.#all<{ start: number; end: number; earliest: Stamp | null; latest: Stamp }>(
      `SELECT start, end, earliest, latest FROM ${rows} WHERE task = ? AND file = ? AND end > ? AND end <= ? ORDER BY start`,
      ...[taskId, name, from, to],
    ).map(({ start, end, earliest, latest }) => ({
      start,
      end,
      span: earliest === null ? undefined : { earliest, latest },
    }));
  }

  /** Returns the bytes from an offset to the end of its block; undefined if that is not stored. */
  readFrom({ taskId, name }: FileKey, offset: number): Buffer | undefined {
    const [block] = this.#all<{ start: number; end: number; data: Uint8Array }>(
      'SELECT start, end, data FROM blocks WHERE task = ? AND file = ? AND start BETWEEN ? AND ? AND end > ?',
      ...[taskId, name, offset - BLOCK_BYTES, offset, offset],
    );
    if (block === undefined) return undefined;
    const { start, end } = block;
    const bytes = unpacked(block.data);
    if (bytes === undefined) this.#damaged.set(`${taskId} ${name} ${start}`, { taskId, bytes: end - start });
    // A damaged block reads as empty records. An error would end every search, and the export, for as long as the block is kept.
    return (bytes ?? Buffer.alloc(end - start, '\n')).subarray(offset - start);
  }

  /** Returns the size of the damaged blocks that were read since the last call, for each task. */
  takeDamaged(): { readonly taskId: string; readonly bytes: number }[] {
    const byTask = Map.groupBy(this.#damaged.values(), ({ taskId }) => taskId);
    this.#damaged.clear();
    return [...byTask].map(([taskId, blocks]) => ({
      taskId,
      bytes: blocks.reduce((sum, { bytes }) => sum + bytes, 0),
    }));
  }

  /** Applies all changes of `change`, or none. They are on disk when the call returns. */
  transaction<T>(change: () => T): T {
    this.#database.exec('BEGIN IMMEDIATE');
    try {
      const result = change();
      this.#database.exec('COMMIT');
      return result;
    } finally {
      if (this.#database.isTransaction) this.#database.exec('ROLLBACK');
    }
  }

  handledBytes({ taskId, name }: FileKey): number {
    const sql = 'SELECT handled FROM files WHERE task = ? AND name = ?';
    return this.#all<{ handled: number }>(sql, taskId, name)[0]?.handled ?? 0;
  }

  setHandled({ taskId, name }: FileKey, bytes: number, now: Stamp): void {
    this.#all('INSERT OR REPLACE INTO files VALUES (?, ?, ?, ?)', taskId, name, bytes, now);
  }

  forgetFilesHandledBefore(time: Stamp): void {
    this.#all('DELETE FROM files WHERE handled_at < ?', time);
  }

  add(task: LoggedTask, file: Stamp, start: number, bytes: Buffer): void {
    const data = zstdCompressSync(bytes, ZSTD);
    const [known] = this.#all<{ last: Stamp }>('SELECT last FROM tasks WHERE id = ?', task.id);
    // The last block of a file may be the end of one record.
    const last = lastStampIn(bytes) ?? known?.last ?? file;
    this.#all(
      `INSERT INTO tasks VALUES (?, ?, ?, ?)
       ON CONFLICT DO UPDATE SET first = min(first, excluded.first), last = max(last, excluded.last)`,
      ...[task.id, file, last, JSON.stringify(task)],
    );
    this.#all(
      'INSERT INTO blocks VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?)',
      ...[task.id, file, start, start + bytes.length, shareOf(task), last, data.length + ROW_BYTES, data],
    );
  }

  /** Notes the spans of the oldest blocks that have none, for about `bytesMax` of output. Returns true if more are left. */
  scanBlocks(bytesMax: number): boolean {
    for (let left = bytesMax; ;) {
      const [block] = this.#all<FileKey & { id: number; start: number; end: number }>(
        `SELECT id, task AS taskId, file AS name, start, end FROM blocks
         WHERE id > (SELECT coalesce(max(block), 0) FROM spans) ORDER BY id LIMIT 1`,
      );
      if (block === undefined || left <= 0) return block !== undefined;
      const { id, taskId, start, end } = block;
      const { earliest, latest } = spanBetween((offset) => this.readFrom(block, offset), start, end);
      this.#all('INSERT INTO spans VALUES (?, ?, ?)', id, earliest, latest);
      this.#all(
        'UPDATE tasks SET first = min(first, ?), last = max(last, ?) WHERE id = ?',
        earliest,
        latest,
        taskId,
      );
      left -= end - start + ROW_BYTES;
    }
  }

  /** Returns the bytes on disk and the time of the oldest block, for each key of `shareOf`. */
  shares(): { readonly share: string; readonly bytes: number; readonly oldest: Stamp }[] {
    return this.#all('SELECT share, sum(bytes) AS bytes, min(last) AS oldest FROM blocks GROUP BY share');
  }

  removeBefore(share: string, time: Stamp): void {
    this.#all('DELETE FROM blocks WHERE share = ? AND last < ?', share, time);
  }

  /** Removes the oldest blocks of a share until they add up to `bytes`. */
  removeOldest(share: string, bytes: number): void {
    const ids: number[] = [];
    let left = bytes;
    for (const row of this.#prepared(
      'SELECT id, bytes FROM blocks WHERE share = ? ORDER BY last, id',
    ).iterate(share)) {
      if (left <= 0) break;
      ids.push(row['id'] as number);
      left -= row['bytes'] as number;
    }
    for (const id of ids) this.#all('DELETE FROM blocks WHERE id = ?', id);
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }

  #hasTable(name: string): boolean {
    return this.#all('SELECT 1 FROM sqlite_schema WHERE name = ?', name).length > 0;
  }

  #all<Row>(sql: string, ...values: SQLInputValue[]): Row[] {
    return this.#prepared(sql).all(...values) as Row[];
  }

  #prepared(sql: string): StatementSync {
    return this.#statements.getOrInsertComputed(sql, () => this.#database.prepare(sql));
  }
}

/** Returns undefined for a damaged block. */
function unpacked(data: Uint8Array): Buffer | undefined {
  try {
    // With room for a whole block and its end, zlib fills one buffer instead of joining many.
    return zstdDecompressSync(data, { chunkSize: BLOCK_BYTES + 64 });
  } catch {
    return undefined;
  }
}

function storedTask({ first, json }: Record<string, unknown>): StoredTask {
  return { task: JSON.parse(json as string) as LoggedTask, first: first as Stamp };
}
