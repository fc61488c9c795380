import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type Clock, StopwatchWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import {
  type ConfinedEnd,
  ConfinedProcess,
  KILLED,
} from '../../core/linux/processes/confined/confined-process.ts';
import type { ConfinedSpec } from '../../core/linux/processes/confined/spec.ts';
import { cpuMsOf, ioBytesOf, signalPid } from '../../core/linux/processes/process.ts';
import { isHopeless, isSkippedFile, retriedRequestIn } from './failures.ts';

/** When a run is given up. By itself, restic waits for a silent server for ever, and retries for up to 15 minutes. */
export interface Patience {
  /** Longest time without reading, writing or computing. */
  readonly silenceMsMax: number;
  /** Longest time in which all attempts of one request fail. */
  readonly failingMsMax: number;
}

export interface RunOpts {
  readonly patience: Patience;
  readonly signal: AbortSignal;
  /** If it throws, restic is stopped before it sees the end of its input. */
  readonly input?: AsyncIterable<Uint8Array>;
  /** Receives the lines of the output, which is then not kept. Returns whether a line shows progress. */
  readonly onLine?: (line: string) => boolean;
  /** Receives the lines of the error output, of which the result has only the last. */
  readonly onErrorLine?: (line: string) => void;
  /** Called every second with the bytes that restic has written. */
  readonly onWritten?: (bytes: number) => void;
}

export interface RunResult extends ConfinedEnd {
  readonly output: readonly Buffer[];
  /** Why restic was stopped, unless it has ended by itself. */
  readonly gaveUp?: 'silence' | 'errors';
  /** The first error of a file that restic has skipped. Its consequences may push it out of `stderr`. */
  readonly skipped?: string | undefined;
}

const WATCH_PERIOD_MS = 1_000;
/** An idle Go program reads and writes a few bytes to wake its threads. */
const IDLE_BYTES_MAX = 4_096;
/** On a busy machine, deriving the key from the password takes long, without any I/O. */
const IDLE_CPU_SHARE_MAX = 0.005;
/** Time for restic to remove its lock after SIGINT. */
const CLEANUP_MS = 3_000;
/** A killed restic ends at once, unless it waits for a file system that does not answer. */
const KILL_WAIT_MS_MAX = 5_000;
/** The largest output is the managers' state. */
const OUTPUT_BYTES_MAX = 2 * 1024 ** 3;

/** One run of restic, confined and with deadlines. */
export class ResticRun {
  readonly #opts: RunOpts;
  readonly #clock: Clock;
  readonly #process = new ConfinedProcess();
  readonly #abandoned = Promise.withResolvers<ConfinedEnd>();
  readonly #output: Buffer[] = [];
  #outputBytes = 0;
  #skipped: string | undefined;
  /** The times below are read from it, so that a stall of the daemon or the machine is not blamed on the server. */
  readonly #stopwatch: StopwatchWithoutStalls;
  /** When each request that restic repeats has first failed. */
  readonly #failingSinceMs = new Map<string, number>();
  /** When restic last made progress, and its I/O and processor time until then. */
  #active = { atMs: 0, bytes: 0, cpuMs: 0 };
  #stop: { readonly gaveUp?: 'silence' | 'errors'; readonly error?: unknown } | undefined;
  #cancelTimer: () => void = () => undefined;

  /** Resolves when restic has ended. Rejects with the reason of the signal, or with the error of the input. */
  static async toEnd(spec: ConfinedSpec, opts: RunOpts, clock: Clock): Promise<RunResult> {
    opts.signal.throwIfAborted();
    return await new ResticRun(opts, clock).#run(spec);
  }

