import { invalid } from './errors.ts';

/*
 * The matcher of patterns with wildcards. It follows all ways through a text at once, so each element of a pattern reads the
 * text at most once. A regular expression would try them one by one, and each wildcard would multiply its time.
 */

/** One element of a pattern: returns the indexes at which it can end if it begins at one of `starts`. Both ascend. */
export type Element = (text: string, starts: readonly number[]) => number[];

/** About 50 ms. No pattern needs more than 131,072 for a name of 255 characters. */
const STEPS_MAX = 5_000_000;

/** Matches one code point that `accepts`. */
export function oneOf(accepts: (codePoint: number) => boolean): Element {
  return (text, starts) => {
    const ends: number[] = [];
    for (const at of starts) {
      const code = text.codePointAt(at);
      if (code !== undefined && accepts(code)) ends.push(after(text, at));
    }
    return ends;
  };
}

/** Matches the first code point of `char`. */
export function exactly(char: string): Element {
  const wanted = char.codePointAt(0);
  return oneOf((code) => code === wanted);
}

/** Matches any number of code points other than `stop`. */
export function anyExcept(stop?: string): Element {
  return (text, starts) => {
    const ends: number[] = [];
    for (let at of starts) {
      if (at <= (ends.at(-1) ?? -1)) continue;
      for (; at < text.length && text[at] !== stop; at = after(text, at)) ends.push(at);
      ends.push(at);
    }
    return ends;
  };
}

function after(text: string, at: number): number {
  return at + ((text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1);
}

export class WildcardPattern {
  readonly #elements: readonly Element[];

  /** `repeating`: elements that match the same if they follow themselves, such as `*`. */
  constructor(elements: readonly Element[], repeating: readonly Element[] = []) {
    this.#elements = elements.filter((each, at) => each !== elements[at - 1] || !repeating.includes(each));
  }

  /** Whether the pattern matches the whole text. */
  test(text: string): boolean {
    return this.ends(text, [0]).at(-1) === text.length;
  }

  /**
   * Returns the ends of all matches that begin at one of `starts`. Both ascend. Throws INVALID_ARGUMENT if both the pattern and
   * the text are very long.
   */
  ends(text: string, starts: readonly number[]): readonly number[] {
    let [places, steps] = [starts, 0];
    for (const element of this.#elements) {
      places = element(text, places);
      if (places.length === 0) break;
      steps += places.length;
      if (steps > STEPS_MAX)
        throw invalid(
          `a pattern of ${this.#elements.length} characters is too long for a text of ${text.length}: shorten one of them`,
        );
    }
    return places;
  }
}
