import type { LineConditions } from '#proto/types/log-search.ts';
import type { LineFilter } from './line-filter.ts';
import type { Line } from './line-parser.ts';

/** Adds to the selected lines of one task those before and after them, as `grep -B` and `-A` do. */
export class LineContext {
  readonly #before: number;
  readonly #after: number;
  readonly #waiting: Line[] = [];
  #left = 0;

  constructor({ before = 0, after = 0 }: LineConditions) {
    this.#before = before;
    this.#after = after;
  }

  get isWanted(): boolean {
    return this.#before + this.#after > 0;
  }

  /** Takes all lines in their order. Earlier lines get the time of the selected one, because later ones may have been sent. */
  select(lines: readonly Line[], accepts: LineFilter): Line[] {
    return lines.flatMap((line) => {
      if (accepts(line)) {
        this.#left = this.#after;
        return [
          ...this.#waiting.splice(0).map((each) => ({ ...each, at: line.at, contextAt: each.at })),
          line,
        ];
      }
      if (this.#left-- > 0) return { ...line, contextAt: line.at };
      if (this.#waiting.push(line) > this.#before) this.#waiting.shift();
      return [];
    });
  }
}
