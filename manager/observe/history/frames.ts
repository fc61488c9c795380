import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { Log } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { ExpendableDatabase } from '#proto/base/sqlite/expendable-database.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { type Entry, FIELDS, RollUp, type Subject, sampleOf, type Values, valuesOf } from './sample.ts';
export const QUARTER = 15;
/**
 * Two days of minutes, and as many quarters: 30 days. Frames expire by their number and not by their age, so that a
 * clock that jumps ahead deletes nothing.
 */
export const FRAMES_KEPT = 2_880;
/** Rows between two turns of the event loop, and in one message. */
const SLICE_ROWS = 250;
/** Each minute changes a few rows in several tables and indexes, and SQLite writes whole pages. */
const PAGE_BYTES = 1_024;

/** The samples of all subjects in one minute or quarter of an hour. */
export interface Frame {
  /** 1 or QUARTER. */
  readonly minutes: number;
  /** The start, in minutes since 1970. */
  readonly at: number;
  /** The time that was measured. */
  readonly seconds: number;
}

/** A subject, with the minutes of its first frame and of the end of its last one. */
export interface Series extends Subject {
  readonly key: number;
  readonly first: number;
  readonly last: number;
}

/**
 * Samples are ordered by time, so that a minute is appended to a few pages; ordered by subject, it would change one page for
 * each. The row in `frames` is written last: it says that the frame is complete.
 */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS frames (
    minutes INTEGER, at INTEGER, seconds INTEGER NOT NULL, serial INTEGER NOT NULL, PRIMARY KEY (minutes, at)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS series (
    key INTEGER PRIMARY KEY, kind TEXT NOT NULL, id TEXT NOT NULL UNIQUE, name TEXT NOT NULL, project TEXT NOT NULL,
    first INTEGER NOT NULL, last INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS samples (
    minutes INTEGER, at INTEGER, series INTEGER, ${FIELDS.map((field) => `${field} INTEGER`).join()},
    PRIMARY KEY (minutes, at, series)) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS frames_by_serial ON frames (serial);
  CREATE INDEX IF NOT EXISTS series_by_name ON series (name);
`;
const VALUES = FIELDS.map((field) => `s.${field}`).join();
/** A frame that arrives late must not bring back a former name or project. */
const PUT_SERIES = `
  INSERT INTO series VALUES (NULL, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET
    name = iif(excluded.last >= last, excluded.name, name), project = iif(excluded.last >= last, excluded.project, project),
    first = min(first, excluded.first), last = max(last, excluded.last)
  RETURNING key`;
const PUT_SAMPLE = `INSERT OR REPLACE INTO samples VALUES (?, ?, ?, ${FIELDS.map(() => '?').join()})`;
const OF_FRAME = `
  SELECT key, kind, id, name, project, ${VALUES} FROM samples s JOIN series ON key = series
  WHERE minutes = ? AND at = ? AND series > ? ORDER BY series LIMIT ${SLICE_ROWS}`;
const OF_SERIES = `
  SELECT ${VALUES}, s.at FROM frames f CROSS JOIN samples s ON s.minutes = f.minutes AND s.at = f.at AND series = ?
  WHERE f.minutes = ? AND f.at >= ? AND f.at < ?`;
const QUARTERS_DUE = `
  SELECT start, measured FROM (
    SELECT at - at % ${QUARTER} AS start, sum(seconds) AS measured FROM frames WHERE minutes = 1 AND at < ? GROUP BY start)
  WHERE measured > coalesce((SELECT seconds FROM frames WHERE minutes = ${QUARTER} AND at = start), 0)`;

/** The history of load on this manager's disk. No call keeps the event loop for more than a slice of rows. */
export class Frames implements Disposable {
  readonly #database: ExpendableDatabase;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #writing = new Mutex();

  constructor(folder: string, modules: { readonly clock: Pick<Clock, 'wallMs'>; readonly log: Log }) {
    const opts = { path: join(folder, 'load.db'), schema: SCHEMA, pageBytes: PAGE_BYTES };
    this.#database = new ExpendableDatabase(opts, modules);
    this.#clock = modules.clock;
  }

  /** Whether a frame covers more time than the stored one. */
  lacks({ minutes, at, seconds }: Frame): boolean {
    const sql = 'SELECT 1 FROM frames WHERE minutes = ? AND at = ? AND seconds >= ?';
    return this.#database.query(sql, minutes, at, seconds).length === 0;
  }

  /** Stores a frame, unless the stored one covers as much time. */
  put(frame: Frame, entries: readonly Entry[]): Promise<void> {
    return this.#writing.run(async () => {
      if (!this.lacks(frame)) return;
      for (let from = 0; from < entries.length; from += SLICE_ROWS) {
        this.#database.transaction(() => this.#putEntries(frame, entries.slice(from, from + SLICE_ROWS)));
        await yieldToEventLoop();
      }
      // Serial numbers follow the clock, so that those of a new database are above all of a lost one.
      const serial = Math.max(this.#serial() + 1, Math.floor(this.#clock.wallMs()));
      const { minutes, at, seconds } = frame;
      this.#database.query('INSERT OR REPLACE INTO frames VALUES (?, ?, ?, ?)', minutes, at, seconds, serial);
    });
  }

  /** Returns the frames that were stored after a serial number, the newest time first, and the serial number to go on from. */
  after(serial: number): { frames: Frame[]; serial: number } {
    const newest = this.#serial();
    const rows = this.#database.query<[number, number, number]>(
      'SELECT minutes, at, seconds FROM frames WHERE serial > ? ORDER BY +at DESC',
      serial > newest ? 0 : serial,
    );
    return { frames: rows.map(([minutes, at, seconds]) => ({ minutes, at, seconds })), serial: newest };
  }

  async *entriesOf({ minutes, at }: Omit<Frame, 'seconds'>): AsyncGenerator<Entry[]> {
    type Row = [number, Subject['kind'], string, string, string];
    for (let after: number | undefined = 0; after !== undefined; await yieldToEventLoop()) {
      const rows: Row[] = this.#database.query(OF_FRAME, minutes, at, after);
      after = rows[SLICE_ROWS - 1]?.[0];
      yield rows.map((row) => {
        const [, kind, id, name, project] = row;
        return { subject: { kind, id, name, project }, sample: sampleOf(row, 5) };
      });
    }
  }

  /** Returns the series with an id or a name, the newest first. */
  seriesOf(kind: Subject['kind'], idOrName: string): Series[] {
    const rows = this.#database.query<[number, string, string, string, number, number]>(
      'SELECT key, id, name, project, first, last FROM series WHERE kind = ?1 AND (id = ?2 OR name = ?2) ORDER BY last DESC',
      ...[kind, idOrName],
    );
    return rows.map(([key, id, name, project, first, last]) => ({
      key,
      kind,
      id,
      name,
      project,
      first,
      last,
    }));
  }

  /** Calls `take` with each sample of a series in the frames of one length that start from `from` and before `until`. */
  async read(
    { key, first, last }: Series,
    { minutes, from, until }: { readonly minutes: number; readonly from: number; readonly until: number },
    take: (at: number, values: Values) => void,
  ): Promise<void> {
    const [end, slice] = [Math.min(until, last), SLICE_ROWS * minutes];
    for (let at = Math.max(from, first); at < end; at += slice) {
      for (const row of this.#database.query<Values>(OF_SERIES, key, minutes, at, Math.min(end, at + slice)))
        take(row[FIELDS.length] ?? 0, row);
      await yieldToEventLoop();
    }
  }

  /** Returns the end of the last quarter that starts before a minute; 0 if there is none. */
  quartersEnd(before: number): number {
    const sql = `SELECT max(at) + ${QUARTER} FROM frames WHERE minutes = ${QUARTER} AND at < ?`;
    return this.#database.query<[number | null]>(sql, before)[0]?.[0] ?? 0;
  }

  /** Combines the minutes of each past quarter that lacks some of them, and deletes what has expired. */
  async compact(signal: AbortSignal): Promise<void> {
    const now = Math.floor(this.#clock.wallMs() / MINUTE_MS);
    for (const [at, seconds] of this.#database.query<[number, number]>(QUARTERS_DUE, now - (now % QUARTER))) {
      signal.throwIfAborted();
      await this.put({ minutes: QUARTER, at, seconds }, await this.#quarterFrom(at));
    }
    await this.#writing.run(async () => {
      for (const minutes of [1, QUARTER]) await this.#expire(minutes, signal);
      this.#database.query('DELETE FROM series WHERE last <= (SELECT min(at) FROM frames)');
    });
  }

  [Symbol.dispose](): void {
    this.#database[Symbol.dispose]();
  }

  #putEntries({ minutes, at }: Frame, entries: readonly Entry[]): void {
    for (const { subject, sample } of entries) {
      const { kind, id, name, project } = subject;
      const [row] = this.#database.query<[number]>(PUT_SERIES, kind, id, name, project, at, at + minutes);
      this.#database.query(PUT_SAMPLE, minutes, at, row?.[0] ?? null, ...valuesOf(sample));
    }
  }

  #serial(): number {
    return this.#database.query<[number | null]>('SELECT max(serial) FROM frames')[0]?.[0] ?? 0;
  }

  async #quarterFrom(start: number): Promise<Entry[]> {
    const found = new Map<string, { readonly subject: Subject; readonly sum: RollUp }>();
    for (let at = start; at < start + QUARTER; at++)
      for await (const entries of this.entriesOf({ minutes: 1, at }))
        for (const { subject, sample } of entries)
          found.set(subject.id, { subject, sum: (found.get(subject.id)?.sum ?? new RollUp()).add(sample) });
    return Array.from(found.values(), ({ subject, sum }) => ({ subject, sample: sum.sample() }));
  }

  async #expire(minutes: number, signal: AbortSignal): Promise<void> {
    const sql = `SELECT at FROM frames WHERE minutes = ? ORDER BY at DESC LIMIT -1 OFFSET ${FRAMES_KEPT}`;
    for (const [at] of this.#database.query<[number]>(sql, minutes).toReversed()) {
      signal.throwIfAborted();
      // `<=` includes the samples of frames that a crash has left incomplete.
      this.#database.transaction(() => {
        this.#database.query('DELETE FROM samples WHERE minutes = ? AND at <= ?', minutes, at);
        this.#database.query('DELETE FROM frames WHERE minutes = ? AND at <= ?', minutes, at);
      });
      await yieldToEventLoop();
    }
  }
}
