import { type Clock, StopwatchWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { maybeParseJson } from '#proto/base/json.ts';
import type { PhaseJob } from '../phase-runner.ts';
import type { PassPlan } from './helper/protocol.ts';
import type { PassReport } from './pacing.ts';
import { parseProgress } from './rsync.ts';

/** Long enough for the source to sync a busy disk. */
const STALL_MS = 120_000;
const WATCH_PERIOD_MS = 1_000;
const LINE_CHARS_MAX = 1_000;

interface Modules extends Pick<PhaseJob, 'onProgress'> {
  readonly clock: Pick<Clock, 'monotonicMs' | 'timer'>;
  readonly onStall: (error: ShoalError) => void;
}

/** Watches a pass on the target: reports its progress, and notices when nothing has happened for STALL_MS. */
export class PassMonitor implements Disposable {
  readonly #names: { readonly volume: string; readonly hostname: string };
  readonly #modules: Modules;
  #plan: PassPlan | undefined;
  /** When rsync began to write files. */
  #sendingSinceMs: number | undefined;
  #receivedBytes = 0;
  #lastLine = '';
  /** The data passes through this process, so its own stall stops the copy. */
  readonly #stopwatch: StopwatchWithoutStalls;
  #activeAtMs = 0;

  constructor(names: { readonly volume: string; readonly hostname: string }, modules: Modules) {
    this.#names = names;
    this.#modules = modules;
    this.#stopwatch = new StopwatchWithoutStalls(modules.clock, WATCH_PERIOD_MS, () => this.#checkStall());
  }

  /** Takes the next part of the helper's standard output. */
  read(text: string): void {
    this.#noteActivity();
    const lines = (this.#lastLine + text).split(/[\r\n]/);
    this.#lastLine = (lines.pop() ?? '').slice(0, LINE_CHARS_MAX);
    if (this.#plan === undefined && lines[0] !== undefined) this.#begin(lines[0]);
    // rsync ends a line of progress only when it begins the next one.
    const bytes = parseProgress(this.#lastLine) ?? parseProgress(lines.findLast(Boolean) ?? '');
    if (bytes !== undefined) this.#wrote(bytes);
  }

  received(bytes: number): void {
    this.#noteActivity();
    if (this.#plan) this.#receivedBytes += bytes;
  }

  sent(): void {
    this.#noteActivity();
  }

  /** Reports that all is copied, and returns the figures of the pass. */
  complete(): Omit<PassReport, 'durationMs'> {
    const nowMs = this.#modules.clock.monotonicMs();
    const changedBytes = this.#plan?.changedBytes ?? 0;
    this.#report(changedBytes);
    return {
      changedBytes,
      ...(this.#plan?.isUnchanged && { isUnchanged: true }),
      receivedBytes: this.#receivedBytes,
      sendMs: nowMs - (this.#sendingSinceMs ?? nowMs),
    };
  }

  [Symbol.dispose](): void {
    this.#stopwatch[Symbol.dispose]();
  }

  #begin(firstLine: string): void {
    this.#plan = maybeParseJson(firstLine) as PassPlan | undefined;
    this.#report(0);
  }

  #wrote(bytes: number): void {
    this.#sendingSinceMs ??= this.#modules.clock.monotonicMs();
    this.#report(bytes);
  }

  #report(writtenBytes: number): void {
    if (this.#plan === undefined) return;
    const { totalBytes, changedBytes } = this.#plan;
    this.#modules.onProgress({
      totalBytes,
      copiedBytes: totalBytes - Math.max(0, changedBytes - writtenBytes),
    });
  }

  #noteActivity(): void {
    this.#activeAtMs = this.#stopwatch.elapsedMs;
  }

  #checkStall(): void {
    if (this.#stopwatch.elapsedMs - this.#activeAtMs < STALL_MS) return;
    this.#stopwatch[Symbol.dispose]();
    const { onStall } = this.#modules;
    const { volume, hostname } = this.#names;
    const stalled = `the copy of volume ${volume} to node ${hostname} has made no progress for ${STALL_MS / 1000} seconds`;
    onStall(new ShoalError('DEADLINE_EXCEEDED', `${stalled}: check the disks and the network of both sides`));
  }
}
