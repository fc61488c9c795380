/** The latest rows whose load has changed, for readers that catch up when they are needed. */
export class ChangedRows {
  readonly #ring: Int32Array;
  #count = 0;
  /** The latest row, unless a reader has seen it. */
  #unread = -1;

  constructor(capacity: number) {
    this.#ring = new Int32Array(capacity);
  }

  add(row: number): void {
    if (row !== this.#unread) this.#ring[this.#count++ % this.#ring.length] = row;
    this.#unread = row;
  }

  /** Returns a number that stands for this moment. */
  mark(): number {
    this.#unread = -1;
    return this.#count;
  }

  /** Passes the rows that have changed since `mark` to the reader. Returns false instead if they are no longer known. */
  replay(mark: number, reader: { reopen(row: number): void }): boolean {
    const ring = this.#ring;
    if (this.#count - mark > ring.length) return false;
    for (let at = mark; at < this.#count; at++) reader.reopen(ring[at % ring.length] as number);
    return true;
  }
}
