import { createHash } from 'node:crypto';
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
import { basename } from 'node:path';
import { humanSize } from '#proto/base/bytes.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { isDesktopFile } from '#proto/types/volumes/folders.ts';
import { type Checkout, type Form, formOnDisk } from '../checkout/checkout.ts';
import { piecesOf } from '../checkout/content.ts';

/* Lists the files of a folder that is sent to the cluster. The messages of errors continue a sentence that begins with the folder. */

export const FOLDER_BYTES_MAX = 20e9;
export const FOLDER_ENTRIES_MAX = 500_000;

/** A file, folder or link. Paths are in latin1 form, because names need not be UTF-8. */
export interface Entry {
  /** Empty for the top, else with a leading slash. */
  readonly name: string;
  readonly path: string;
  readonly stats: Stats;
  readonly form: Form;
  /** Absent if it is that of `stats`. */
  readonly owner?: { readonly uid: number; readonly gid: number };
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
  /** Without it, files are listed as they are on the disk. */
  readonly checkout?: Checkout | undefined;
}

export interface Listing {
  /** Sorted, each folder before its content. */
  readonly entries: readonly Entry[];
  /** The entries that are data or that the checkout leaves out, without what is in them. */
  readonly data: readonly Entry[];
}

/** Returns undefined if nothing is at the path. A link at the top is followed, as by a bind. */
export function topOf(path: string): Entry | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats && { name: '', path: nameOf(path), stats, form: formOnDisk(stats) };
}

/** Leaves out `.git`, which changes without a change of the project, and sockets, pipes and devices. */
export function list(
  tops: readonly Entry[],
  { hollow, isData, hasDesktopFiles, checkout }: ListOpts,
): Listing {
  const [entries, data, waiting] = [[] as Entry[], [] as Entry[], tops.toReversed()];
  let bytes = 0;
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const entry = hollow.has(next.name) ? { ...next, isHollow: true } : next;
    const isLeftOut = !entry.isHollow && checkout?.includes(entry.path, entry.stats) === false;
    const isRead = entry.stats.isDirectory() && !entry.isHollow && !isLeftOut;
    const children = isRead ? childrenOf(entry, isData !== undefined) : [];
    if (isLeftOut || (!entry.isHollow && isData?.(entry, children))) {
      data.push(entry.stats.isDirectory() ? entry : withNameOnDisk(entry));
      continue;
    }
    bytes += sizeOf(entry);
    const form = (!entry.isHollow && checkout?.formOf(entry.path, entry.stats)) || entry.form;
    checkLimits(entries.push({ ...entry, form }), bytes);
    const names = (children ?? []).filter((name) => hasDesktopFiles || !isDesktopFile(name));
    const spelled = checkout?.spell(entry.path, names) ?? names.map((name) => [name, name] as const);
    for (const pair of spelled.toReversed()) waiting.push(...childOf(entry, pair));
  }
  return { entries, data };
}

/** A database may name an upload by its bytes. */
function withNameOnDisk(entry: Entry): Entry {
  return { ...entry, name: entry.name.replace(/[^/]+$/, () => basename(entry.path)) };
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

function childOf(parent: Entry, [spelled, base]: readonly [string, string]): Entry[] {
  const [name, path] = [`${parent.name}/${spelled}`, `${parent.path}/${base}`];
  if (base.startsWith('.wh.'))
    throw invalid(
      `has ${decodeFileName(name.slice(1))}, and an image takes such a name for a deletion: rename it`,
    );
  const stats = base === '.git' ? undefined : lstatSync(pathOf(path), { throwIfNoEntry: false });
  return stats && (stats.isFile() || stats.isDirectory() || stats.isSymbolicLink())
    ? [{ name, path, stats, form: formOnDisk(stats) }]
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

export function sizeOf({ stats, form, isHollow }: Entry): number {
  return stats.isFile() && !isHollow ? form.size : 0;
}

export function totalSizeOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
}

export function fileCountOf(entries: readonly Entry[]): number {
  return filesIn(entries).length;
}

export function linkOf({ stats, path }: Entry): string {
  return stats.isSymbolicLink() ? readlinkSync(pathOf(path), 'latin1') : '';
}

const FINGERPRINT_CHARS = 20;

/**
 * Returns a hash that is the same for all checkouts of the same files. So it leaves out owners, times, the write permission
 * of others, and folders that have no files, which Git does not keep.
 */
export function fingerprintOf(entries: readonly Entry[]): string {
  const hash = createHash('sha256');
  for (const entry of filesIn(entries)) {
    hash.update(headingOf(entry), 'latin1');
    if (entry.stats.isFile())
      for (const piece of piecesOf(entry.path, entry.form.dropsCr)) hash.update(piece);
  }
  return hash.digest('hex').slice(0, FINGERPRINT_CHARS);
}

/** Two listings of one folder with the same outline have the same fingerprint. */
export function outlineOf(entries: readonly Entry[]): string {
  return filesIn(entries).map(headingOf).join('');
}

function headingOf(entry: Entry): string {
  return `${entry.name}\0${entry.form.mode & 0o755} ${sizeOf(entry)} ${linkOf(entry)}\0`;
}

function filesIn(entries: readonly Entry[]): Entry[] {
  return entries.filter(({ stats, isHollow }) => !stats.isDirectory() && !isHollow);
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
