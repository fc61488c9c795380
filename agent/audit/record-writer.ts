import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import type { Log } from '#proto/base/log.ts';
import { asciiJson } from '#proto/base/text.ts';
import type { AuditRecord } from '#proto/types/access/audit.ts';
import type { Series } from './series.ts';

/** Records that wait for a full or stalled disk. Further ones are only counted. */
const QUEUED_MAX = 5_000;
const LINES_PER_WRITE_MAX = 100;
/** The time until written records are synced, and a failed write is repeated. */
const SETTLE_MS = 1_000;

interface RecordWriterModules {
  readonly series: Pick<Series, 'append' | 'sync'>;
  readonly onWrite: () => void;
  readonly clock: Pick<Clock, 'timer'>;
  readonly log: Log;
}

/**
 * Writes records in the background, and keeps each until it is written. No request waits for the disk or fails with it: a
 * full disk is repaired through the API.
 */
export class RecordWriter implements AsyncDisposable {
  readonly #modules: RecordWriterModules;
  readonly #queued: AuditRecord[] = [];
  readonly #runs = new Coalescer(() => this.#run());
  /** Counts the records for which the queue had no room, from the time of the first. */
  #loss: AuditRecord | undefined;
  #isFailing = false;
  #isSyncDue = false;
  #isClosed = false;
  #cancel: (() => void) | undefined;

  constructor(modules: RecordWriterModules) {
    this.#modules = modules;
  }

  add(record: AuditRecord): void {
    if (this.#queued.length < QUEUED_MAX) this.#queued.push(record);
    else this.#loss = recordOfLoss(this.#loss?.Time ?? record.Time, (this.#loss?.Count ?? 0) + 1);
    this.#settleSoon();
    void this.#runs.run();
  }

  /** Resolves when each record is written, or the disk has refused it. */
  idle(): Promise<void> {
    return this.#runs.idle();
  }

  /** Returns the records that the disk has refused so far. */
  unwritten(): AuditRecord[] {
    return this.#isFailing ? this.#queued.concat(this.#loss ?? []) : [];
  }

  /** Records that the disk still refuses go to the daemon's log. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    this.#cancel?.();
    await this.#runs.run();
    for (const record of this.unwritten())
      this.#modules.log.error('an audit record was not stored', { record: asciiJson(record) });
  }

  #settleSoon(): void {
    if (this.#isClosed) return;
    this.#cancel ??= this.#modules.clock.timer(SETTLE_MS, () => {
      this.#cancel = undefined;
      this.#isSyncDue = true;
      void this.#runs.run();
    });
  }

  async #run(): Promise<void> {
    const isSyncDue = this.#isSyncDue;
    this.#isSyncDue = false;
    try {
      while (this.#queued.length > 0) await this.#writeOldest();
      if (isSyncDue) await this.#modules.series.sync();
      this.#isFailing = false;
    } catch (err) {
      if (!this.#isFailing) this.#modules.log.error('cannot write audit records', { err });
      this.#isFailing = true;
      this.#settleSoon();
    }
  }

  async #writeOldest(): Promise<void> {
    const { series, onWrite } = this.#modules;
    const lines = this.#queued.slice(0, LINES_PER_WRITE_MAX).map((record) => asciiJson(record));
    this.#queued.splice(0, await series.append(lines));
    if (this.#loss !== undefined) this.#queued.push(this.#loss);
    this.#loss = undefined;
    onWrite();
  }
}

function recordOfLoss(Time: string, Count: number): AuditRecord {
  const sender = { User: '', Credential: '', Address: '' };
  return { Time, ...sender, Action: 'audit.lost', Object: '', Project: '', Result: 'failed', Count };
}
