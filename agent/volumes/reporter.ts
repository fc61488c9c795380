import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';

export interface ReporterModules {
  /** Returns the report; undefined while it is incomplete. */
  readonly collect: () => readonly ReportedVolume[] | undefined;
  /** Whether the managers have volumes for this node. Otherwise they need no empty report. */
  readonly isExpected: () => boolean;
  /** Whether the managers wait for a sign of this node. */
  readonly isAwaited: () => boolean;
  /** Calls `Volumes.Report` of a manager. */
  readonly send: (volumes: readonly ReportedVolume[], signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

const PROGRESS_EVERY_MS = 1_000;
const RETRY = { firstMs: 100, maxMs: 10_000 };
/** Corrects what a late duplicate of an earlier report may have overwritten. */
const REPEAT_EVERY_MS = 5 * 60_000;
const AWAITED_EVERY_MS = 2_000;
/** A change of the leader explains fewer failures in a row. */
const FAILURES_WARNED_AT = 8;

/** Sends this node's report when it has changed, one at a time, until a manager has accepted it. */
export class VolumeReporter implements AsyncDisposable {
  readonly #modules: ReporterModules;
  readonly #sends = new Coalescer(() => this.#maybeSend());
  readonly #stopping = new AbortController();
  /** The report that the managers have, as JSON; undefined if that is unknown. */
  #accepted: string | undefined;
  /** The managers may have received a report that was not empty. */
  #hasTold = false;
  #failures = 0;
  #cancelRepeat: (() => void) | undefined;
  #cancelProgress: (() => void) | undefined;

  constructor(modules: ReporterModules) {
    this.#modules = modules;
  }

  /** Resolves after an attempt to send the present state. Never rejects. */
  now(): Promise<void> {
    return this.#sends.run();
  }

  /** Sends the present state within a second. */
  soon(): void {
    this.#cancelProgress ??= this.#modules.clock.timer(PROGRESS_EVERY_MS, () => {
      this.#cancelProgress = undefined;
      void this.now();
    });
  }

  /** Sends the report even if it has not changed, because the managers may have lost it. */
  repeat(): void {
    this.#accepted = undefined;
    void this.now();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the agent is stopping'));
    await this.#sends.idle();
    this.#cancelRepeat?.();
    this.#cancelProgress?.();
  }

  async #maybeSend(): Promise<void> {
    const { collect, isExpected, send } = this.#modules;
    const { signal } = this.#stopping;
    const volumes = signal.aborted ? undefined : collect();
    if (volumes === undefined || (volumes.length === 0 && !this.#hasTold && !isExpected())) return;
    const text = JSON.stringify(volumes);
    if (text === this.#accepted) return;
    this.#accepted = text;
    this.#hasTold = true;
    try {
      await send(volumes, signal);
      this.#hasTold = volumes.length > 0;
      this.#failures = 0;
      this.#repeatAfter(this.#modules.isAwaited() ? AWAITED_EVERY_MS : REPEAT_EVERY_MS);
    } catch (err) {
      this.#accepted = undefined;
      if (!signal.aborted) this.#retry(err);
    }
  }

  #retry(err: unknown): void {
    const { random, log } = this.#modules;
    this.#repeatAfter(backoffMs(RETRY, this.#failures++, random));
    if (this.#failures === FAILURES_WARNED_AT)
      log.warn('cannot report volumes to the managers, retrying', { err });
  }

  #repeatAfter(ms: number): void {
    this.#cancelRepeat?.();
    this.#cancelRepeat = this.#modules.clock.timer(ms, () => this.repeat());
  }
}
