import type { Clock } from '#proto/base/clock.ts';
import type { Leadership } from '../consensus/consensus.ts';

/** Far longer than an election, and as long as a silent node takes to count as down. */
const LEADERLESS_MS_MIN = 15_000;
/** A leader that has lasted this long has written what follows from its own cold start. */
const SETTLED_MS = 5_000;

/** Tells whether the managers may just have been without a quorum, so that no leader has watched the nodes. */
export class ColdStarts {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** A manager that has just started cannot know better. */
  #isCold = true;
  #hasLeader = false;
  #sinceMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    this.#sinceMs = clock.monotonicMs();
  }

  /** Takes each change of the leadership. Returns whether a term that begins now follows a cold start. */
  follow({ leader }: Pick<Leadership, 'leader'>): boolean {
    const nowMs = this.#clock.monotonicMs();
    const lastedMs = nowMs - this.#sinceMs;
    if (lastedMs >= (this.#hasLeader ? SETTLED_MS : LEADERLESS_MS_MIN)) this.#isCold = !this.#hasLeader;
    if (this.#hasLeader !== (leader !== undefined)) this.#sinceMs = nowMs;
    this.#hasLeader = leader !== undefined;
    return this.#isCold;
  }
}
