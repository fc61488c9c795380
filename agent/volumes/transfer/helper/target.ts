import {
  appendFileSync,
  closeSync,
  constants,
  lstatSync,
  openSync,
  readFileSync,
  rmdirSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { unlessMissing } from '../../../core/linux/files/handle.ts';
import { CHANNEL_FD } from '../../../core/linux/processes/confined/spec.ts';
import { ListWriter, readList } from './blocks.ts';
import type { PassPlan } from './protocol.ts';
import {
  COPIED_LISTING,
  type Entry,
  LISTINGS,
  NEXT_LISTING,
  OVERWRITTEN,
  type Room,
  type TargetInput,
} from './protocol.ts';
import { Cursor, entryOf, fileAt, walk } from './walk.ts';

const STDOUT = 1;
const MB = 1_000_000;

/**
 * Reads the source's listing, deletes what is obsolete in the staging folder, and asks for the entries that have changed.
 * Returns the arguments of rsync that depend on them. Paths from the source are only compared, never opened.
 */
export function prepareTarget({ room }: TargetInput): string[] {
  const comparison = clearFor(readList<Entry>(CHANNEL_FD), room);
  writeFileSync(STDOUT, `${JSON.stringify(comparison.plan())}\n`);
  const wanted = new ListWriter<number>(CHANNEL_FD);
  for (const position of comparison.changed) wanted.add(position);
  wanted.end();
  // Never both: before 3.3.0, rsync then keeps old data where a file now ends with zeros.
  return [comparison.keepsHoles ? '--sparse' : '--inplace'];
}

/** The staging folder, as far as it is compared with a listing. */
export interface Staged {
  walk(): ReturnType<typeof walk>;
  /** Returns the version of the last complete pass. Paths come in the order of `walk`. */
  copiedVersionOf(path: string): string | undefined;
}

function allStaged(): Staged {
  const copied = new Cursor(copiedEntries());
  return { walk, copiedVersionOf: (path) => copied.take(path)?.version };
}

/** Compares the staging folder with the source's listing, checks the room, and deletes what is obsolete. */
export function clearFor(listing: Iterable<Entry>, room: Room, folder = allStaged()): Comparison {
  const comparison = compareWith(listing, folder);
  checkRoom(comparison.need(), room);
  appendFileSync(
    `${LISTINGS}/${OVERWRITTEN}`,
    comparison.overwritten.map((path) => `\0${path}`).join(''),
    'latin1',
  );
  for (const { path, type } of comparison.obsolete.toReversed())
    (type === constants.S_IFDIR ? rmdirSync : unlinkSync)(fileAt(path));
  // The source may have split a hard link, and a write in place would change all its paths. The last path of an inode stays,
  // so that only the differences are written.
  for (const path of comparison.changedLinks) if (lstatSync(fileAt(path)).nlink > 1) unlinkSync(fileAt(path));
  return comparison;
}

function compareWith(listing: Iterable<Entry>, folder: Staged): Comparison {
  const comparison = new Comparison();
  const stagedEntries = folder.walk().map((found) => entryOf(found, ''));
  const staged = new Cursor(stagedEntries, (entry) => comparison.addRemoved(entry));
  const fd = openSync(`${LISTINGS}/${NEXT_LISTING}`, 'w');
  const next = new ListWriter<Entry>(fd);
  for (const entry of listing) {
    next.add(entry);
    comparison.add(entry, staged.take(entry.path), folder.copiedVersionOf(entry.path));
  }
  staged.skipRest();
  next.end();
  closeSync(fd);
  return comparison;
}

export function* copiedEntries(): Generator<Entry, void, undefined> {
  try {
    const paths = unlessMissing(() => readFileSync(`${LISTINGS}/${OVERWRITTEN}`, 'latin1'));
    const overwritten = new Set(paths?.split('\0'));
    yield* readList<Entry>(openSync(`${LISTINGS}/${COPIED_LISTING}`, 'r')).filter(
      ({ path }) => !overwritten.has(path),
    );
  } catch {
    // The listing is missing before the first pass, and may be cut off after a power loss. Its files count as changed.
  }
}

function checkRoom(need: Room, room: Room): void {
  const [bytes, inodes] = [Math.max(0, room.bytes), Math.max(0, room.inodes)];
  const lack = (needed: string, free: string): Error =>
    new Error(
      `not enough space: the copy needs ${needed}, and the disk has ${free} to spare: free some there, or choose another node`,
    );
  if (need.bytes > bytes) throw lack(`${Math.ceil(need.bytes / MB)} MB`, `${Math.floor(bytes / MB)} MB`);
  if (need.inodes > inodes) throw lack(`${need.inodes} inodes`, `${Math.floor(inodes)}`);
}

/** Small files may be stored in their inode, and then have no blocks. */
const HOLE_BYTES_MIN = 4096;
/** Keeping a byte of a hole is worth writing so many bytes again. */
const REWRITTEN_PER_HOLE_MAX = 16;

/** Collects the differences between the source's listing and the staging folder. */
class Comparison {
  /** The positions in the listing of the entries to send. */
  readonly changed: number[] = [];
  /** Staged entries that the source lacks, or has with another type; each folder before its contents. */
  readonly obsolete: Pick<Entry, 'path' | 'type'>[] = [];
  /** The paths of staged hard links that have changed on the source. */
  readonly changedLinks: string[] = [];
  /** The paths to send that have a version in the last complete pass. */
  readonly overwritten: string[] = [];
  #holeBytes = 0;
  #replacedBytes = 0;
  #position = 0;
  #totalBytes = 0;
  #changedBytes = 0;
  #growthBytes = 0;
  #growthInodes = 0;
  #replacedBytesMax = 0;

  /** Adds the next entry of the listing, with the entry of its path in the staging folder and its version in the last complete pass. */
  add(entry: Entry, staged: Entry | undefined, copied: string | undefined): void {
    this.#count(entry, 1);
    this.#totalBytes += entry.size / entry.links;
    if (!isUnchanged(entry, staged, copied)) {
      this.#addChanged(entry, staged);
      if (copied) this.overwritten.push(entry.path);
    }
    if (staged?.type === entry.type) this.#count(staged, -1);
    else if (staged) this.addRemoved(staged);
    this.#position += 1;
  }

  /** Adds a staged entry that the source does not have. */
  addRemoved(staged: Entry): void {
    this.#count(staged, -1);
    this.obsolete.push({ path: staged.path, type: staged.type });
  }

  /** rsync keeps holes only by writing all changed files anew. A few zeros in a log must not rewrite a whole database. */
  get keepsHoles(): boolean {
    return this.#holeBytes * REWRITTEN_PER_HOLE_MAX > this.#replacedBytes;
  }

  /** Returns the further space that the pass needs. To keep holes, rsync writes each new file beside the old one. */
  need(): Room {
    return {
      bytes: Math.round(this.#growthBytes + (this.keepsHoles ? this.#replacedBytesMax : this.#holeBytes)),
      inodes: Math.round(this.#growthInodes),
    };
  }

  plan(): PassPlan {
    return { totalBytes: Math.round(this.#totalBytes), changedBytes: Math.round(this.#changedBytes) };
  }

  #addChanged(entry: Entry, staged: Entry | undefined): void {
    this.changed.push(this.#position);
    this.#changedBytes += entry.size / entry.links;
    const holeBytes = entry.size - entry.allocatedBytes;
    if (holeBytes >= HOLE_BYTES_MIN) this.#holeBytes += holeBytes;
    if (staged?.type !== entry.type) return;
    this.#replacedBytes += staged.allocatedBytes;
    this.#replacedBytesMax = Math.max(this.#replacedBytesMax, staged.allocatedBytes);
    if (staged.links > 1) this.changedLinks.push(staged.path);
  }

  /** Each path of an inode counts with its share. */
  #count({ allocatedBytes, links }: Entry, sign: 1 | -1): void {
    this.#growthBytes += (sign * allocatedBytes) / links;
    this.#growthInodes += sign / links;
  }
}

/**
 * The staged entry is checked, too, because rsync skips a file that was away when it came to it. Times are compared in whole
 * seconds, which every file system stores.
 */
export function isUnchanged(entry: Entry, staged: Entry | undefined, copied: string | undefined): boolean {
  const isStaged =
    staged?.type === entry.type && staged.size === entry.size && staged.mtimeSeconds === entry.mtimeSeconds;
  return isStaged && entry.version !== '' && entry.version === copied;
}
