import { appendFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import type { Log } from '#proto/base/log.ts';
import { rotateIfLarge } from '../../core/logs/rotation.ts';

/*
 * The access log has the format of a container's log (core/logs/format.ts), and so shares its rotation and its reader. A
 * record has the name of the service, a tab, and HAProxy's line: making JSON of every request would cost more than parsing it.
 */

const MIB = 1024 * 1024;
export const ACCESS_LOG_FILES = { driver: 'local', bytesMax: 16 * MIB, filesMax: 4 } as const;
const WRITE_AFTER_MS = 100;
/** Further records are dropped while the disk is slow. */
const WAITING_BYTES_MAX = 8 * MIB;
/** HAProxy's threads log slightly out of order. A larger step back is one of the clock. */
const DISORDER_MS_MAX = 1_000;
const NS_PER_MS_DIGITS = 6;

export interface AccessLogModules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly log: Log;
  readonly onLost: (records: number) => void;
}

/** Creates the folder of the access log if it is missing, and returns the path of its current file. */
export async function accessLogIn(folder: string): Promise<string> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  return join(folder, 'access.log');
}

/** Appends requests to the access log. Never makes its caller wait. */
export class AccessLogWriter implements AsyncDisposable {
  readonly #folder: string;
  readonly #modules: AccessLogModules;
  readonly #writes = new Coalescer(() => this.#write());
  #waiting: string[] = [];
  #waitingBytes = 0;
  #cancelWrite: (() => void) | undefined;
  #isFailing = false;
  #last = { atMs: 0, text: '', serial: 0 };

  constructor(folder: string, modules: AccessLogModules) {
    this.#folder = folder;
    this.#modules = modules;
  }

  add(atMs: number, serviceName: string, line: string): void {
    if (this.#waitingBytes >= WAITING_BYTES_MAX) return this.#modules.onLost(1);
    const record = `${this.#timestamp(atMs)} stdout F ${serviceName}\t${line}\n`;
    this.#waiting.push(record);
    this.#waitingBytes += record.length;
    this.#cancelWrite ??= this.#modules.clock.timer(WRITE_AFTER_MS, () => void this.#writes.run());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writes.run();
  }

  /** Readers need rising times, so the nanoseconds count the records of one millisecond. */
  #timestamp(atMs: number): string {
    if (atMs > this.#last.atMs || atMs < this.#last.atMs - DISORDER_MS_MAX)
      this.#last = { atMs, text: new Date(atMs).toISOString().slice(0, -1), serial: 0 };
    return `${this.#last.text}${String(this.#last.serial++).padStart(NS_PER_MS_DIGITS, '0')}+00:00`;
  }

  async #write(): Promise<void> {
    const records = this.#waiting;
    this.#cancelWrite?.();
    [this.#waiting, this.#waitingBytes, this.#cancelWrite] = [[], 0, undefined];
    if (records.length === 0) return;
    try {
      const path = await accessLogIn(this.#folder);
      await rotateIfLarge(path, ACCESS_LOG_FILES);
      // A failed write may have left half a line.
      await appendFile(path, (this.#isFailing ? '\n' : '') + records.join(''), {
        encoding: 'latin1',
        mode: 0o600,
      });
      this.#isFailing = false;
    } catch (err) {
      if (!this.#isFailing) this.#modules.log.warn('cannot write the access log', { err });
      this.#isFailing = true;
      this.#modules.onLost(records.length);
    }
  }
}
