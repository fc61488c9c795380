import { createLogUpdate } from 'log-update';
import type { Terminal } from './terminal.ts';

/** The progress of one service or build. */
export interface Row {
  readonly name: string;
  readonly state: string;
  readonly detail: string;
  readonly color?: 'green' | 'red' | 'yellow' | 'dim';
}

/** Shows rows that change. After disposal their last state stays on the screen. */
export interface Board extends Disposable {
  /** `footer` says what all rows wait for. It does not stay. */
  show(rows: readonly Row[], footer?: string): void;
}

/** In a log, a row whose state stays the same is printed at most this often. */
const DETAIL_EVERY_MS = 3_000;

export function openBoard(terminal: Terminal): Board {
  return terminal.isLive ? liveBoard(terminal) : plainBoard(terminal);
}

/** The length of the longest state, so that columns do not move. */
const STATE_CHARS = 10;

function linesOf(rows: readonly Row[]): string[] {
  const width = Math.max(0, ...rows.map(({ name }) => name.length));
  return rows.map(
    ({ name, state, detail }) => `  ${name.padEnd(width)}  ${state.padEnd(STATE_CHARS)}  ${detail}`,
  );
}

function liveBoard(terminal: Terminal): Board {
  const draw = createLogUpdate(terminal.stream, { showCursor: true });
  let lines: string[] = [];
  return {
    show(rows, footer) {
      lines = linesOf(rows).map((line, index) => terminal.styled(line, rows[index]?.color));
      draw([...lines, ...(footer ? [terminal.styled(footer, 'dim')] : [])].join('\n'));
    },
    [Symbol.dispose]() {
      // Unlike a frame of log-update, these lines are not cut to the height of the terminal.
      draw.clear();
      draw.done();
      for (const line of lines.splice(0)) terminal.stream.write(`${line}\n`);
    },
  };
}

/** Prints a row at once when its state changes, and with a delay when only its detail does. */
function plainBoard(terminal: Terminal): Board {
  const printed = new Map<string, { readonly state: string; readonly line: string; readonly atMs: number }>();
  let current: { readonly name: string; readonly state: string; readonly line: string }[] = [];
  const printChanges = (): void => {
    const atMs = performance.now();
    for (const { name, state, line } of current) {
      const last = printed.get(name);
      if (last?.state === state && (last.line === line || atMs - last.atMs < DETAIL_EVERY_MS)) continue;
      terminal.print([line]);
      printed.set(name, { state, line, atMs });
    }
  };
  const timer = setInterval(printChanges, DETAIL_EVERY_MS).unref();
  return {
    show(rows, footer) {
      const lines = linesOf(rows);
      current = rows.map(({ name, state }, index) => ({ name, state, line: lines[index] ?? '' }));
      if (footer) current.push({ name: '', state: footer, line: footer });
      printChanges();
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
