import type { Entry, PassPlan, Room } from './protocol.ts';

/** Small files may be stored in their inode, and then have no blocks. */
const HOLE_BYTES_MIN = 4096;

/** Collects the differences between the source's listing and the staging folder. */
export class Comparison {
  /** The positions in the listing of the entries to send. */
  readonly changed: number[] = [];
  /** Staged entries that the source lacks, or has with another type; each folder before its contents. */
  readonly obsolete: Pick<Entry, 'path' | 'type'>[] = [];
  /** The paths of staged hard links that have changed on the source. */
  readonly changedLinks: string[] = [];
  /** Whether an entry to send has holes. */
  hasHoles = false;
  #position = 0;
  #totalBytes = 0;
  #changedBytes = 0;
  #growthBytes = 0;
  #growthInodes = 0;
  #replacedBytesMax = 0;

  /** Adds the next entry of the listing, with the entries of its path in the staging folder and in the last complete pass. */
  add(entry: Entry, staged: Entry | undefined, copied: Entry | undefined): void {
    this.#count(entry, 1);
    this.#totalBytes += entry.size / entry.links;
    if (!isUnchanged(entry, staged, copied)) this.#addChanged(entry, staged);
    if (staged?.type === entry.type) this.#count(staged, -1);
    else if (staged) this.addRemoved(staged);
    this.#position += 1;
  }

  /** Adds a staged entry that the source does not have. */
  addRemoved(staged: Entry): void {
    this.#count(staged, -1);
    this.obsolete.push({ path: staged.path, type: staged.type });
  }

  /** Returns the further space that the pass needs. To keep holes, rsync writes each new file beside the old one. */
  need(): Room {
    return {
      bytes: Math.round(this.#growthBytes + (this.hasHoles ? this.#replacedBytesMax : 0)),
      inodes: Math.round(this.#growthInodes),
    };
  }

  plan(): PassPlan {
    return { totalBytes: Math.round(this.#totalBytes), changedBytes: Math.round(this.#changedBytes) };
  }

  #addChanged(entry: Entry, staged: Entry | undefined): void {
    this.changed.push(this.#position);
    this.#changedBytes += entry.size / entry.links;
    this.hasHoles ||= entry.size - entry.allocatedBytes >= HOLE_BYTES_MIN;
    if (staged?.type !== entry.type) return;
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
function isUnchanged(entry: Entry, staged: Entry | undefined, copied: Entry | undefined): boolean {
  const isStaged =
    staged?.type === entry.type && staged.size === entry.size && staged.mtimeSeconds === entry.mtimeSeconds;
  return isStaged && entry.version !== '' && entry.version === copied?.version;
}
