import { constants, lstatSync, readdirSync, type Stats } from 'node:fs';
import { unlessMissing } from '../../../core/linux/files/handle.ts';
import { BASE, type Entry, TOP } from './protocol.ts';

interface Found {
  /** See Entry. */
  readonly path: string;
  readonly stats: Stats;
}

const STAT_BLOCK_BYTES = 512;

/** Returns the names in a folder that a walk visits. */
export type NamesIn = (folder: Found, base: string) => readonly string[];

export const namesIn: NamesIn = ({ path }, base) =>
  unlessMissing(() => readdirSync(fileAt(path, base), 'latin1')) ?? [];

/** Yields the volume's files: each folder before its contents, and names sorted. Skips files that vanish meanwhile. */
export function* walk(base = BASE, list = namesIn): Generator<Found, void, undefined> {
  const pending = [TOP];
  for (let path = pending.pop(); path !== undefined; path = pending.pop()) {
    const file = fileAt(path, base);
    const stats = unlessMissing(() => lstatSync(file));
    if (stats === undefined) continue;
    const names = stats.isDirectory() ? list({ path, stats }, base) : [];
    for (const name of names.toSorted().reverse()) pending.push(`${path}/${name}`);
    yield { path, stats };
  }
}

/** Returns the absolute path of an entry, for system calls. */
export function fileAt(path: string, base = BASE): Buffer {
  return Buffer.from(`${base}/${path}`, 'latin1');
}

export function entryOf({ path, stats }: Found, version: string): Entry {
  return {
    path,
    type: stats.mode & constants.S_IFMT,
    version,
    size: stats.isFile() ? stats.size : 0,
    mtimeSeconds: Math.floor(stats.mtimeMs / 1000),
    allocatedBytes: stats.blocks * STAT_BLOCK_BYTES,
    // A file that is being deleted may have no link.
    links: stats.isDirectory() ? 1 : Math.max(1, stats.nlink),
  };
}

/** Steps through a list in the order of `walk`, to find the paths of another such list in it. */
export class Cursor<Item extends { readonly path: string }> {
  readonly #items: Iterator<Item, void>;
  readonly #onSkipped: (item: Item) => void;
  #next: IteratorResult<Item, void>;

  constructor(items: Iterator<Item, void>, onSkipped: (item: Item) => void = () => undefined) {
    this.#items = items;
    this.#onSkipped = onSkipped;
    this.#next = items.next();
  }

  /** Skips the items before `path`, and returns the one with that path. */
  take(path: string): Item | undefined {
    while (!this.#next.done && isBefore(this.#next.value.path, path)) this.#onSkipped(this.#shift());
    return !this.#next.done && this.#next.value.path === path ? this.#shift() : undefined;
  }

  skipRest(): void {
    while (!this.#next.done) this.#onSkipped(this.#shift());
  }

  #shift(): Item {
    const item = this.#next.value as Item;
    this.#next = this.#items.next();
    return item;
  }
}

/** The separator sorts first: `a/b` precedes `a.txt`. */
function isBefore(a: string, b: string): boolean {
  return a !== b && a.replaceAll('/', '\0') < b.replaceAll('/', '\0');
}
