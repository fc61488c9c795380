import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { backoffMs } from '#proto/base/backoff.ts';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { LogRecord } from '../../engine.ts';
import { maybeReadText } from '../../linux/files/maybe-read.ts';
import type { ParsedRecord } from '../format.ts';
import { followLog } from '../reader.ts';
import { addressText, connectToLog, type LogConnection } from './connection.ts';
import type { Line, LogTarget } from './messages.ts';

const CONNECT_MS_MAX = 10_000;
const RETRY = { firstMs: 200, maxMs: 15_000 };
/** After a crash of the daemon, the lines of this time are sent twice. */
const STORE_AFTER_MS = 1_000;
/** How long a receiver that does not read can keep the deleted log of a container open. */
const REMOVAL_CHECK_MS = 60_000;

export interface ForwardingModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** Connects within a time limit. */
export async function connectInTime(
  { address }: LogTarget,
  clock: Pick<Clock, 'timer'>,
  signal?: AbortSignal,
): Promise<LogConnection> {
  const late = new AbortController();
  const cancel = timerWithoutStalls(clock, CONNECT_MS_MAX, () => late.abort());
  try {
    return await connectToLog(address, AbortSignal.any([late.signal, ...(signal ? [signal] : [])]));
  } catch (error) {
    throw late.signal.aborted ? new Error(`no response within ${CONNECT_MS_MAX / 1000} s`) : error;
  } finally {
    cancel();
  }
}

/**
 * Sends the lines of one log file to a target. The file is the queue, and a file beside it records how far it was sent,
 * so the container waits neither for the target nor for the daemon.
 */
export class Forwarding {
  /** Resolves when all lines of an ended container are sent, its log is deleted, or after `stop`. */
  readonly done: Promise<void>;
  readonly #path: string;
  readonly #target: LogTarget;
  readonly #modules: ForwardingModules;
  readonly #ended = new AbortController();
  readonly #stopping = new AbortController();
  #mark = LOG_START;
  #failures = 0;
  #cancelStore: (() => void) | undefined;
  #cancelRemovalCheck: (() => void) | undefined;

  /** Begins when `previous`, the forwarding of the container's last run, has stopped. */
  constructor(path: string, target: LogTarget, modules: ForwardingModules, previous?: Forwarding) {
    this.#path = path;
    this.#target = target;
    this.#modules = modules;
    this.#scheduleRemovalCheck();
    this.done = this.#run(previous).finally(() => this.#cancelRemovalCheck?.());
  }

  get isFailing(): boolean {
    return this.#failures > 0;
  }

  /** Must be called when the container has written its last output. */
  finish(): void {
    this.#ended.abort();
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.done;
  }

