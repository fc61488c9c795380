import { appendFileSync, type Stats, statfsSync, writeFileSync } from 'node:fs';
import { syncFileSystemNow } from '../../../core/linux/sys.ts';
import { ListWriter, readList } from './blocks.ts';
import { BASE, type Entry, FILES_FROM, type SourceInput, TOP } from './protocol.ts';
import { entryOf, type NamesIn, walk } from './walk.ts';

const [STDIN, STDOUT] = [0, 1];
const PATHS_PER_WRITE = 10_000;

/**
 * The file systems, by their numbers in statfs(2), that set a file's ctime at the first write through mmap(2) after a sync:
 * ext4, xfs, btrfs and f2fs. tmpfs does not.
 */
const TRACK_MAPPED_WRITES: readonly number[] = [0xef53, 0x58465342, 0x9123683e, 0xf2f52010];

/** What the source remembers of an entry until the target has answered. */
export interface Listed extends Pick<Entry, 'path' | 'version'> {
  /** Only of a file with several hard links. */
  readonly inode: number | undefined;
}

/** Sends the listing, and writes the paths that the target asks for to FILES_FROM. */
export function prepareSource(input: SourceInput): void {
  const listed: Listed[] = [];
  const listing = new ListWriter<Entry>(STDOUT);
  for (const entry of listSource(BASE, input, listed)) listing.add(entry);
  listing.end();
  settle(BASE, input);
  writePaths(chooseFiles(listed, readList<number>(STDIN)));
}

/** Yields the source's entries, and adds each to `listed`. */
export function* listSource(
  base: string,
  { isLast, settleMs }: Omit<SourceInput, 'side'>,
  listed: Listed[],
  list?: NamesIn,
): Generator<Entry, void, undefined> {
  const comparesAllFiles = isLast && !tracksMappedWrites(base);
  for (const found of walk(base, list)) {
    const { path, stats } = found;
    const entry = entryOf(found, comparesAllFiles && stats.isFile() ? '' : versionOf(stats, settleMs));
    listed.push({ path, version: entry.version, inode: entry.links > 1 ? stats.ino : undefined });
    yield entry;
  }
}

export function tracksMappedWrites(base: string): boolean {
  return TRACK_MAPPED_WRITES.includes(statfsSync(`${base}/${TOP}`).type);
}

/**
 * Call it between listing and reading. A write to a mapped page that is dirty already changes no time. After the sync all pages
 * are clean, so the pass sees each earlier write, and each later one gives its file a new version.
 */
export function settle(base: string, { isLast }: Pick<SourceInput, 'isLast'>): void {
  if (!isLast) syncFileSystemNow(`${base}/${TOP}`);
}

/** Returns the entries to send for these positions of the listing. */
export function chooseFiles(listed: readonly Listed[], positions: Iterable<number>): Listed[] {
  const isWanted = new Uint8Array(listed.length);
  for (const position of positions) isWanted[position] = 1;
  return withAllLinks(listed, isWanted);
}

/** See Entry. Empty unless the next change of the file will give it another ctime. After a step of the clock, a ctime may be in the future. */
export function versionOf({ ino, ctimeMs }: Pick<Stats, 'ino' | 'ctimeMs'>, settleMs: number): string {
  return Math.abs(Date.now() - ctimeMs) >= settleMs ? `${ino} ${ctimeMs}` : '';
}

/** Returns the wanted entries, and all other paths of their inodes: rsync links only the paths that it sends together. */
function withAllLinks(listed: readonly Listed[], isWanted: Uint8Array): Listed[] {
  const inodes = new Set(listed.filter((_, position) => isWanted[position]).map(({ inode }) => inode));
  inodes.delete(undefined);
  return listed.filter(({ inode }, position) => isWanted[position] === 1 || inodes.has(inode));
}

export function writePaths(entries: readonly Listed[]): void {
  writeFileSync(FILES_FROM, '');
  for (let at = 0; at < entries.length; at += PATHS_PER_WRITE) {
    const paths = entries.slice(at, at + PATHS_PER_WRITE).map(({ path }) => `${path}\0`);
    appendFileSync(FILES_FROM, paths.join(''), 'latin1');
  }
}
