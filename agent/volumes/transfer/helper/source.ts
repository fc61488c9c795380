import { openSync, type Stats, statfsSync, writeFileSync } from 'node:fs';
import { syncFileSystemNow } from '../../../core/linux/sys.ts';
import { ListWriter, readList } from './blocks.ts';
import { BASE, type Entry, FILES_FROM, type SourceInput, TOP } from './protocol.ts';
import { entryOf, walk } from './walk.ts';

const [STDIN, STDOUT] = [0, 1];
const VOLUME = `${BASE}/${TOP}`;
const LISTING = '/tmp/listing';
const FLUSH_CHARS = 65_536;

/**
 * The file systems, by their numbers in statfs(2), that set a file's ctime at the first write through mmap(2) after a sync:
 * ext4, xfs, btrfs and f2fs. tmpfs does not.
 */
const TRACK_MAPPED_WRITES: readonly number[] = [0xef53, 0x58465342, 0x9123683e, 0xf2f52010];

/** Sends the listing, and writes the paths that the target asks for to FILES_FROM. */
export function prepareSource(input: SourceInput): void {
  const count = sendListing(input);
  // A write to a mapped page that is dirty already changes no time. After the sync all pages are clean, so rsync sees each
  // earlier write, and each later one gives its file a new version.
  if (!input.isLast) syncFileSystemNow(VOLUME);
  const isWanted = new Uint8Array(count);
  for (const position of readList<number>(STDIN)) isWanted[position] = 1;
  writePaths(isWanted);
}

/** Returns the number of entries. */
function sendListing({ isLast, settleMs }: SourceInput): number {
  const comparesAllFiles = isLast && !TRACK_MAPPED_WRITES.includes(statfsSync(VOLUME).type);
  const listing = new ListWriter<Entry>(STDOUT, openSync(LISTING, 'w'));
  let count = 0;
  for (const found of walk()) {
    const hasVersion = !(comparesAllFiles && found.stats.isFile()) && isSettled(found.stats, settleMs);
    listing.add(entryOf(found, hasVersion ? `${found.stats.ino} ${found.stats.ctimeMs}` : ''));
    count += 1;
  }
  listing.end();
  return count;
}

/** Whether the next change of the file will give it another ctime. After a step of the clock, a ctime may be in the future. */
function isSettled({ ctimeMs }: Stats, settleMs: number): boolean {
  return Math.abs(Date.now() - ctimeMs) >= settleMs;
}

/** rsync links only the paths that it sends together, so one wanted path of an inode brings all the others. */
function writePaths(isWanted: Uint8Array): void {
  const listed = (): Generator<Entry> => readList<Entry>(openSync(LISTING, 'r'));
  const wantedLinks = listed().filter(({ links }, position) => links > 1 && isWanted[position] === 1);
  const inodes = new Set(wantedLinks.map(({ inode }) => inode));
  const fd = openSync(FILES_FROM, 'w');
  let text = '';
  for (const { path } of listed().filter(({ inode }, position) => isWanted[position] || inodes.has(inode))) {
    text += `${path}\0`;
    if (text.length < FLUSH_CHARS) continue;
    writeFileSync(fd, text, 'latin1');
    text = '';
  }
  writeFileSync(fd, text, 'latin1');
}
