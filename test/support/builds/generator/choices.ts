import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';

/** An alternative and its share of the choices. */
type Weighted<T> = readonly [weight: number, make: () => T];

/** Random choices that follow from a seed. */
export class Choices {
  readonly #random: Random;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  /** Returns an integer from `min` to `max`, both included. */
  between(min: number, max: number): number {
    return min + randomInt(this.#random, max - min + 1);
  }

  oneOf<T>(items: readonly T[]): T {
    if (items.length === 0) throw new Error('nothing to choose from');
    return items[randomInt(this.#random, items.length)] as T;
  }

  /** Returns one of the words of a text. */
  word(words: string): string {
    return this.oneOf(words.split(' '));
  }

  /** Returns the result of one alternative. */
  weighted<T>(...alternatives: readonly Weighted<T>[]): T {
    let rest = this.#random.next() * alternatives.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, make] of alternatives) {
      rest -= weight;
      if (rest < 0) return make();
    }
    throw new Error('no alternative has a weight');
  }

  /** Returns a list with the result of `make`, or an empty one. */
  maybe<T>(probability: number, make: () => T): T[] {
    return this.chance(probability) ? [make()] : [];
  }

  several<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: this.between(min, max) }, make);
  }

  shuffled<T>(items: readonly T[]): T[] {
    const rest = [...items];
    return items.flatMap(() => rest.splice(randomInt(this.#random, rest.length), 1));
  }
}
