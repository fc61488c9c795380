import type { ShownLine } from './logs.ts';

/* How lines of a log are marked and folded. These are guesses from their text, and hide nothing. */

/** A level stands near the start of its line. */
const LEVEL_CHARS_MAX = 200;
const LEVEL =
  /\b(FATAL|PANIC|CRIT(?:ICAL)?|ERROR|WARN(?:ING)?|NOTICE|INFO|LOG|DEBUG|TRACE)\b|(?:\b(?:level|severity)"?[=:] ?"?|\[)(fatal|panic|emerg|crit|error|warn|notice|info|debug|trace)|^(Traceback|panic:|[\w.]*(?:Error|Exception):)/;

export function severityOf(text: string): 'error' | 'warning' | undefined {
  const [, upper, lower, crash] = LEVEL.exec(text.slice(0, LEVEL_CHARS_MAX)) ?? [];
  const level = (upper ?? lower ?? '').toLowerCase();
  if (crash !== undefined || /^(fatal|panic|emerg|crit|error)/.test(level)) return 'error';
  return level.startsWith('warn') ? 'warning' : undefined;
}

const TASK_COLOURS = 4;

/** Returns a colour for `SERVICE.SLOT.ID`. Neighbouring slots get different ones. */
export function colourOfTask(task: string): number {
  return [...task.replace(/\.[^.]*$/, '')].reduce((sum, char) => sum + char.charCodeAt(0), 0) % TASK_COLOURS;
}

/** A line, and the indented ones that its task has written next. */
export interface LineGroup {
  readonly line: ShownLine;
  readonly folded: readonly ShownLine[];
}

const FOLDED_MIN = 4;

export function foldTracebacks(lines: readonly ShownLine[]): LineGroup[] {
  const groups: { line: ShownLine; folded: ShownLine[] }[] = [];
  for (const line of lines) {
    const last = groups.at(-1);
    if (last?.line.task === line.task && /^[ \t]+\S/.test(line.text)) last.folded.push(line);
    else groups.push({ line, folded: [] });
  }
  return groups.flatMap((group) =>
    group.folded.length >= FOLDED_MIN
      ? group
      : [group.line, ...group.folded].map((line) => ({ line, folded: [] })),
  );
}
