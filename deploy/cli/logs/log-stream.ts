import { pipeline } from 'node:stream/promises';
import { type Command, InvalidArgumentError } from 'commander';
import { parseDurationOrDays } from '#proto/base/duration.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { printable } from '../printable.ts';

/* What the commands have in common that read a log from all nodes. */

export interface RangeOpts {
  readonly follow: boolean;
  readonly since?: string;
  readonly until?: string;
  readonly tail: string;
}

/** `entries` is what the log has, in the plural. */
export function addRangeOptions(command: Command, entries: string): Command {
  const moment = (text: string): string => unixSecondsOf(text, Date.now());
  return command
    .option('-f, --follow', `continue with new ${entries}`, false)
    .option('--since <time>', `leave out earlier ${entries}: 10m, 2d, or 2026-01-31T13:00:00Z`, moment)
    .option('--until <time>', `leave out later ${entries}`, moment)
    .option('-n, --tail <count>', `begin with this many of the last ${entries}`, 'all');
}

/** A warning, such as that of a node that cannot be read, gives exit code 1. A reader such as `head` may close the output at any time. */
export async function printLog<Entry extends object>(
  batches: AsyncIterable<readonly (Entry | { readonly warning: string } | { readonly error: string })[]>,
  format: (entry: Entry) => string,
): Promise<void> {
  async function* lines(): AsyncGenerator<string> {
    for await (const entries of batches) {
      let text = '';
      for (const entry of entries) {
        if (!('error' in entry || 'warning' in entry)) {
          text += `${format(entry)}\n`;
          continue;
        }
        yield text;
        text = '';
        if ('error' in entry) throw refused(printable(entry.error, process.stderr));
        console.error(`WARNING: ${printable(entry.warning, process.stderr)}`);
        process.exitCode = 1;
      }
      yield text;
    }
  }
  await pipeline(lines, process.stdout, { end: false }).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== 'EPIPE') throw error;
  });
}

/** Converts a duration before now, a date with an optional time, or Unix seconds, as `docker logs` takes them. */
export function unixSecondsOf(text: string, nowMs: number): string {
  if (/^\d+(\.\d{1,9})?$/.test(text)) return text;
  const agoMs = parseDurationOrDays(text);
  const atMs = agoMs === undefined ? dateMsOf(text) : Math.max(0, nowMs - agoMs);
  if (atMs >= 0) return (atMs / 1_000).toFixed(3);
  throw new InvalidArgumentError(
    'Expected a duration such as 10m or 2d, or a time such as 2026-01-31T13:00:00Z.',
  );
}

/**
 * Reads ISO 8601, also as psql and database logs print it: `2026-01-31 13:00:00.5+01`, `2026-01-31 12:00:00 UTC`. Returns NaN for
 * other text, such as the ambiguous `CST`. A time without a zone is local, and so is a date.
 */
function dateMsOf(text: string): number {
  const [, time, zone] = /^(\d{4}-\d\d-\d\d(?:[T ][\d:.]+)?) ?(Z|UTC|[+-][\d:]+)?$/i.exec(text) ?? [];
  if (time === undefined) return Number.NaN;
  try {
    return zone === undefined
      ? Temporal.PlainDateTime.from(time).toZonedDateTime(Temporal.Now.timeZoneId()).epochMilliseconds
      : Temporal.Instant.from(time + zone.replace(/UTC/i, 'Z')).epochMilliseconds;
  } catch {
    return Number.NaN;
  }
}

/** A manager closes the streams of a caller who has lost a role, without a word. A second request gets the reason. */
export async function* withReasonOfEnd<Entry>(
  read: (range: Partial<RangeOpts>) => AsyncGenerator<Entry>,
): AsyncGenerator<Entry> {
  try {
    yield* read({});
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ECONNRESET') throw cause;
    await Array.fromAsync(read({ follow: false, tail: '0' }));
    throw new ShoalError(
      'UNAVAILABLE',
      'the manager has ended the stream: it was restarted or cut off, or your roles have changed',
      { cause },
    );
  }
}
