import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { parseAuditLines } from '#proto/convert/access/audit.ts';
import type { AuditSource } from '#proto/http/audit.ts';
import { type AuditQuery, type AuditRecord, newestRecords } from '#proto/types/access/audit.ts';
import { Limiter } from './limiter.ts';
import { matcherOf } from './matches.ts';
import { Series } from './series.ts';
import { RecordWriter } from './writer.ts';

/** Each kind of record has files of its own, so that none pushes out another. */
const SERIES = {
  changes: { filesMax: 32, isLimited: false },
  reads: { filesMax: 4, isLimited: false },
  /** Refused and failed requests with a valid credential. */
  failures: { filesMax: 8, isLimited: true },
  anonymous: { filesMax: 4, isLimited: true },
} as const;

export type SeriesName = keyof typeof SERIES;

/** About 10,000 records, which are parsed without a pause. */
const FILE_BYTES_MAX = 2 * 1024 * 1024;
const SEARCHES_MAX = 8;

interface AuditLogModules {
  readonly clock: Pick<Clock, 'timer' | 'wallMs'>;
  readonly log: Log;
}

interface Part {
  readonly series: Series;
  readonly writer: RecordWriter;
  readonly limiter: Limiter | undefined;
}

/** The audit records of this node, in rotated files. */
export class AuditLog implements AuditSource, AsyncDisposable {
  readonly #parts = new Map<string, Part>();
  #searches = 0;

  constructor(
    { folder, fileBytesMax = FILE_BYTES_MAX }: { readonly folder: string; readonly fileBytesMax?: number },
    modules: AuditLogModules,
  ) {
    for (const [name, { filesMax, isLimited }] of Object.entries(SERIES)) {
      const series = new Series({ folder, name, fileBytesMax, filesMax });
      const writer = new RecordWriter(series, modules);
      const write = (record: AuditRecord): void => writer.add(record);
      this.#parts.set(name, {
        series,
        writer,
        limiter: isLimited ? new Limiter({ ...modules, write }) : undefined,
      });
    }
  }

  add(series: SeriesName, record: AuditRecord): void {
    const part = this.#parts.get(series);
    (part?.limiter ?? part?.writer)?.add(record);
  }

  async read(query: AuditQuery, signal: AbortSignal): Promise<readonly AuditRecord[]> {
    if (this.#searches >= SEARCHES_MAX)
      throw new ShoalError(
        'UNAVAILABLE',
        `${SEARCHES_MAX} searches of audit records are running: try again later`,
      );
    this.#searches++;
    try {
      const found: AuditRecord[][] = [];
      for (const part of this.#parts.values()) found.push(await search(part, query, signal));
      return newestRecords(found.flat(), query.limit);
    } finally {
      this.#searches--;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { limiter, writer } of this.#parts.values()) {
      limiter?.endPeriod();
      await writer.idle();
    }
  }
}

async function search(
  { series, writer }: Part,
  query: AuditQuery,
  signal: AbortSignal,
): Promise<AuditRecord[]> {
  await writer.idle();
  const matches = matcherOf(query);
  let found: AuditRecord[] = [];
  for await (const lines of series.files()) {
    signal.throwIfAborted();
    found = [...parseAuditLines(lines).filter(matches), ...found];
    if (found.length >= query.limit) break;
  }
  return found;
}
