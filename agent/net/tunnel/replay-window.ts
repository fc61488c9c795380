/** Size of the window in packets. Packets of different flows can be reordered by a few hundred positions. */
const WINDOW = 2_048;
/** Size of a window in 32-bit words: the newest counter, then one bit for each counter. */
export const REPLAY_WORDS = 1 + WINDOW / 32;

/** Recognizes packets that arrive a second time, by their counters. */
export class ReplayWindow {
  readonly #words: Uint32Array;
  readonly #seen: Uint32Array;

  /** `words` is the saved state of a window, or all zeros for a new one. */
  constructor(words: Uint32Array = new Uint32Array(REPLAY_WORDS)) {
    this.#words = words;
    this.#seen = words.subarray(1);
  }

  get words(): Uint32Array {
    return this.#words;
  }

  /** Records a packet's counter (1 or more). Returns false if it was recorded before, or is older than the window. */
  add(counter: number): boolean {
    const newest = this.#words[0] as number;
    if (counter > newest) this.#advance(newest, counter);
    else if (newest - counter >= WINDOW) return false;
    const word = (counter % WINDOW) >>> 5;
    const bit = 1 << (counter & 31);
    const seen = this.#seen[word] as number;
    this.#seen[word] = seen | bit;
    return (seen & bit) === 0;
  }

  #advance(newest: number, counter: number): void {
    if (counter - newest >= WINDOW) this.#seen.fill(0);
    else
      for (let skipped = newest + 1; skipped <= counter; skipped++)
        this.#seen[(skipped % WINDOW) >>> 5] =
          (this.#seen[(skipped % WINDOW) >>> 5] as number) & ~(1 << (skipped & 31));
    this.#words[0] = counter;
  }
}
