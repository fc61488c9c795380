import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { AuditCopies, AuditSource } from '#proto/http/audit.ts';
import { type AuditQuery, type AuditRecord, newestRecords } from '#proto/types/access/audit.ts';
import { Copies } from './copies.ts';
import { Limiter } from './limiter.ts';
import { RecordWriter } from './record-writer.ts';
import { matcherOf, search } from './search.ts';
import { Series } from './series.ts';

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
  readonly #folder: string;
  readonly #seriesIn: (folder: string) => Map<string, Series>;
  readonly #writes = new EventTarget();
  readonly #clock: AuditLogModules['clock'];
  #copies: { readonly clusterId: string; readonly copies: Copies } | undefined;
  #searches = 0;

  constructor(
    { folder, fileBytesMax = FILE_BYTES_MAX }: { readonly folder: string; readonly fileBytesMax?: number },
    modules: AuditLogModules,
  ) {
    [this.#folder, this.#clock] = [folder, modules.clock];
    this.#seriesIn = (place) =>
      new Map(
        Object.entries(SERIES).map(([name, { filesMax }]) => [
          name,
          new Series({ folder: place, name, fileBytesMax, filesMax }),
        ]),
      );
    for (const [name, series] of this.#seriesIn(folder)) {
      const { isLimited } = SERIES[name as SeriesName];
      const onWrite = (): void => void this.#writes.dispatchEvent(new Event('write'));
      const writer = new RecordWriter({ ...modules, series, onWrite });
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
      for (const { series, writer } of this.#parts.values()) {
        await writer.idle();
        found.push(await search(series, query, signal), writer.unwritten().filter(matcherOf(query)));
      }
      return newestRecords(found.flat(), query.limit);
    } finally {
      this.#searches--;
    }
  }

  copiesFor(clusterId: string): AuditCopies {
    const modules = { seriesIn: this.#seriesIn, writes: this.#writes, clock: this.#clock };
    if (this.#copies?.clusterId !== clusterId)
      this.#copies = { clusterId, copies: new Copies(this.#folder, clusterId, modules) };
    return this.#copies.copies;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { limiter, writer } of this.#parts.values()) {
      limiter?.endPeriod();
      await writer[Symbol.asyncDispose]();
    }
  }
}
