import { createLogUpdate } from 'log-update';
import type { Terminal } from './terminal.ts';

/** The progress of one service or build. */
export interface Row {
  readonly name: string;
  readonly state: string;
  readonly detail: string;
  /** What it does or waits for just now. A log shows this only if the state lasts. */
  readonly activity?: string;
  /** Whether the state often passes at once. A log then shows the row only if it lasts. */
  readonly isBrief?: boolean;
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
  return rows.map(({ name, state, detail, activity }) =>
    ['', name.padEnd(width), state.padEnd(STATE_CHARS), ...[detail, activity].filter(Boolean)].join('  '),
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

interface PlainLine {
  readonly name: string;
  readonly state: string;
  /** For a new state; empty if that is not printed at once. */
  readonly short: string;
  readonly full: string;
}

/** Prints a row at once when its state changes, and with a delay when only the rest does. */
function plainBoard(terminal: Terminal): Board {
  const printed = new Map<string, { readonly state: string; readonly text: string; readonly atMs: number }>();
  let current: PlainLine[] = [];
  const printChanges = (): void => {
    const atMs = performance.now();
    for (const { name, state, short, full } of current) {
      const last = printed.get(name);
      if (last?.state === state && (last.text === full || atMs - last.atMs < DETAIL_EVERY_MS)) continue;
      const text = last?.state === state ? full : short;
      if (text !== '') terminal.print([text]);
      printed.set(name, { state, text, atMs });
    }
  };
  const timer = setInterval(printChanges, DETAIL_EVERY_MS).unref();
  return {
    show(rows, footer) {
      const [short, full] = [linesOf(rows.map((row) => ({ ...row, activity: '' }))), linesOf(rows)];
      current = rows.map(({ name, state, isBrief }, at) => ({
        name,
        state,
        short: isBrief ? '' : (short[at] ?? ''),
        full: full[at] ?? '',
      }));
      if (footer) current.push({ name: '', state: footer, short: footer, full: footer });
      printChanges();
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
