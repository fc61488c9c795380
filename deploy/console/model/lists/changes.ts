import type { Line, Prepared, ReplyOf } from '#proto/api/client.ts';
import { parseDurationOrDays } from '#proto/base/duration.ts';
import { commandLine } from '../format.ts';

/** A change in its two forms: the command that a dialog shows, and the request that it sends. */
export interface Change<Of extends Line = Line> extends Prepared<ReplyOf<Of>> {
  readonly command: string;
}

/** Returns a command of `shoal`. Options with an empty value are left out. */
export function shoalCommand(
  words: readonly string[],
  options: Readonly<Record<string, string>> = {},
): string {
  const given = Object.entries(options).flatMap(([name, value]) =>
    value === '' ? [] : [`--${name}`, value],
  );
  return commandLine(['shoal', ...words, ...given]);
}

/** Returns the seconds in a length of time that a form offers, such as `2h` or `30d`. */
export function secondsOf(length: string): number {
  return (parseDurationOrDays(length) ?? 0) / 1_000;
}
