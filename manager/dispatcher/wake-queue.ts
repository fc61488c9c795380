import type { Clock } from '#proto/base/clock.ts';

/**
 * Each node that joins is news for all others. Such news wait this long for each session of the manager, so that one message
 * has several: 600 agents join in half the time.
 */
const PEERS_WAIT_MS = 1;
/** The longest wait, however many sessions there are. */
const PEERS_WAIT_MS_MAX = 1_000;

/**
 * A message costs much more than one more task in it. So when thousands of nodes get or lose tasks, only this many messages go out at
 * once. After them, sessions take turns.
 */
const PACED_BURST = 1_000;
/** Sessions that have their turn in one tick: while a mass of tasks comes or goes, and otherwise. */
const MASS_TURNS = 25;
const CALM_TURNS = 250;
const TICK_MS = 250;

interface Waiting {
  wake(): void;
}

/** Wakes sessions with pending changes together, so that one message holds several changes. */
export class WakeQueue implements Disposable {
  readonly #clock: Pick<Clock, 'timer'>;
  readonly #sessions: { readonly size: number };
  readonly #isMassChange: () => boolean;
  readonly #soon = new Set<Waiting>();
  readonly #later = new Set<Waiting>();
  /** In the order of their first waiting task. */
  readonly #paced = new Set<Waiting>();
  #credit = PACED_BURST;
  #cancel: () => void = () => undefined;
  #cancelTick: (() => void) | undefined;

  constructor(clock: Pick<Clock, 'timer'>, sessions: { readonly size: number }, isMassChange: () => boolean) {
    this.#isMassChange = isMassChange;
    this.#clock = clock;
    this.#sessions = sessions;
  }

  /** After the current turn of the event loop. */
  soon(session: Waiting): void {
    if (this.#soon.size === 0) setImmediate(() => wakeAll(this.#soon));
    this.#soon.add(session);
    this.#paced.delete(session);
  }

  /** For a task that is new or to be removed: like `soon`, unless many sessions had one just before. Any other change of the session takes the task along. */
  paced(session: Waiting): void {
    if (this.#soon.has(session)) return;
    this.#cancelTick ??= this.#clock.timer(TICK_MS, () => this.#tick());
    if (this.#credit === 0) return void this.#paced.add(session);
    this.#credit--;
    this.soon(session);
  }

  #tick(): void {
    const turns = this.#isMassChange() ? MASS_TURNS : CALM_TURNS;
    const due = this.#paced.values().take(turns).toArray();
    for (const session of due) this.soon(session);
    this.#credit = Math.min(PACED_BURST, this.#credit + turns - due.length);
    this.#cancelTick =
      this.#credit < PACED_BURST ? this.#clock.timer(TICK_MS, () => this.#tick()) : undefined;
  }

  /** For news of other nodes alone. Any other change of the session takes them along. */
  later(session: Waiting): void {
    const waitMs = Math.min(this.#sessions.size * PEERS_WAIT_MS, PEERS_WAIT_MS_MAX);
    if (this.#later.size === 0) this.#cancel = this.#clock.timer(waitMs, () => wakeAll(this.#later));
    this.#later.add(session);
  }

  [Symbol.dispose](): void {
    this.#cancel();
    this.#cancelTick?.();
  }
}

function wakeAll(sessions: Set<Waiting>): void {
  const all = [...sessions];
  sessions.clear();
  for (const session of all) session.wake();
}
