/**
 * A binary heap of the numbers 0, 1, … with a sort key each. The smallest key is on top; of equal keys, the smallest
 * number.
 */
export class NumberHeap {
  readonly #numbers: Int32Array;
  readonly #keys: Float64Array;
  #size: number;

  /** `keys` has the sort key of each number. */
  constructor(keys: readonly number[]) {
    this.#numbers = new Int32Array(keys.length);
    this.#keys = new Float64Array(keys);
    for (let number = 0; number < keys.length; number++) this.#numbers[number] = number;
    this.#size = keys.length;
    for (let at = (this.#size >> 1) - 1; at >= 0; at--) this.#sink(at, at, this.#keys[at] as number);
  }

  /** Undefined if the heap is empty. */
  get top(): number | undefined {
    return this.#size === 0 ? undefined : this.#numbers[0];
  }

  /** Changes the sort key of the top number, which must not become smaller. */
  raiseTop(key: number): void {
    this.#sink(0, this.#numbers[0] as number, key);
  }

  /** Removes the top number. */
  pop(): void {
    const last = --this.#size;
    if (last > 0) this.#sink(0, this.#numbers[last] as number, this.#keys[last] as number);
  }

  /** Puts a number at a free position, or below it if smaller ones are there. */
  #sink(from: number, number: number, key: number): void {
    let at = from;
    for (let child = 2 * at + 1; child < this.#size; child = 2 * at + 1) {
      const right = child + 1;
      if (
        right < this.#size &&
        this.#isBefore(right, this.#numbers[child] as number, this.#keys[child] as number)
      )
        child = right;
      if (!this.#isBefore(child, number, key)) break;
      this.#copy(child, at);
      at = child;
    }
    this.#put(at, number, key);
  }

  #isBefore(at: number, number: number, key: number): boolean {
    const own = this.#keys[at] as number;
    return own < key || (own === key && (this.#numbers[at] as number) < number);
  }

  #copy(from: number, to: number): void {
    this.#put(to, this.#numbers[from] as number, this.#keys[from] as number);
  }

  #put(at: number, number: number, key: number): void {
    this.#numbers[at] = number;
    this.#keys[at] = key;
  }
}
