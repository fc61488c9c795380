import type { Clock } from '#proto/base/clock.ts';

/**
 * A message costs much more than an extra row in it, and a data-plane change affects hundreds of nodes. So after a burst of
 * this many messages, sessions are woken in turn at 100 messages a second, and each message carries more changes.
 */
const BURST_MAX = 1_000;
const MESSAGES_PER_TICK = 10;
const TICK_MS = 100;
/**
 * Sessions woken in one turn of the event loop. At 1,000 nodes, computing a message takes up to 30 ms, which delays requests
 * and new sessions. The replacements for a lost node's tasks are all sent within one or two turns.
 */
const URGENT_PER_TURN = 32;
const PACED_PER_TURN = 3;
/**
 * Node.js accepts one connection per turn of the event loop, and hundreds arrive after a failover. So while many sessions
 * are queued, each turn that sends paced messages is followed by this many turns that send none.
 */
const SHORT_TURNS = 16;
const MANY_SESSIONS = 32;

interface Waiting {
  wake(): void;
}

/** Decides when sessions with pending changes send them. A session that is woken sends all its changes, urgent or not. */
export class WakeQueue implements Disposable {
  readonly #clock: Pick<Clock, 'timer'>;
  readonly #urgent = new Set<Waiting>();
  /** In the order of their oldest change. */
  readonly #paced = new Set<Waiting>();
  #credit = BURST_MAX;
  #shortTurnsLeft = 0;
  #isScheduled = false;
  #cancelTick: (() => void) | undefined;

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock;
  }

  /** Wakes the session after the current turn of the event loop, ahead of the paced ones. */
  urgent(session: Waiting): void {
    this.#urgent.add(session);
    this.#schedule();
  }

  /** Wakes the session as soon as the rate of messages allows it. */
  paced(session: Waiting): void {
    this.#paced.add(session);
    this.#schedule();
  }

  [Symbol.dispose](): void {
    this.#cancelTick?.();
    this.#paced.clear();
  }

  #schedule(): void {
    const isDue = this.#urgent.size > 0 || (this.#paced.size > 0 && this.#credit > 0);
    if (this.#isScheduled || !isDue) return;
    this.#isScheduled = true;
    setImmediate(() => this.#wakeSome());
  }

  #wakeSome(): void {
    this.#wakeFirst(this.#urgent, URGENT_PER_TURN);
    if (this.#shortTurnsLeft > 0) this.#shortTurnsLeft--;
    else this.#wakePaced();
    this.#isScheduled = false;
    this.#schedule();
  }

  #wakePaced(): void {
    const woken = this.#wakeFirst(this.#paced, Math.min(PACED_PER_TURN, this.#credit));
    if (woken === 0) return;
    this.#changeCredit(-woken);
    if (this.#paced.size >= MANY_SESSIONS) this.#shortTurnsLeft = SHORT_TURNS;
  }

  /** Returns the number of sessions that were woken. */
  #wakeFirst(sessions: Set<Waiting>, max: number): number {
    const first = sessions.values().take(max).toArray();
    for (const session of first) {
      this.#urgent.delete(session);
      this.#paced.delete(session);
      session.wake();
    }
    return first.length;
  }

  #changeCredit(messages: number): void {
    this.#credit = Math.min(BURST_MAX, this.#credit + messages);
    if (this.#credit === BURST_MAX) return;
    this.#cancelTick ??= this.#clock.timer(TICK_MS, () => {
      this.#cancelTick = undefined;
      this.#changeCredit(MESSAGES_PER_TICK);
      this.#schedule();
    });
  }
}