  #scheduleRemovalCheck(): void {
    const mark = this.#mark;
    this.#cancelRemovalCheck = this.#modules.clock.timer(REMOVAL_CHECK_MS, () => {
      if (this.#mark !== mark || existsSync(dirname(this.#path))) this.#scheduleRemovalCheck();
      else this.#stopping.abort();
    });
  }

  async #run(previous: Forwarding | undefined): Promise<void> {
    const { clock, random, log } = this.#modules;
    const { signal } = this.#stopping;
    await previous?.stop();
    this.#mark = readMark(this.#markPath);
    this.#record(() => writeFileSync(unfinishedPath(this.#path), ''));
    const isWanted = (): boolean => !signal.aborted && existsSync(dirname(this.#path));
    while (isWanted()) {
      try {
        await this.#sendAll(signal);
        if (!signal.aborted) this.#record(() => rmSync(unfinishedPath(this.#path)));
        break;
      } catch (err) {
        const where = { log: this.#path, to: addressText(this.#target.address), err };
        if (this.#failures === 0 && isWanted())
          log.warn('cannot send the log of a container, retrying', where);
        await clock.sleep(backoffMs(RETRY, this.#failures++, random), signal).catch(() => undefined);
      }
    }
    if (this.#cancelStore !== undefined) this.#storeMark();
  }

  async #sendAll(signal: AbortSignal): Promise<void> {
    using stack = new DisposableStack();
    const connection = stack.use(await connectInTime(this.#target, this.#modules.clock, signal));
    // A write to a target that does not read ends only with the connection.
    const close = (): void => connection[Symbol.dispose]();
    signal.addEventListener('abort', close);
    stack.defer(() => signal.removeEventListener('abort', close));
    const records = followLog(this.#path, Date.parse(this.#mark.at) || 0, this.#ended.signal, signal);
    for await (const { line, mark } of unsentLines(records, this.#mark)) {
      signal.throwIfAborted();
      const message = this.#target.encode(line);
      if (message !== undefined) await connection.send(message);
      signal.throwIfAborted();
      this.#failures = 0;
      if (mark !== undefined) this.#advance(mark);
    }
  }

  #advance(mark: LogMark): void {
    this.#mark = mark;
    this.#cancelStore ??= this.#modules.clock.timer(STORE_AFTER_MS, () => this.#storeMark());
  }

  #storeMark(): void {
    this.#cancelStore?.();
    this.#cancelStore = undefined;
    this.#record(() => writeFileSync(this.#markPath, `${this.#mark.at} ${this.#mark.count}\n`));
  }

  /** Changes a file beside the log. Sending continues if that fails, as on a full disk. */
  #record(change: () => void): void {
    try {
      change();
    } catch (err) {
      if ((err as NodeJS.ErrnoException).code === 'ENOENT') return;
      this.#modules.log.warn('cannot record how far a log was sent', { log: this.#path, err });
    }
  }

  get #markPath(): string {
    return `${this.#path}.sent`;
  }
}

/** Whether the last forwarding of a log was stopped before it had sent all lines. */
export function isUnfinished(path: string): boolean {
  return existsSync(unfinishedPath(path));
}

function unfinishedPath(path: string): string {
  return `${path}.sending`;
}

/** A missing or damaged file gives the start of the log: lines are rather repeated than lost. */
function readMark(path: string): LogMark {
  const [, at, count] = /^(\S+Z) (\d+)\n$/.exec(maybeReadText(path) ?? '') ?? [];
  return at === undefined ? LOG_START : { at, count: Number(count) };
}

/** A position in a log: after the first `count` records with the time `at`. Times stay valid when files are rotated. */
export interface LogMark {
  readonly at: string;
  readonly count: number;
}

export const LOG_START: LogMark = { at: '', count: 0 };
/** Docker sends longer lines in parts of this size, too. */
const LINE_BYTES_MAX = 16 * 1024;

/** A line to send. `mark` is the position after it; absent while the other stream is in the middle of a line. */
export interface UnsentLine {
  readonly line: Line;
  readonly mark: LogMark | undefined;
}

/** Yields the lines of the records after a mark. Joins the parts in which conmon has written a line. */
export async function* unsentLines(
  records: AsyncIterable<ParsedRecord>,
  sent: LogMark,
): AsyncGenerator<UnsentLine> {
  const begun = new Map<LogRecord['stream'], Line>();
  let mark = LOG_START;
  let isPast = false;
  for await (const record of records) {
    mark = { at: record.at, count: record.at === mark.at ? mark.count + 1 : 1 };
    // Once past the mark, times are not compared any more: the clock may have been set back.
    const isSent: boolean =
      !isPast && (mark.at < sent.at || (mark.at === sent.at && mark.count <= sent.count));
    isPast = !isSent || (mark.at === sent.at && mark.count === sent.count);
    if (isSent) continue;
    const line = continued(begun.get(record.stream), record);
    begun.delete(record.stream);
    if (line.isPartial && line.data.length < LINE_BYTES_MAX) begun.set(record.stream, line);
    else yield { line, mark: begun.size === 0 ? mark : undefined };
  }
  for (const [stream, line] of begun) {
    begun.delete(stream);
    yield { line: { ...line, isPartial: false }, mark: begun.size === 0 ? mark : undefined };
  }
}

function continued(begun: Line | undefined, { stream, at, data, full }: ParsedRecord): Line {
  const text = full ? data.subarray(0, -1) : data;
  if (begun === undefined) return { stream, at, data: text, isPartial: !full };
  return { ...begun, data: Buffer.concat([begun.data, text]), isPartial: !full };
}
