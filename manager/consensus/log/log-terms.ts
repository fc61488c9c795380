/** Consecutive entries of one term, from `from` up to the next run. */
interface Run {
  readonly from: number;
  readonly term: number;
}

/** The term of every entry in a log. Memory grows with the number of terms, not of entries. */
export class LogTerms {
  /** Ascending; never empty. */
  #runs: Run[];

  /** The log starts after the entry at `index`. */
  constructor(index: number, term: number) {
    this.#runs = [{ from: index, term }];
  }

  /** Returns the term of an entry in the log, or of the entry just before the log's first. */
  at(index: number): number {
    return (this.#runs[this.#position(index)] as Run).term;
  }

  /** Sets the term of all entries from `from` on, replacing earlier values. */
  set(from: number, term: number): void {
    while (this.#runs.length > 1 && (this.#runs.at(-1) as Run).from >= from) this.#runs.pop();
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ from, term });
  }

  /** Drops the terms of entries before `index`. */
  forgetBefore(index: number): void {
    this.#runs.splice(0, this.#position(index));
  }

  #position(index: number): number {
    return Math.max(
      0,
      this.#runs.findLastIndex(({ from }) => from <= index),
    );
  }
}
