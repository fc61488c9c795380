import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { AlertReceiver, ReceiverSecret } from '#proto/types/alert.ts';
import type { Update } from '../../../store/changes.ts';
import type { Store, StoreView } from '../../../store/view.ts';
import { dueDeployment, dueMessages } from '../plan/audience.ts';
import type { CallFailure, CallReceiver } from './call.ts';
import { alertMessage, callOf, deploymentMessage, heartbeatCall, type Message } from './messages.ts';
import { deliveryRecord, deploymentRecord, failureRecord } from './records.ts';

export interface SenderModules {
  readonly store: Pick<Store, 'view' | 'readBarrier'>;
  /** Writes the update that `plan` returns for the newest view. */
  readonly write: (plan: (view: StoreView) => Update | undefined) => Promise<void>;
  readonly callReceiver: CallReceiver;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

const BACKOFF = { firstMs: 2_000, maxMs: 60_000 };
/** Slack takes one message per second. */
const PAUSE_MS = 1_000;
const STORE_RETRY_MS = 2_000;
/** A receiver whose calls have failed for this long is a problem. */
const FAILING_MS = 60_000;

/** A message that a receiver has yet to get. */
interface Due {
  readonly message: () => Message;
  /** Returns the update that records its delivery. */
  readonly record: (view: StoreView) => Update | undefined;
  /** Later messages wait for it, so it is given up at the second refusal in a row. */
  readonly isInOrder?: true;
}

/** Calls one receiver, one call at a time, until it is disposed of. */
export class Sender implements AsyncDisposable {
  readonly receiver: AlertReceiver;
  readonly #secret: ReceiverSecret;
  readonly #modules: SenderModules;
  readonly #wake = new WakeSignal();
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  /** A message that was delivered is not sent again because the store is slow. */
  #unrecorded: Due['record'] | undefined;
  /** The failures since the last success. `sinceMs` is monotonic. */
  #failures: { readonly count: number; readonly refusals: number; readonly sinceMs: number } | undefined;

  constructor(receiver: AlertReceiver, secret: ReceiverSecret, modules: SenderModules) {
    this.receiver = receiver;
    this.#secret = secret;
    this.#modules = modules;
    this.#running = this.#run(this.#stopping.signal);
  }

  /** Looks for messages again. */
  wake(): void {
    this.#wake.up();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('stopping'));
    await this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    while (!signal.aborted) {
      const waitMs = await this.#iterate(signal).catch((err: unknown) => {
        if (!signal.aborted) log.warn('cannot send alerts, retrying', { receiver: this.receiver.id, err });
        return STORE_RETRY_MS;
      });
      await (waitMs === undefined ? this.#wake.wait(signal) : clock.sleep(waitMs, signal)).catch(
        () => undefined,
      );
    }
  }

  /** Makes at most one call. Returns the time until the next; undefined if no message is due. */
  async #iterate(signal: AbortSignal): Promise<number | undefined> {
    const { store, callReceiver, clock } = this.#modules;
    const { format, intervalMs } = this.receiver;
    await this.#record();
    if (intervalMs === undefined && this.#nextMessage() === undefined) return undefined;
    // Fails without a quorum, so a leader that is cut off makes no call.
    await store.readBarrier(signal);
    if (intervalMs !== undefined) {
      const retryMs = await this.#count(await callReceiver(heartbeatCall(this.#secret), signal));
      return Math.min(intervalMs, retryMs ?? intervalMs);
    }
    const due = this.#nextMessage();
    if (due === undefined) return undefined;
    const call = callOf(format, this.#secret, due.message(), clock.wallMs());
    const failure = await callReceiver(call, signal);
    if (failure === undefined || (failure.isRefusal && due.isInOrder && this.#failures?.refusals))
      this.#unrecorded = due.record;
    await this.#record();
    return (await this.#count(failure)) ?? PAUSE_MS;
  }

  /** After a refusal another message is tried, so that a single one cannot block the receiver. */
  #nextMessage(): Due | undefined {
    const { store, clock } = this.#modules;
    const [view, nowMs, { id }] = [store.view(), clock.wallMs(), this.receiver];
    const deployment = dueDeployment(view, id, nowMs);
    const due = dueMessages(view, this.receiver, nowMs).map(
      (each): Due => ({
        message: () => alertMessage(view, id, each),
        record: (now) => deliveryRecord(now, id, each),
      }),
    );
    if (deployment !== undefined)
      due.push({
        message: () => deploymentMessage(view, id, deployment),
        record: (now) => deploymentRecord(now, id, deployment),
        isInOrder: true,
      });
    return due[(this.#failures?.refusals ?? 0) % due.length];
  }

  async #record(): Promise<void> {
    if (this.#unrecorded !== undefined) await this.#modules.write(this.#unrecorded);
    this.#unrecorded = undefined;
  }

  /** Counts the outcome of a call. After a failure, returns the time until the next attempt. */
  async #count(failure: CallFailure | undefined): Promise<number | undefined> {
    const { write, clock, random, log } = this.#modules;
    const { receiver } = this;
    if (failure === undefined) {
      this.#failures = undefined;
      await write((view) => failureRecord(view, receiver, undefined));
      return undefined;
    }
    const { error, isRefusal } = failure;
    const { count = 0, refusals = 0, sinceMs = clock.monotonicMs() } = this.#failures ?? {};
    this.#failures = { count: count + 1, refusals: refusals + Number(isRefusal), sinceMs };
    if (count === 0) log.warn('cannot call a receiver of alerts, retrying', { receiver: receiver.id, error });
    const failingMs = clock.monotonicMs() - sinceMs;
    const stored = { sinceMs: Math.floor(clock.wallMs() - failingMs), error };
    if (failingMs >= FAILING_MS) await write((view) => failureRecord(view, receiver, stored));
    return Math.max(backoffMs(BACKOFF, count, random), failure.retryAfterMs ?? 0);
  }
}
