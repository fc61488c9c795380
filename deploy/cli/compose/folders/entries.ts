import { createHash, type Hash } from 'node:crypto';
import {
  closeSync,
  lstatSync,
  openSync,
  readdirSync,
  readlinkSync,
  readSync,
  type Stats,
  statSync,
} from 'node:fs';
import { humanSize } from '#proto/base/bytes.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { isDesktopFile } from '#proto/types/volumes/folders.ts';

/* Lists the files of a folder that is sent to the cluster. The messages of errors continue a sentence that begins with the folder. */

export const FOLDER_BYTES_MAX = 20e9;
export const FOLDER_ENTRIES_MAX = 500_000;

/** A file, folder or link. Paths are in latin1 form, because names need not be UTF-8. */
export interface Entry {
  /** Empty for the top, else with a leading slash. */
  readonly name: string;
  readonly path: string;
  readonly stats: Stats;
  /** Only a place for another mount, or for a preview's data: its content is not sent. */
  readonly isHollow?: boolean;
}

export interface ListOpts {
  /** The names of what other volumes provide. */
  readonly hollow: ReadonlySet<string>;
  /** Whether an entry is data, which is not listed with the project's files. */
  readonly isData?: (entry: Entry, children: readonly string[] | undefined) => boolean;
  /** Lists `.DS_Store` and its kind, too. */
  readonly hasDesktopFiles?: boolean;
}

export interface Listing {
  /** Sorted, each folder before its content. */
  readonly entries: readonly Entry[];
  /** The entries that are data, without what is in them. */
  readonly data: readonly Entry[];
}

/** Returns undefined if nothing is at the path. A link at the top is followed, as by a bind. */
export function topOf(path: string): Entry | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats && { name: '', path: nameOf(path), stats };
}

/** Leaves out `.git`, which changes without a change of the project, and sockets, pipes and devices. */
export function list(tops: readonly Entry[], { hollow, isData, hasDesktopFiles }: ListOpts): Listing {
  const [entries, data, waiting] = [[] as Entry[], [] as Entry[], tops.toReversed()];
  let bytes = 0;
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const entry = hollow.has(next.name) ? { ...next, isHollow: true } : next;
    const children =
      entry.stats.isDirectory() && !entry.isHollow ? childrenOf(entry, isData !== undefined) : [];
    if (!entry.isHollow && isData?.(entry, children)) {
      data.push(entry);
      continue;
    }
    bytes += sizeOf(entry);
    checkLimits(entries.push(entry), bytes);
    for (const name of (children ?? []).toReversed())
      if (hasDesktopFiles || !isDesktopFile(name)) waiting.push(...childOf(entry, name));
  }
  return { entries, data };
}

/** Whether an entry belongs to a database. A folder that this user may not read is a container's. */
export function isOfDatabase({ stats, path }: Entry, children: readonly string[] | undefined): boolean {
  if (stats.isDirectory()) return children === undefined || isDatabaseFolder(children);
  return stats.isFile() && isDatabaseFile(pathOf(path));
}

export function childrenOf({ path }: Entry, mayBeClosed: boolean): string[] | undefined {
  try {
    return readdirSync(pathOf(path), 'latin1').sort();
  } catch (error) {
    if (mayBeClosed && (error as NodeJS.ErrnoException).code === 'EACCES') return undefined;
    throw error;
  }
}

function childOf(parent: Entry, base: string): Entry[] {
  const [name, path] = [`${parent.name}/${base}`, `${parent.path}/${base}`];
  if (base.startsWith('.wh.'))
    throw invalid(
      `has ${decodeFileName(name.slice(1))}, and an image takes such a name for a deletion: rename it`,
    );
  const stats = base === '.git' ? undefined : lstatSync(pathOf(path), { throwIfNoEntry: false });
  return stats && (stats.isFile() || stats.isDirectory() || stats.isSymbolicLink())
    ? [{ name, path, stats }]
    : [];
}

function checkLimits(entries: number, bytes: number): void {
  if (entries <= FOLDER_ENTRIES_MAX && bytes <= FOLDER_BYTES_MAX) return;
  const limit = entries > FOLDER_ENTRIES_MAX ? `${FOLDER_ENTRIES_MAX} entries` : humanSize(FOLDER_BYTES_MAX);
  throw new ShoalError(
    'RESOURCE_EXHAUSTED',
    `has more than ${limit}, which is the most that a deployment sends`,
  );
}

export function sizeOf({ stats, isHollow }: Entry): number {
  return stats.isFile() && !isHollow ? stats.size : 0;
}

export function totalSizeOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
}

export function fileCountOf(entries: readonly Entry[]): number {
  return entries.filter(({ stats, isHollow }) => !stats.isDirectory() && !isHollow).length;
}

export function linkOf({ stats, path }: Entry): string {
  return stats.isSymbolicLink() ? readlinkSync(pathOf(path), 'latin1') : '';
}

const FINGERPRINT_CHARS = 20;
const READ_BYTES = 1024 * 1024;

/**
 * Returns a hash that is the same for all checkouts of the same files. So it leaves out owners, times, the write permission
 * of others, and folders that have no files, which Git does not keep.
 */
export function fingerprintOf(entries: readonly Entry[]): string {
  const [hash, buffer] = [createHash('sha256'), Buffer.allocUnsafe(READ_BYTES)];
  for (const entry of entries.filter(({ stats, isHollow }) => !stats.isDirectory() && !isHollow)) {
    hash.update(`${entry.name}\0${entry.stats.mode & 0o755} ${sizeOf(entry)} ${linkOf(entry)}\0`, 'latin1');
    if (entry.stats.isFile()) hashFile(hash, entry.path, buffer);
  }
  return hash.digest('hex').slice(0, FINGERPRINT_CHARS);
}

function hashFile(hash: Hash, path: string, buffer: Buffer): void {
  const fd = openSync(pathOf(path), 'r');
  try {
    for (let length = readSync(fd, buffer); length > 0; length = readSync(fd, buffer))
      hash.update(buffer.subarray(0, length));
  } finally {
    closeSync(fd);
  }
}

/* Recognises the files of databases. They are consistent only together, so they must not be updated one by one. */

/** A folder that has one of these belongs to a database as a whole. */
const MARKERS = new Set([
  ...['PG_VERSION', 'ibdata1', 'mysql.ibd', 'aria_log_control', 'master.mdf', 'WiredTiger'],
  // Elasticsearch, MinIO, Prometheus, InfluxDB, Kafka, RabbitMQ, Redis, RocksDB
  ...['node.lock', '.minio.sys', 'chunks_head', 'influxd.bolt', 'replication-offset-checkpoint', 'mnesia'],
  ...['appendonly.aof.manifest', 'IDENTITY'],
]);
const ALWAYS = /(\.rdb|\.aof|\.bolt|\.duckdb|\.mv\.db|\.(db|sqlite3?)-(wal|shm|journal)|\.sqlite3?)$/;
const SQLITE_HEADER = 'SQLite format 3\0';

function isDatabaseFolder(names: readonly string[]): boolean {
  return names.some((name) => MARKERS.has(name));
}

/** `.db` is also the ending of text files, such as those of DNS zones. */
function isDatabaseFile(path: Buffer): boolean {
  const name = path.toString('latin1');
  if (!name.endsWith('.db') || ALWAYS.test(name)) return ALWAYS.test(name);
  const [fd, header] = [openSync(path, 'r'), Buffer.alloc(SQLITE_HEADER.length)];
  try {
    return readSync(fd, header) === 0 || header.toString('latin1') === SQLITE_HEADER;
  } finally {
    closeSync(fd);
  }
}
