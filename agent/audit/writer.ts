import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { asciiJson } from '#proto/base/text.ts';
import type { AuditRecord } from '#proto/types/access/audit.ts';
import type { Series } from './series.ts';

/** Records that wait for a stalled disk. Further ones are lost. */
const QUEUED_MAX = 5_000;
const LINES_PER_WRITE_MAX = 100;

export interface WriterModules {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly log: Log;
}

/**
 * Writes records in the background. No request waits for the disk or fails with it: a full disk is repaired through the API.
 * Lost records are counted, and the next write states their number.
 */
export class RecordWriter {
  readonly #series: Pick<Series, 'append'>;
  readonly #modules: WriterModules;
  readonly #queued: string[] = [];
  #writing: Promise<void> | undefined;
  #lost = 0;

  constructor(series: Pick<Series, 'append'>, modules: WriterModules) {
    this.#series = series;
    this.#modules = modules;
  }

  add(record: AuditRecord): void {
    if (this.#queued.length >= QUEUED_MAX) this.#lose(1, new Error('too many records wait for the disk'));
    else this.#queued.push(asciiJson(record));
    this.#writing ??= this.#writeQueued();
  }

  /** Resolves when no record waits. */
  async idle(): Promise<void> {
    await this.#writing;
  }

  async #writeQueued(): Promise<void> {
    do await this.#write(this.#queued.splice(0, LINES_PER_WRITE_MAX));
    while (this.#queued.length > 0);
    this.#writing = undefined;
  }

  async #write(lines: readonly string[]): Promise<void> {
    const lost = this.#lost;
    try {
      await this.#series.append(lost === 0 ? lines : [asciiJson(this.#recordOfLoss(lost)), ...lines]);
      this.#lost -= lost;
    } catch (error) {
      this.#lose(lines.length, error);
    }
  }

  #lose(count: number, err: unknown): void {
    if (this.#lost === 0) this.#modules.log.error('cannot write audit records', { err });
    this.#lost += count;
  }

  #recordOfLoss(Count: number): AuditRecord {
    const Time = new Date(this.#modules.clock.wallMs()).toISOString();
    const sender = { User: '', Credential: '', Address: '' };
    return { Time, ...sender, Action: 'audit.lost', Object: '', Project: '', Result: 'failed', Count };
  }
}
