import type { Loose } from '#proto/api/client.ts';
import type { LogEntry, LogMark, LogQuery } from '#proto/api/observing.ts';
import { parseDurationOrDays } from '#proto/base/duration.ts';
import { type FoundLine, unknownNameWarning, withoutColours } from '#proto/types/log-search.ts';
import { counted, escapeOf } from './format.ts';

/** What the address says about the lines to show. `since` and `until` are durations before now, or times. */
export interface LogSearch {
  readonly names: readonly string[];
  readonly text?: string | undefined;
  /** How `text` is meant: `regex`, `field`, or else literally. */
  readonly match?: string | undefined;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  /** How many of the last lines at `until` are left out. Lines that a task writes at once have one time. */
  readonly skip?: number;
  readonly tail: number;
}

export interface Log {
  readonly lines: readonly ShownLine[];
  readonly warnings: readonly string[];
  /** Why the search has ended early. */
  readonly error?: string | undefined;
  /** The last one. It is absent while older lines are still arriving. */
  readonly mark?: LogMark['mark'] | undefined;
}

export interface ShownLine extends FoundLine {
  /** Ascending, and unique in its log. */
  readonly number: number;
}

export const EMPTY_LOG: Log = { lines: [], warnings: [] };

const LINE_CHARS_MAX = 4_000;
const WARNINGS_MAX = 5;
/** With the lines that are shown, it stays within the API's limit for `tail`. */
const SKIP_MAX = 90_000;
/** In one line; each is an element of the page. */
const MATCHES_MAX = 10;

/** Returns Unix seconds for a duration before now or a time. Other text is left to the API, which refuses it. */
export function unixSeconds(moment: string | undefined, nowMs: number): string | undefined {
  if (!moment) return undefined;
  const agoMs = parseDurationOrDays(moment);
  if (agoMs !== undefined) return `${Math.max(0, Math.floor((nowMs - agoMs) / 1_000))}`;
  const ms = /^\d{4}-/.test(moment) ? Date.parse(moment) : Number.NaN;
  if (Number.isNaN(ms)) return moment;
  return `${Math.floor(ms / 1_000)}${/\.\d{1,9}/.exec(moment)?.[0] ?? ''}`;
}

/** Returns the request for a search. */
export function logsQuery(search: LogSearch, nowMs: number, follows: boolean): Loose<LogQuery> {
  const { names, text, match, tail, skip = 0 } = search;
  return {
    tail: tail + skip,
    ...(text && (match === 'field' ? { field: [text] } : match === 'regex' ? { regex: text } : { text })),
    'ignore-case': true,
    since: unixSeconds(search.since, nowMs),
    until: unixSeconds(search.until, nowMs),
    ...(follows && { follow: true, marks: true }),
    name: names,
  };
}

/** Returns the log with more entries, of which it keeps the newest `linesMax`. */
export function withEntries(
  log: Log,
  entries: readonly LogEntry<FoundLine | LogMark>[],
  linesMax: number,
): Log {
  const next = (log.lines.at(-1)?.number ?? 0) + 1;
  const added = entries
    .filter((entry) => 'text' in entry)
    .slice(-linesMax)
    .map((line, at) => ({ ...line, text: shownText(line.text), number: next + at }));
  const warnings = entries.filter((entry) => 'warning' in entry).map(({ warning }) => warning);
  return {
    lines: [...log.lines, ...added].slice(-linesMax),
    warnings: [...new Set([...log.warnings, ...warnings])].slice(0, WARNINGS_MAX),
    error: entries.find((entry) => 'error' in entry)?.error ?? log.error,
    mark: entries.findLast((entry) => 'mark' in entry)?.mark ?? log.mark,
  };
}

/** Returns `skip` of a search from its text in the address. */
export function skipOf({ before, skip = '' }: Readonly<Partial<Record<string, string>>>): number {
  return before && /^\d+$/.test(skip) ? Math.min(Number(skip), SKIP_MAX) : 0;
}

/** Returns `until` and `skip` of the search that finds the lines before these. */
export function olderThan({ lines }: Log, { until, skip = 0 }: LogSearch): Pick<LogSearch, 'until' | 'skip'> {
  const time = lines[0]?.time;
  return {
    until: time,
    skip: lines.filter((line) => line.time === time).length + (time === until ? skip : 0),
  };
}

/** Returns what is shown of the lines that a search has found. */
export function shownLog(log: Log, { names, until, skip = 0, tail }: LogSearch): Log {
  const { lines, warnings } = log;
  const isSkipped = ({ time }: ShownLine, at: number): boolean => at >= lines.length - skip && time === until;
  // A service with this name may have begun to write since the warning.
  const untrue = lines.length > 0 ? names.map(unknownNameWarning) : [];
  return {
    ...log,
    lines: lines.filter((line, at) => !isSkipped(line, at)).slice(-tail),
    warnings: warnings.filter((warning) => !untrue.includes(warning)),
  };
}

/** Control characters, and those that reverse the direction of text, become visible escapes. */
function shownText(text: string): string {
  const whole = withoutColours(text).replace(/\r$/, '');
  const shown = whole.slice(0, LINE_CHARS_MAX).replace(/(?!\t)[\p{Cc}\p{Bidi_Control}]/gu, escapeOf);
  const more = whole.length - LINE_CHARS_MAX;
  return more > 0 ? `${shown}… (${counted(more, 'more character')})` : shown;
}

/** Splits a text so that the parts at odd places are the searched one, in any case. */
export function splitAtMatches(text: string, searched: string): string[] {
  if (searched === '') return [text];
  const parts = text.split(new RegExp(`(${RegExp.escape(searched)})`, 'i'));
  return [...parts.slice(0, 2 * MATCHES_MAX), parts.slice(2 * MATCHES_MAX).join('')].filter(
    (part, at) => part !== '' || at < parts.length,
  );
}

/** Returns `web.2.k3v9x` for a task's name with whole ids. */
export function shortTaskName(name: string): string {
  return name.replace(/(?<=\.\w{5})\w{20}(?=\.|$)/g, '');
}
