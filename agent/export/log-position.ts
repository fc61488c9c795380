import type { FoundLine } from '#proto/types/log-search.ts';
import { type Stamp, stampOfMs } from '../core/logs/kept/stamps.ts';

type Line = Pick<FoundLine, 'task' | 'time'>;

/** The last sent line of a task: its time, and how many of the task's sent lines have that time. */
interface Mark {
  readonly at: Stamp;
  readonly count: number;
}

export interface StoredPosition {
  /** All older lines were sent. */
  readonly sinceMs: number;
  /** By task, for the lines from `sinceMs` on. */
  readonly marks: readonly (readonly [string, Mark])[];
}

/** A line may reach its file this much later than newer lines of other tasks. */
const LATE_MS_MAX = 5_000;

/** Tells which lines were sent. A time alone cannot, because lines share times, and only those of one task are in order. */
export class LogPosition {
  #sinceMs: number;
  readonly #marks: Map<string, Mark>;

  constructor({ sinceMs, marks }: StoredPosition) {
    this.#sinceMs = sinceMs;
    this.#marks = new Map(marks);
  }

  get stored(): StoredPosition {
    return { sinceMs: this.#sinceMs, marks: [...this.#marks] };
  }

  /** Returns a filter for a search that begins at `sinceMs`. It must see each line once, in order. */
  unsentFilter(): (line: Line) => boolean {
    const left = new Map(this.#marks);
    return (line) => {
      const mark = left.get(line.task);
      if (mark === undefined) return true;
      const at = stampOf(line);
      if (at === mark.at) left.set(line.task, { at, count: mark.count - 1 });
      if (at > mark.at || (at === mark.at && mark.count === 1)) left.delete(line.task);
      return at > mark.at;
    };
  }

  /** Records lines as sent. */
  advance(lines: readonly Line[], nowMs: number): void {
    for (const line of lines) {
      const [at, mark] = [stampOf(line), this.#marks.get(line.task)];
      this.#marks.set(line.task, { at, count: mark?.at === at ? mark.count + 1 : 1 });
    }
    const lastMs = Date.parse(lines.at(-1)?.time ?? '') || 0;
    // After the clock was set back, the position must not stay ahead of new lines.
    const limitMs = Math.floor(nowMs);
    this.#sinceMs = Math.min(Math.max(this.#sinceMs, Math.min(lastMs, limitMs) - LATE_MS_MAX), limitMs);
    const since = stampOfMs(this.#sinceMs);
    for (const [task, { at }] of this.#marks) if (at < since) this.#marks.delete(task);
  }
}

function stampOf({ time }: Line): Stamp {
  return time.slice(0, -'Z'.length);
}
