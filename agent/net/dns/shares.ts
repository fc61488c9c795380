/**
 * Divides a number of slots among containers. A container gets another slot only while it holds fewer than are still free,
 * so one container takes at most half of the slots.
 */
export class FairShares {
  readonly #placesMax: number;
  readonly #byOwner = new Map<string, number>();
  #taken = 0;

  constructor(placesMax: number) {
    this.#placesMax = placesMax;
  }

  /** Takes a slot until the result is disposed of; returns undefined if the owner already holds its share. */
  take(owner: string): Disposable | undefined {
    const own = this.#byOwner.get(owner) ?? 0;
    if (own >= this.#placesMax - this.#taken) return undefined;
    this.#byOwner.set(owner, own + 1);
    this.#taken++;
    let held = true;
    return {
      [Symbol.dispose]: () => {
        if (held) this.#release(owner);
        held = false;
      },
    };
  }

  #release(owner: string): void {
    const left = (this.#byOwner.get(owner) ?? 1) - 1;
    if (left === 0) this.#byOwner.delete(owner);
    else this.#byOwner.set(owner, left);
    this.#taken--;
  }
}
