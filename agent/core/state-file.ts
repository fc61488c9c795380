import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { messageOf, refused, type ShoalError } from '#proto/base/errors.ts';
import { resultCode, SQLITE } from '#proto/base/sqlite/errors.ts';

/* Opens the engine's database and detects lost state, which matters because the engine deletes unknown containers. */

const DATABASE = 'engine.db';
const SERIAL = 'engine.serial';
/** An operator creates this file to start with what is left of a damaged database. */
export const ACCEPT_LOSS = 'accept-loss';

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS containers (id TEXT PRIMARY KEY, spec TEXT NOT NULL, run TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS networks (id TEXT PRIMARY KEY, json TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS volumes (id TEXT PRIMARY KEY, json TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS plugin_volumes (id TEXT PRIMARY KEY, json TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS tasks (id TEXT PRIMARY KEY, json TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS facts (id TEXT PRIMARY KEY, json TEXT NOT NULL) WITHOUT ROWID;
`;
const JSON_TABLES = ['networks', 'volumes', 'plugin_volumes', 'tasks', 'facts'];

export interface StateFileOpts {
  readonly folder: string;
  /** Folders whose entries each have a row in the database. If one is not empty, a missing database means data loss. */
  readonly describes?: readonly string[];
}

export function databasePath(folder: string): string {
  return join(folder, DATABASE);
}

/**
 * Opens or creates the database. Throws FAILED_PRECONDITION if it is damaged or has lost writes, unless the ACCEPT_LOSS
 * file exists.
 */
export function openDatabase(opts: StateFileOpts): DatabaseSync {
  const { folder } = opts;
  const isAccepted = existsSync(join(folder, ACCEPT_LOSS));
  const damage = damageOf(opts);
  if (damage !== undefined && !isAccepted) throw refusal(folder, damage.what);
  if (damage?.isUnreadable) setAside(folder);
  const database = new DatabaseSync(databasePath(folder));
  // NORMAL appends to the write-ahead log without a sync; `GroupCommit` syncs it.
  database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;');
  database.exec(SCHEMA);
  if (isAccepted) acceptAsItIs(database, folder);
  return database;
}

function acceptAsItIs(database: DatabaseSync, folder: string): void {
  database.exec(`INSERT OR IGNORE INTO facts VALUES ('serial', '1'); PRAGMA wal_checkpoint(FULL);`);
  for (const name of [SERIAL, ACCEPT_LOSS]) rmSync(join(folder, name), { recursive: true, force: true });
}

interface Damage {
  readonly what: string;
  readonly isUnreadable?: true;
}

function damageOf({ folder, describes = [] }: StateFileOpts): Damage | undefined {
  const path = databasePath(folder);
  const synced = syncedSerial(folder);
  const isNew =
    synced === 0 && !describes.some((other) => existsSync(other) && readdirSync(other).some(isOwn));
  // SQLite would treat a missing or empty file as a new database and delete the write-ahead log.
  if (!existsSync(path)) return isNew ? undefined : { what: 'is missing', isUnreadable: true };
  if (statSync(path).size === 0) return isNew ? undefined : { what: 'is empty', isUnreadable: true };
  try {
    const serial = checkedSerial(path);
    const isWhole = serial === undefined ? isNew : serial >= synced;
    return isWhole
      ? undefined
      : { what: `lacks writes: it or ${path}-wal was cut, deleted or replaced by an older copy` };
  } catch (error) {
    const isDamage = [SQLITE.error, SQLITE.corrupt, SQLITE.notADatabase, undefined].includes(
      resultCode(error),
    );
    if (isDamage) return { what: `is damaged (${messageOf(error)})`, isUnreadable: true };
    throw new Error(`${path} cannot be opened: ${messageOf(error)}`, { cause: error });
  }
}

/** Ignores `lost+found`, which exists if the folder is the root of a file system. */
function isOwn(name: string): boolean {
  return name !== 'lost+found';
}

/** Reads the whole database. Returns its serial number, or undefined if no engine has stored anything in it. */
function checkedSerial(path: string): number | undefined {
  using database = new DatabaseSync(path, { readOnly: true });
  const [verdict] = Object.values(database.prepare('PRAGMA quick_check(1)').get() ?? {});
  if (verdict !== 'ok') throw new Error(String(verdict).replaceAll('\n', ' '));
  if (database.prepare(`SELECT 1 FROM sqlite_schema WHERE name = 'facts'`).get() === undefined)
    return undefined;
  const invalid = database.prepare(invalidRowsQuery(database)).get();
  if (invalid !== undefined) throw new Error(`row ${String(invalid['id'])} is no JSON`);
  return database.prepare('SELECT 1 FROM facts').get() === undefined ? undefined : storedSerial(database);
}

function invalidRowsQuery(database: DatabaseSync): string {
  // Releases before 0.4.0 do not create the table of plugin volumes.
  const hasPlugins = database.prepare(`SELECT 1 FROM sqlite_schema WHERE name = 'plugin_volumes'`).get();
  const tables = JSON_TABLES.filter((name) => hasPlugins !== undefined || name !== 'plugin_volumes');
  return [
    'SELECT id FROM containers WHERE NOT json_valid(spec) OR NOT json_valid(run)',
    ...tables.map((name) => `SELECT id FROM ${name} WHERE NOT json_valid(json)`),
  ].join(' UNION ALL ');
}

function refusal(folder: string, what: string): ShoalError {
  return refused(
    `${databasePath(folder)} ${what}. It lists the containers, networks and volumes of this node, which were not changed. ` +
      `Restore ${folder} from a backup, or run "touch ${join(folder, ACCEPT_LOSS)}" and start the daemon again: containers that ` +
      'are not listed any more are then deleted, tasks start anew, and a volume has its data when it is created again',
  );
}

/** Keeps the files of the last damaged database, for `sqlite3 .recover`. */
function setAside(folder: string): void {
  const aside = join(folder, 'damaged');
  rmSync(aside, { recursive: true, force: true });
  mkdirSync(aside);
  for (const name of [`${DATABASE}-shm`, `${DATABASE}-wal`, DATABASE])
    if (existsSync(join(folder, name))) renameSync(join(folder, name), join(aside, name));
}

function storedSerial(database: DatabaseSync): number {
  return Number(database.prepare(`SELECT json FROM facts WHERE id = 'serial'`).get()?.['json'] ?? 0);
}

const SERIAL_DIGITS = 15;

/** Writes the number twice, so that a damaged file is ignored instead of being read as a wrong number. */
function serialText(serial: number): string {
  return `${String(serial).padStart(SERIAL_DIGITS, '0')}\n`.repeat(2);
}

function syncedSerial(folder: string): number {
  const text = existsSync(join(folder, SERIAL)) ? readFileSync(join(folder, SERIAL), 'latin1') : '';
  const serial = Number.parseInt(text, 10);
  return text.startsWith(serialText(serial)) ? serial : 0;
}

/**
 * Counts syncs, both in the database and in a separate file, to detect lost writes. SQLite silently accepts a truncated or
 * deleted write-ahead log as the result of a crash; the database then has a lower count than the file.
 */
export class SyncSerial implements Disposable {
  readonly #fd: number;
  readonly #store: (serial: number) => void;
  #serial: number;
  #noted = 0;

  constructor(database: DatabaseSync, folder: string) {
    const put = database.prepare(`INSERT OR REPLACE INTO facts VALUES ('serial', ?)`);
    this.#store = (serial) => put.run(String(serial));
    this.#serial = storedSerial(database);
    this.#fd = openSync(join(folder, SERIAL), constants.O_WRONLY | constants.O_CREAT, 0o600);
  }

  /** Call this before a sync, and the returned function after it. Write errors are ignored: they only weaken the check. */
  next(): () => void {
    try {
      this.#store(this.#serial + 1);
    } catch {
      return () => undefined;
    }
    const serial = ++this.#serial;
    return () => this.#note(serial);
  }

  #note(serial: number): void {
    if (serial <= this.#noted) return;
    this.#noted = serial;
    try {
      writeSync(this.#fd, serialText(serial), 0);
    } catch {
      // See `next`.
    }
  }

  [Symbol.dispose](): void {
    this.#noted = Number.POSITIVE_INFINITY;
    closeSync(this.#fd);
  }
}
