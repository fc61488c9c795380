import sortedBtree from 'sorted-btree';

// The package is CommonJS: at run time the class is the `default` property of the import, which its types do not
// declare.
const BTree = (sortedBtree as unknown as { default: typeof sortedBtree.default }).default;
type BTree<Key, Value> = InstanceType<typeof sortedBtree.default<Key, Value>>;

/** Returns a negative number if `a` sorts before `b`, 0 if they are equal, else a positive number. */
export type Compare<Key> = (a: Key, b: Key) => number;

/** Compares UTF-16 code units, so that the order does not depend on the locale. */
export function compareTexts(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** A sorted map that is copied in O(1) (copy-on-write B+ tree). */
export class Tree<Key, Value> {
  readonly #compare: Compare<Key>;
  readonly #tree: BTree<Key, Value>;

  constructor(compare: Compare<Key>, tree: BTree<Key, Value> = new BTree(undefined, compare)) {
    this.#compare = compare;
    this.#tree = tree;
  }

  get size(): number {
    return this.#tree.size;
  }

  get(key: Key): Value | undefined {
    return this.#tree.get(key);
  }

  first(): Value | undefined {
    const key = this.#tree.minKey();
    return key === undefined ? undefined : this.#tree.get(key);
  }

  /** Adds or replaces an entry. The stored key is replaced as well. */
  set(key: Key, value: Value): void {
    this.#tree.set(key, value);
  }

  delete(key: Key): void {
    this.#tree.delete(key);
  }

  /** Returns the current values in key order. Changes during the iteration do not affect it. */
  values(): Iterable<Value> {
    return this.#tree.clone().values();
  }

  forEach(use: (value: Value, key: Key) => void): void {
    this.#tree.forEach(use);
  }

  /** Returns the values whose keys are in the closed range from `low` to `high`. */
  between(low: Key, high: Key): Value[] {
    const found: Value[] = [];
    this.#tree.forRange(low, high, true, (_key, value) => void found.push(value));
    return found;
  }

  copy(): Tree<Key, Value> {
    return new Tree(this.#compare, this.#tree.clone());
  }
}
