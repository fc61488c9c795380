import { closeSync, constants, lstatSync, openSync, rmdirSync, unlinkSync, writeFileSync } from 'node:fs';
import { CHANNEL_FD } from '../../../core/linux/processes/confined/spec.ts';
import { ListWriter, readList } from './blocks.ts';
import { Comparison } from './comparison.ts';
import {
  COPIED_LISTING,
  type Entry,
  LISTINGS,
  NEXT_LISTING,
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
  const comparison = compareWithSource();
  checkRoom(comparison.need(), room);
  for (const { path, type } of comparison.obsolete.toReversed())
    (type === constants.S_IFDIR ? rmdirSync : unlinkSync)(fileAt(path));
  // The source may have split a hard link, and a write in place would change all its paths. The last path of an inode stays,
  // so that rsync sends only the differences.
  for (const path of comparison.changedLinks) if (lstatSync(fileAt(path)).nlink > 1) unlinkSync(fileAt(path));
  writeFileSync(STDOUT, `${JSON.stringify(comparison.plan())}\n`);
  const wanted = new ListWriter<number>(CHANNEL_FD);
  for (const position of comparison.changed) wanted.add(position);
  wanted.end();
  // Never both: before 3.3.0, rsync then keeps old data where a file now ends with zeros.
  return [comparison.hasHoles ? '--sparse' : '--inplace'];
}

function compareWithSource(): Comparison {
  const comparison = new Comparison();
  const stagedEntries = walk().map((found) => entryOf(found, ''));
  const staged = new Cursor(stagedEntries, (entry) => comparison.addRemoved(entry));
  const copied = new Cursor(copiedEntries());
  const fd = openSync(`${LISTINGS}/${NEXT_LISTING}`, 'w');
  const next = new ListWriter<Entry>(fd);
  for (const entry of readList<Entry>(CHANNEL_FD)) {
    next.add(entry);
    comparison.add(entry, staged.take(entry.path), copied.take(entry.path));
  }
  staged.skipRest();
  next.end();
  closeSync(fd);
  return comparison;
}

function* copiedEntries(): Generator<Entry, void, undefined> {
  try {
    yield* readList<Entry>(openSync(`${LISTINGS}/${COPIED_LISTING}`, 'r'));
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
