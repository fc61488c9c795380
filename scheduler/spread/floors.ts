/** Above every number of tasks. */
export const NO_LEVEL = 2 ** 30 - 1;

/** Nodes in one block. */
export const BLOCK = 32;

export function blockOf(at: number): number {
  return Math.floor(at / BLOCK);
}

/** A number for each block of nodes, in a binary tree that finds the first block with the lowest one. */
export class Floors {
  /** The children of `at` are `2 * at` and `2 * at + 1`; it has the lower of their numbers. */
  readonly #tree: Int32Array;
  readonly #firstLeaf: number;

  constructor(blocks: number) {
    this.#firstLeaf = 2 ** Math.ceil(Math.log2(Math.max(1, blocks)));
    this.#tree = new Int32Array(2 * this.#firstLeaf).fill(NO_LEVEL);
  }

  get lowest(): number {
    return this.#tree[1] as number;
  }

  get lowestBlock(): number {
    const tree = this.#tree;
    let at = 1;
    while (at < this.#firstLeaf) at = tree[2 * at] === tree[at] ? 2 * at : 2 * at + 1;
    return at - this.#firstLeaf;
  }

  set(block: number, floor: number): void {
    const tree = this.#tree;
    for (let at = this.#firstLeaf + block, low = floor; at > 0 && tree[at] !== low; at >>= 1) {
      tree[at] = low;
      low = Math.min(low, tree[at ^ 1] as number);
    }
  }

  maybeLower(block: number, floor: number): void {
    if (floor < (this.#tree[this.#firstLeaf + block] as number)) this.set(block, floor);
  }
}
