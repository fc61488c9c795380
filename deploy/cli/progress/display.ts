import { createRequire } from 'node:module';
import { type Clock, systemClock } from '#proto/base/clock.ts';
import { elapsed } from '#proto/base/duration.ts';
import { Terminal } from '../terminal.ts';

const TICK_MS = 1_000;
/** A log gets a line that differs only in its numbers this often. */
const CHANGED_EVERY_MS = 10_000;
/** A log gets an unchanged line again this often, which shows a CI system that the job is alive. */
const UNCHANGED_EVERY_MS = 30_000;

interface DisplayOpts {
  /** A shorter wait shows nothing. Default: a second. */
  readonly silentMs?: number;
  /** False if other output may come in between, which redrawing would erase. */
  readonly mayRedraw?: boolean;
}

interface DisplayModules {
  readonly terminal: Terminal;
  readonly clock: Pick<Clock, 'timer' | 'monotonicMs'>;
}

/**
 * Shows on standard error what a command waits for, and for how long it has waited. A terminal redraws the lines and finally
 * clears them; a log gets a line for each change. Numbers that keep changing belong after the first comma of a line.
 */
export class ProgressDisplay implements Disposable {
  readonly #modules: DisplayModules;
  readonly #redraws: boolean;
  readonly #startMs: number;
  #cancelTimer: () => void;
  #isSilent = true;
  #lines: readonly string[] = [];
  #draw: ReturnType<typeof import('log-update').createLogUpdate> | undefined;
  /** What a log has got, by the text before the numbers. */
  #logged = new Map<string, { readonly line: string; readonly atMs: number }>();

  constructor(
    { silentMs = TICK_MS, mayRedraw = true }: DisplayOpts = {},
    modules: DisplayModules = { terminal: new Terminal(process.stderr), clock: systemClock },
  ) {
    this.#modules = modules;
    this.#redraws = mayRedraw && modules.terminal.isLive;
    this.#startMs = modules.clock.monotonicMs();
    this.#cancelTimer = modules.clock.timer(silentMs, () => this.#tick());
  }

  /** Replaces the lines. */
  show(lines: readonly string[]): void {
    this.#lines = lines;
    if (!this.#isSilent) this.#render();
  }

  [Symbol.dispose](): void {
    this.#cancelTimer();
    this.#isSilent = true;
    this.#draw?.clear();
  }

  #tick(): void {
    this.#isSilent = false;
    this.#render();
    this.#cancelTimer = this.#modules.clock.timer(TICK_MS, () => this.#tick());
  }

  #render(): void {
    const waitedMs = this.#modules.clock.monotonicMs() - this.#startMs;
    if (this.#redraws) this.#redraw(waitedMs);
    else this.#log(waitedMs);
  }

  #redraw(waitedMs: number): void {
    if (this.#lines.length === 0) return this.#draw?.clear();
    const { terminal } = this.#modules;
    // Loaded on demand: it takes 60 ms.
    const { createLogUpdate } = createRequire(import.meta.url)('log-update') as typeof import('log-update');
    this.#draw ??= createLogUpdate(terminal.stream, { showCursor: true });
    const lines = this.#lines.map((line, at) => (at === 0 ? withTime(line, waitedMs) : line));
    this.#draw(lines.map((line) => terminal.styled(line)).join('\n'));
  }

  #log(atMs: number): void {
    const entries = this.#lines.map((line) => {
      const subject = line.replace(/, \d.*/, '');
      const last = this.#logged.get(subject);
      const pauseMs = last?.line === line ? UNCHANGED_EVERY_MS : CHANGED_EVERY_MS;
      if (last && atMs - last.atMs < pauseMs) return [subject, last] as const;
      this.#modules.terminal.print([withTime(line, atMs)]);
      return [subject, { line, atMs }] as const;
    });
    this.#logged = new Map(entries);
  }
}

function withTime(line: string, waitedMs: number): string {
  return `${line} [${elapsed(waitedMs)}]`;
}
