import type { Clock } from '#proto/base/clock.ts';
import type { Consensus, Leadership } from '../consensus.ts';

export interface TimeWithoutLeader {
  /** Wall-clock time at which the leader was lost; the daemon's start time if no leader has been known since then. */
  readonly sinceMs: number;
  readonly forMs: number;
}

/** Measures how long no leader has been known, and how long the present one has. */
export class LeadershipTimer implements Disposable {
  readonly #clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly #unfollow: () => void;
  #since: { readonly wallMs: number; readonly monotonicMs: number } | undefined;
  #elected = { term: -1, monotonicMs: 0 };

  constructor({
    consensus,
    clock,
  }: {
    readonly consensus: Pick<Consensus, 'leadership' | 'onLeadership'>;
    readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  }) {
    this.#clock = clock;
    const follow = ({ leader, term }: Leadership): void => {
      if (leader && term !== this.#elected.term) this.#elected = { term, monotonicMs: clock.monotonicMs() };
      if (leader !== undefined) this.#since = undefined;
      else this.#since ??= { wallMs: Math.floor(clock.wallMs()), monotonicMs: clock.monotonicMs() };
    };
    this.#unfollow = consensus.onLeadership(follow);
    follow(consensus.leadership());
  }

  /** Undefined while a leader is known. */
  leaderless(): TimeWithoutLeader | undefined {
    const since = this.#since;
    if (since === undefined) return undefined;
    return { sinceMs: since.wallMs, forMs: this.#clock.monotonicMs() - since.monotonicMs };
  }

  /** Returns how long the leader has been known; 0 while there is none. */
  leaderForMs(): number {
    return this.#since ? 0 : this.#clock.monotonicMs() - this.#elected.monotonicMs;
  }

  [Symbol.dispose](): void {
    this.#unfollow();
  }
}
