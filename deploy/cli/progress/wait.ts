import type { Transport } from '#proto/api/client.ts';
import { systemClock } from '#proto/base/clock.ts';
import { elapsed } from '#proto/base/duration.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { ProgressDisplay } from './display.ts';
import { type ReaderOpts, type RetryClock, retryingReader } from './retry.ts';

const POLL_MS = 250;

/** For work that the managers end themselves, or whose length depends on the data. An outage still ends the wait. */
export const NO_DEADLINE = Number.POSITIVE_INFINITY;

/** The end of a wait, or the lines that say what it waits for. */
export type Poll<T> = { readonly result: T } | { readonly waiting: readonly string[] };

/** The end of a wait that has no result. */
export const DONE: Poll<void> = { result: undefined };

export interface WaitOpts<T> extends Omit<ReaderOpts, 'onRetry'> {
  readonly see: string;
  readonly deadlineMs: number;
  /** Returns the result at the deadline, or throws. By default, the error says that the result is unknown. */
  readonly atDeadline?: (waiting: readonly string[]) => T;
  readonly pollMs?: number | (() => number);
  /** Default: a display that ends with the wait. `false` shows nothing. */
  readonly display?: Pick<ProgressDisplay, 'show'> | false;
  readonly clock?: RetryClock;
}

export interface PollContext {
  /** Returns a client for reads, whose requests are bounded, and repeated while a manager restarts or a leader is elected. */
  readonly reader: (client: Transport) => Transport;
  readonly waitedMs: number;
}

/**
 * Polls until there is a result, and shows the progress. Every command waits with this function. A refusal, or any other error of
 * `poll`, is thrown at once. After a long outage or at the deadline, the error names the command that shows the result.
 */
export async function waitUntil<T>(
  opts: WaitOpts<T>,
  poll: (context: PollContext) => Promise<Poll<T>>,
): Promise<T> {
  const { clock = systemClock, pollMs = POLL_MS } = opts;
  using own = opts.display === undefined ? new ProgressDisplay() : undefined;
  const display = opts.display || own;
  const onRetry = (): void => display?.show(['waiting for a manager to respond']);
  const reader = (client: Transport): Transport => retryingReader(client, { ...opts, onRetry }, clock);
  const startMs = clock.monotonicMs();
  for (;;) {
    const state = await poll({ reader, waitedMs: clock.monotonicMs() - startMs });
    if ('result' in state) return state.result;
    if (clock.monotonicMs() - startMs >= opts.deadlineMs) return endLate(opts, state.waiting);
    display?.show(state.waiting);
    const pauseMs = typeof pollMs === 'number' ? pollMs : pollMs();
    if (pauseMs > 0) await clock.sleep(pauseMs, opts.signal);
  }
}

function endLate<T>({ atDeadline, deadlineMs, see }: WaitOpts<T>, waiting: readonly string[]): T {
  if (atDeadline) return atDeadline(waiting);
  const text = `not finished after ${elapsed(deadlineMs)}, so the result is unknown: see "${see}"`;
  throw new ShoalError('DEADLINE_EXCEEDED', [...waiting, text].join('\n'));
}
