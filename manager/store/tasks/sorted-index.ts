import { assert } from '#proto/base/assert.ts';

/** The order of an index: by key, then by `compare`. */
export interface RowOrder {
  /** Returns a whole number below 2^26. */
  key(row: number): number;
  /** Compares two rows with the same key: negative, 0 or positive. */
  compare(a: number, b: number): number;
}

/** All row numbers are below this, so that a key and a row fit into one double. */
const ROWS = 2 ** 27;
const LEAF_ROWS = 256;

interface Leaf {
  /** `key * ROWS + row` for each row. */
  readonly entries: Float64Array;
  count: number;
}

/**
 * A sorted index of row numbers. It stores the key of each row, because reading keys from the rows would cause a cache miss
 * at every step of a search. To search, write the values into a scratch row and pass that row as the probe. Remove a row
 * from the index before changing a column that determines its position.
 */
export class SortedIndex {
  readonly #order: RowOrder;
  /** Leaves are never empty, except a single one in an empty index. */
  #leaves: Leaf[] = [newLeaf()];
  /** The first entry of each leaf; not read for the first leaf. */
  #firsts: number[] = [0];

  constructor(order: RowOrder) {
    this.#order = order;
  }

  add(row: number): void {
    const base = this.#baseOf(row);
    const at = this.#leafFor(base, row);
    const leaf = this.#leaves[at] as Leaf;
    const place = this.#placeIn(leaf, base, row);
    if (leaf.count < LEAF_ROWS) return insert(leaf, place, base + row);
    // Rows added in ascending order fill their leaves completely instead of leaving them half empty.
    const kept = place === LEAF_ROWS && at === this.#leaves.length - 1 ? LEAF_ROWS : LEAF_ROWS / 2;
    const next = newLeaf(leaf.entries.subarray(kept));
    leaf.count = kept;
    if (place < kept) insert(leaf, place, base + row);
    else insert(next, place - kept, base + row);
    this.#leaves.splice(at + 1, 0, next);
    this.#firsts.splice(at + 1, 0, next.entries[0] as number);
  }

  remove(row: number): void {
    const base = this.#baseOf(row);
    const at = this.#leafFor(base, row);
    const leaf = this.#leaves[at] as Leaf;
    const place = this.#placeIn(leaf, base, row);
    assert(leaf.entries[place] === base + row, 'a row leaves an index before its sort key changes');
    leaf.entries.copyWithin(place, place + 1, leaf.count);
    leaf.count -= 1;
    this.#firsts[at] = leaf.entries[0] as number;
    if (leaf.count > 0 || this.#leaves.length === 1) return;
    this.#leaves.splice(at, 1);
    this.#firsts.splice(at, 1);
  }

  /** Returns the row that equals the probe, or 0. */
  find(probe: number): number {
    const base = this.#baseOf(probe);
    const leaf = this.#leaves[this.#leafFor(base, probe)] as Leaf;
    const place = this.#placeIn(leaf, base, probe);
    const entry = leaf.entries[place] as number;
    return place < leaf.count && this.#compare(entry, base, probe) === 0 ? (entry - base) | 0 : 0;
  }

  /** Returns up to `max` rows, starting with the first one not before the probe, until `fits` returns false. */
  from(probe: number, fits: (row: number) => boolean, max = Number.POSITIVE_INFINITY): number[] {
    const found: number[] = [];
    const base = this.#baseOf(probe);
    let at = this.#leafFor(base, probe);
    let place = this.#placeIn(this.#leaves[at] as Leaf, base, probe);
    for (; at < this.#leaves.length; at++, place = 0) {
      const { entries, count } = this.#leaves[at] as Leaf;
      for (; place < count; place++) {
        const row = (entries[place] as number) & (ROWS - 1);
        if (found.length >= max || !fits(row)) return found;
        found.push(row);
      }
    }
    return found;
  }

  /** Replaces the content with rows that are sorted already, yielding after some milliseconds of work. */
  *load(sorted: Uint32Array): Generator<void> {
    const leaves: Leaf[] = [];
    do {
      const leaf = newLeaf();
      const from = leaves.length * LEAF_ROWS;
      for (const row of sorted.subarray(from, from + LEAF_ROWS))
        leaf.entries[leaf.count++] = this.#baseOf(row) + row;
      if (leaves.push(leaf) % LEAF_ROWS === 0) yield;
    } while (leaves.length * LEAF_ROWS < sorted.length);
    this.#leaves = leaves;
    this.#firsts = leaves.map(({ entries }) => entries[0] as number);
  }

  /** Returns the smallest entry value that the row's key can have: `key * ROWS`. */
  #baseOf(row: number): number {
    return this.#order.key(row) * ROWS;
  }

  #compare(entry: number, base: number, row: number): number {
    const other = entry - base;
    return other < 0 ? -1 : other >= ROWS ? 1 : this.#order.compare(other | 0, row);
  }

  /** Returns the last leaf whose first row is not after the given row. */
  #leafFor(base: number, row: number): number {
    let low = 0;
    let high = this.#firsts.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#compare(this.#firsts[middle] as number, base, row) <= 0) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Returns the first position in a leaf whose row is not before the given row. */
  #placeIn({ entries, count }: Leaf, base: number, row: number): number {
    let low = 0;
    let high = count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(entries[middle] as number, base, row) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function newLeaf(content: ArrayLike<number> = []): Leaf {
  const entries = new Float64Array(LEAF_ROWS);
  entries.set(content);
  return { entries, count: content.length };
}

function insert(leaf: Leaf, place: number, entry: number): void {
  if (place < leaf.count) leaf.entries.copyWithin(place + 1, place, leaf.count);
  leaf.entries[place] = entry;
  leaf.count += 1;
}
