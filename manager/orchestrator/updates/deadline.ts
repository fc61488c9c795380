/**
 * The deadline of an update: each task that becomes healthy in time extends it. The extensions are precomputed, because a
 * service can have 20,000 tasks.
 */
export class Deadline {
  readonly #healthyMs: readonly number[];
  /** For each time in `#healthyMs`, the deadline that results from it and from all later extensions. */
  readonly #endsMs: number[];

  /** `healthyMs`: when tasks became healthy, in any order. */
  constructor(healthyMs: readonly number[], limitMs: number) {
    const times = healthyMs.toSorted((a, b) => a - b);
    this.#healthyMs = times;
    this.#endsMs = times.map((ms) => ms + limitMs);
    for (let index = times.length - 2; index >= 0; index--)
      if ((times[index + 1] as number) < (this.#endsMs[index] as number))
        this.#endsMs[index] = this.#endsMs[index + 1] as number;
  }

  /** Returns the extended deadline of a task whose original deadline is `dueMs`. */
  extended(dueMs: number): number {
    let [low, high] = [0, this.#healthyMs.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#healthyMs[middle] as number) < dueMs) low = middle + 1;
      else high = middle;
    }
    return Math.max(dueMs, this.#endsMs[low - 1] ?? 0);
  }
}