  private constructor(opts: RunOpts, clock: Clock) {
    this.#opts = opts;
    this.#clock = clock;
    this.#stopwatch = new StopwatchWithoutStalls(clock, WATCH_PERIOD_MS, () => {
      if (this.#isSilent()) this.#interrupt({ gaveUp: 'silence' });
    });
  }

  async #run(spec: ConfinedSpec): Promise<RunResult> {
    using restic = this.#process;
    using _stopwatch = this.#stopwatch;
    const { signal } = this.#opts;
    const abort = (): void => this.#interrupt({ error: signal.reason });
    signal.addEventListener('abort', abort, { once: true });
    restic.run(spec);
    this.#readOutput();
    void this.#writeInput();
    const end = await Promise.race([restic.ended, this.#abandoned.promise]);
    this.#cancelTimer();
    signal.removeEventListener('abort', abort);
    if (this.#stop && 'error' in this.#stop) throw this.#stop.error;
    return {
      ...end,
      output: this.#output,
      skipped: this.#skipped,
      ...(this.#stop?.gaveUp && { gaveUp: this.#stop.gaveUp }),
    };
  }

  async #writeInput(): Promise<void> {
    const { stdin } = this.#process;
    const { input } = this.#opts;
    // A failed write means that restic has ended, and its exit code tells why.
    if (input) await pipeline(this.#guarded(input), stdin, { end: false }).catch(() => undefined);
    if (this.#stop === undefined) stdin.end();
  }

  async *#guarded(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      yield* input;
    } catch (error) {
      if (!this.#process.stdin.destroyed) this.#interrupt({ error });
    }
  }

  #readOutput(): void {
    const { stdout, stderr } = this.#process;
    const { onLine, onErrorLine } = this.#opts;
    stdout.on('data', (chunk: Buffer) => {
      this.#outputBytes += chunk.length;
      if (onLine) return;
      if (this.#outputBytes <= OUTPUT_BYTES_MAX) this.#output.push(chunk);
      else this.#interrupt({ error: new ShoalError('RESOURCE_EXHAUSTED', 'restic has written over 2 GiB') });
    });
    if (onLine)
      eachLine(stdout, (line) => {
        if (onLine(line)) this.#active = { ...this.#active, atMs: this.#stopwatch.elapsedMs };
      });
    eachLine(stderr, (line) => {
      onErrorLine?.(line);
      if (isSkippedFile(line)) this.#skipped ??= line;
      if (isHopeless(line) || this.#failsTooLong(retriedRequestIn(line)))
        this.#interrupt({ gaveUp: 'errors' });
    });
  }

  #failsTooLong(request: string | undefined): boolean {
    if (request === undefined) return false;
    const nowMs = this.#stopwatch.elapsedMs;
    const sinceMs = this.#failingSinceMs.getOrInsertComputed(request, () => nowMs);
    return nowMs - sinceMs > this.#opts.patience.failingMsMax;
  }

  #isSilent(): boolean {
    const { pid } = this.#process;
    const io = pid === undefined ? undefined : ioBytesOf(pid);
    if (pid === undefined || io === undefined) return false;
    this.#opts.onWritten?.(io.written);
    // restic writes status lines also while it waits.
    const bytes = io.read + io.written - this.#outputBytes;
    const now = { atMs: this.#stopwatch.elapsedMs, bytes, cpuMs: cpuMsOf(pid) };
    const { silenceMsMax } = this.#opts.patience;
    const hasComputed = now.cpuMs - this.#active.cpuMs > silenceMsMax * IDLE_CPU_SHARE_MAX;
    if (hasComputed || bytes - this.#active.bytes > IDLE_BYTES_MAX) this.#active = now;
    return now.atMs - this.#active.atMs > silenceMsMax;
  }

  #interrupt(stop: { readonly gaveUp?: 'silence' | 'errors'; readonly error?: unknown }): void {
    const { pid } = this.#process;
    if (this.#stop !== undefined) return;
    this.#stop = stop;
    this.#stopwatch[Symbol.dispose]();
    if (pid === undefined) return;
    signalPid(pid, 'SIGINT');
    this.#cancelTimer = this.#clock.timer(CLEANUP_MS, () => this.#kill());
  }

  #kill(): void {
    const end = { code: KILLED, stderr: 'restic does not end, because a file system does not respond' };
    this.#process.kill();
    this.#cancelTimer = this.#clock.timer(KILL_WAIT_MS_MAX, () => this.#abandoned.resolve(end));
  }
}

function eachLine(input: Readable, handle: (line: string) => void): void {
  createInterface({ input })
    .on('line', handle)
    .on('error', () => undefined);
}
