/** In a log, a status that differs only in its numbers is repeated this often. */
const REPEAT_MS = 10_000;

export interface StatusDisplay extends Disposable {
  show(lines: readonly string[]): void;
}

/** Opens a display for lines that change: a terminal redraws and finally clears them, a log gets a line for each change. */
export async function openStatusDisplay(): Promise<StatusDisplay> {
  // A terminal that a program has opened may have no size.
  if (!process.stdout.isTTY || !process.stdout.columns) return openLogDisplay();
  const { createLogUpdate } = await import('log-update');
  const draw = createLogUpdate(process.stdout, { showCursor: true });
  return {
    show: (lines) => (lines.length === 0 ? draw.clear() : draw(lines.join('\n'))),
    [Symbol.dispose]: () => draw.clear(),
  };
}

/** Opens a display that prints a line for each change. */
export function openLogDisplay(): StatusDisplay {
  let printed = new Map<string, { readonly line: string; readonly atMs: number }>();
  const maybePrint = (line: string) => {
    const subject = line.replace(/, \d.*/, '');
    const last = printed.get(subject);
    if (last && (last.line === line || performance.now() - last.atMs < REPEAT_MS))
      return [subject, last] as const;
    console.log(line);
    return [subject, { line, atMs: performance.now() }] as const;
  };
  return {
    show(lines) {
      printed = new Map(lines.map(maybePrint));
    },
    [Symbol.dispose]: () => printed.clear(),
  };
}
