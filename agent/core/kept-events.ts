import { hash } from 'node:crypto';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { ExpendableDatabase } from '#proto/base/sqlite/expendable-database.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { EngineEvent } from './events.ts';

export interface KeptEventsOpts {
  readonly folder: string;
  /** The size of all events as text. */
  readonly bytesMax?: number;
}

interface KeptEventsModules {
  readonly clock: Pick<Clock, 'wallMs' | 'timer'>;
  readonly log: Log;
}

const AGE_MS_MAX = 30 * 86_400_000;
const BYTES_MAX = 64_000_000;
/** The part of that size which the commands of health checks may take. */
const ROUTINE_PART = 1 / 64;
/** A daemon that is killed loses the events of this time. */
const WRITE_AFTER_MS = 100;
const RETRY_MS = 30_000;
/** While the disk takes no events, the newest wait in memory. */
const UNWRITTEN_MAX = 10_000;
/** Between two turns of the event loop, and in one message. */
const SLICE_ROWS = 200;
const SLICE_BYTES = 500_000;
/** Events of no service have one of these shares. */
const [ROUTINE, LOCAL, SWARM] = ['routine', 'local', 'swarm'];

/** Only events of the cluster have a `key`. `at` is in microseconds. `copied` has the serial number reached on each manager. */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS events (
    serial INTEGER PRIMARY KEY, at INTEGER NOT NULL, share TEXT NOT NULL, key TEXT, json TEXT NOT NULL);
  CREATE TABLE IF NOT EXISTS shares (share TEXT PRIMARY KEY, bytes INTEGER NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS copied (node TEXT PRIMARY KEY, serial INTEGER NOT NULL) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS by_time ON events (at);
  CREATE INDEX IF NOT EXISTS by_share ON events (share, at);
  CREATE UNIQUE INDEX IF NOT EXISTS by_key ON events (key) WHERE key NOTNULL;
  CREATE INDEX IF NOT EXISTS shared ON events (serial) WHERE key NOTNULL;
  CREATE TRIGGER IF NOT EXISTS added AFTER INSERT ON events BEGIN
    INSERT INTO shares VALUES (new.share, octet_length(new.json)) ON CONFLICT DO UPDATE SET bytes = bytes + excluded.bytes; END;
  CREATE TRIGGER IF NOT EXISTS deleted AFTER DELETE ON events BEGIN
    UPDATE shares SET bytes = bytes - octet_length(old.json) WHERE share = old.share;
    DELETE FROM shares WHERE share = old.share AND bytes <= 0; END;
`;
const BY_TIME = `
  SELECT serial, octet_length(json), at FROM events WHERE at >= ?1 AND (at > ?1 OR serial > ?2) AND +serial <= ?3
  ORDER BY at, serial LIMIT ${SLICE_ROWS}`;
const SHARED = `SELECT serial, octet_length(json) FROM events WHERE key NOTNULL AND serial > ? ORDER BY serial LIMIT ${SLICE_ROWS}`;
const EXPIRE = `DELETE FROM events WHERE serial IN (SELECT serial FROM events WHERE at < ? LIMIT ${SLICE_ROWS})`;
const DROP_OLDEST =
  'DELETE FROM events WHERE serial IN (SELECT serial FROM events WHERE share = ? ORDER BY at LIMIT 20) RETURNING 1';

type Listed = readonly [serial: number, bytes: number, at?: number];

/**
 * The events of the last 30 days, on disk. Above the limit of size, the oldest events of the largest share are deleted. Each
 * service has a share, so one that keeps failing does not push out the events of others.
 */
export class KeptEvents implements Disposable {
  readonly #modules: KeptEventsModules;
  readonly #bytesMax: number;
  readonly #database: ExpendableDatabase;
  readonly #unwritten: EngineEvent[] = [];
  #cancelWrite: (() => void) | undefined;
  #serial: number | undefined;
  #isDisposed = false;

  constructor({ folder, bytesMax = BYTES_MAX }: KeptEventsOpts, modules: KeptEventsModules) {
    this.#modules = modules;
    this.#bytesMax = bytesMax;
    this.#database = new ExpendableDatabase({ path: join(folder, 'events.db'), schema: SCHEMA }, modules);
  }

  add(event: EngineEvent): void {
    if (this.#unwritten.push(withoutArguments(event)) > UNWRITTEN_MAX) this.#unwritten.shift();
    this.#writeAfter(WRITE_AFTER_MS);
  }

  /** Yields the events from `fromNs` on that were added before this call, in order of time. */
  since(fromNs: bigint): AsyncIterable<EngineEvent> {
    const oldestNs = BigInt(Math.floor(this.#modules.clock.wallMs() - AGE_MS_MAX)) * 1_000_000n;
    const unwritten = this.#unwritten.filter(({ timeNs }) => timeNs >= fromNs);
    return this.#read(fromNs > oldestNs ? fromNs : oldestNs, this.#newestSerial(), unwritten);
  }

  /** Returns the next events of the cluster that were stored after a serial number, and the number to go on from. */
  sharedAfter(serial: number): { events: string[]; serial: number } {
    const rows = this.#slice(SHARED, serial > this.#newestSerial() ? 0 : serial);
    return { events: this.#textsOf(rows), serial: rows.at(-1)?.[0] ?? serial };
  }

  serialOf(nodeId: string): number {
    return this.#database.query<[number]>('SELECT serial FROM copied WHERE node = ?', nodeId)[0]?.[0] ?? 0;
  }

  /** Stores those of another manager's events that this node lacks. */
  addFrom(
    nodeId: string,
    { events, serial }: { readonly events: readonly string[]; readonly serial: number },
  ): void {
    // Events that this node has emitted come first, so that a reader gets none of them a second time as a copy.
    while (this.#unwritten.length > 0) this.#writeSlice();
    this.#database.transaction(() => {
      for (const text of events) this.#insert(eventOf(text));
      this.#database.query('INSERT OR REPLACE INTO copied VALUES (?, ?)', nodeId, serial);
      this.#trim();
    });
  }

  /** Deletes the events of a cluster that this node has left: the next one may have projects with the same names. */
  forgetCluster(): void {
    try {
      while (this.#unwritten.length > 0) this.#writeSlice();
      this.#database.query('DELETE FROM events WHERE share != ?', LOCAL);
      this.#database.query('DELETE FROM copied');
    } catch (err) {
      this.#modules.log.warn('cannot delete the events of the swarm, leaving it anyway', { err });
    }
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#cancelWrite?.();
    while (this.#unwritten.length > 0 && this.#tryWrite());
    this.#database[Symbol.dispose]();
  }

  async *#read(
    fromNs: bigint,
    serialMax: number,
    unwritten: readonly EngineEvent[],
  ): AsyncGenerator<EngineEvent> {
    let last: Listed | undefined = [0, 0, Number(fromNs / 1_000n)];
    while (last !== undefined && serialMax > 0) {
      const rows = this.#slice(BY_TIME, last[2] ?? 0, last[0], serialMax);
      last = rows.at(-1);
      yield* this.#textsOf(rows)
        .map(eventOf)
        .filter(({ timeNs }) => timeNs >= fromNs);
      await yieldToEventLoop();
    }
    yield* unwritten;
  }

  #slice(sql: string, ...values: readonly number[]): Listed[] {
    let bytesBefore = 0;
    return this.#database.query<Listed>(sql, ...values).filter(([, bytes]) => {
      const fits = bytesBefore < SLICE_BYTES;
      bytesBefore += bytes;
      return fits;
    });
  }

  #textsOf(rows: readonly Listed[]): string[] {
    // SQLite does not notice damage within a text.
    const sql = 'SELECT json FROM events WHERE serial = ? AND json_valid(json)';
    return rows.flatMap(([serial]) => this.#database.query<[string]>(sql, serial).flat());
  }

  /** Returns 0 if the file cannot be opened, as on a full disk. */
  #newestSerial(): number {
    try {
      this.#serial ??= this.#database.query<[number | null]>('SELECT max(serial) FROM events')[0]?.[0] ?? 0;
    } catch (err) {
      this.#modules.log.debug('cannot read the kept events', { err });
    }
    return this.#serial ?? 0;
  }

  #writeAfter(ms: number): void {
    if (this.#isDisposed) return;
    this.#cancelWrite ??= this.#modules.clock.timer(ms, () => {
      this.#cancelWrite = undefined;
      const isWritten = this.#tryWrite();
      if (this.#unwritten.length > 0) this.#writeAfter(isWritten ? 0 : RETRY_MS);
    });
  }

  #tryWrite(): boolean {
    try {
      this.#writeSlice();
      return true;
    } catch (err) {
      this.#modules.log.warn('cannot store events, retrying', { err });
      return false;
    }
  }

  #writeSlice(): void {
    this.#database.transaction(() => {
      for (const event of this.#unwritten.slice(0, SLICE_ROWS)) this.#insert(event);
      this.#trim();
    });
    this.#unwritten.splice(0, SLICE_ROWS);
  }

  #insert(event: EngineEvent): void {
    // Serial numbers follow the clock, so that those of a new database are above all of a lost one.
    this.#serial = Math.max(this.#newestSerial() + 1, Math.floor(this.#modules.clock.wallMs()) * 1_000);
    this.#database.query(
      'INSERT INTO events VALUES (?, ?, ?, ?, ?) ON CONFLICT DO NOTHING',
      ...[this.#serial, event.timeNs / 1_000n, shareOf(event), keyOf(event), textOf(event)],
    );
  }

  #trim(): void {
    this.#database.query(EXPIRE, (this.#modules.clock.wallMs() - AGE_MS_MAX) * 1_000);
    for (let share = this.#shareToTrim(); share !== undefined; share = this.#shareToTrim())
      // In a damaged file a share can have bytes without events, and the loop must still end.
      if (this.#database.query(DROP_OLDEST, share).length === 0)
        this.#database.query('DELETE FROM shares WHERE share = ?', share);
  }

  #shareToTrim(): string | undefined {
    const [row] = this.#database.query<[string]>(
      `SELECT share FROM shares WHERE (share = '${ROUTINE}' AND bytes > ?) OR (SELECT sum(bytes) FROM shares) > ?
       ORDER BY bytes DESC LIMIT 1`,
      ...[this.#bytesMax * ROUTINE_PART, this.#bytesMax],
    );
    return row?.[0];
  }
}

/** The arguments of `docker exec` may contain a password, which must not stay on disk. */
function withoutArguments(event: EngineEvent): EngineEvent {
  if (event.type !== 'container' || event.owner?.isRoutine) return event;
  return { ...event, action: event.action.replace(/^(exec_\w+: [^ ]*) .*/s, '$1 …') };
}

function shareOf({ type, id, attributes, scope, owner }: EngineEvent): string {
  if (owner?.isRoutine) return ROUTINE;
  if (scope === 'local') return owner?.serviceId === undefined ? LOCAL : `containers of ${owner.serviceId}`;
  if (type === 'task') return `tasks of ${attributes['service.id']}`;
  return type === 'service' ? `service ${id}` : SWARM;
}

function keyOf({ type, action, id, attributes, scope, owner }: EngineEvent): string | null {
  if (scope === 'local') return null;
  return hash('sha256', JSON.stringify([owner?.key, type, action, id, attributes]), 'base64').slice(0, 16);
}

function textOf(event: EngineEvent): string {
  return JSON.stringify({ ...event, timeNs: String(event.timeNs) });
}

function eventOf(text: string): EngineEvent {
  const event = JSON.parse(text) as Omit<EngineEvent, 'timeNs'> & { readonly timeNs: string };
  return { ...event, timeNs: BigInt(event.timeNs) };
}
