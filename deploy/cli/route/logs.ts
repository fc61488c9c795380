import { pipeline } from 'node:stream/promises';
import { type Command, InvalidArgumentError } from 'commander';
import { parseDuration } from '#proto/base/duration.ts';
import { asciiJson } from '#proto/base/text.ts';
import { clientFor } from '../context.ts';

interface LogsOpts {
  readonly follow: boolean;
  readonly since?: string;
  readonly until?: string;
  readonly tail: string;
}

/** `shoal route logs`. */
export function addLogs(route: Command): void {
  const moment = (text: string): string => unixSecondsOf(text, Date.now());
  route
    .command('logs [service-or-host]')
    .description('Show the requests that all ingress nodes have served, as lines of JSON')
    .option('-f, --follow', 'continue with new requests', false)
    .option('--since <time>', 'leave out earlier requests: 10m, or 2026-01-31T13:00:00Z', moment)
    .option('--until <time>', 'leave out later requests', moment)
    .option('-n, --tail <count>', 'begin with this many of the last requests', 'all')
    .action(async (name: string | undefined, { follow, ...range }: LogsOpts, command: Command) => {
      const query = { ...range, follow: String(follow), name: name ?? '' };
      await print(clientFor(command).lines<object>('GET', '/shoal/access-log', { query }));
    });
}

/** A node that cannot be read gives a warning and exit code 1. A reader such as `head` may close the output at any time. */
async function print(entries: AsyncIterable<object>): Promise<void> {
  async function* lines(): AsyncGenerator<string> {
    for await (const entry of entries) {
      if ('warning' in entry) {
        console.error(`WARNING: ${String(entry.warning)}`);
        process.exitCode = 1;
      } else yield `${asciiJson(entry)}\n`;
    }
  }
  await pipeline(lines, process.stdout, { end: false }).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== 'EPIPE') throw error;
  });
}

/** Converts a duration before now, a date with an optional time, or Unix seconds, as `docker logs` takes them. */
export function unixSecondsOf(text: string, nowMs: number): string {
  if (/^\d+(\.\d{1,9})?$/.test(text)) return text;
  const agoMs = parseDuration(text);
  const atMs = agoMs === undefined ? dateMsOf(text) : Math.max(0, nowMs - agoMs);
  if (atMs >= 0) return (atMs / 1_000).toFixed(3);
  throw new InvalidArgumentError('Expected a duration such as 10m, or a time such as 2026-01-31T13:00:00Z.');
}

/** Returns NaN for other text. A time without a zone is local, and so is a date. */
function dateMsOf(text: string): number {
  if (!/^\d{4}-\d\d-\d\d(T.+)?$/.test(text)) return Number.NaN;
  return Date.parse(text.includes('T') ? text : `${text}T00:00`);
}
