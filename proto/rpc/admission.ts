/** Calls of one service admitted per turn of the event loop: about 10 ms of work if they open agent sessions. */
const CALLS_PER_TURN = 32;

/**
 * Admits calls in order, a limited number per turn of the event loop. Otherwise the thousands of agents that reconnect after
 * their manager fails would be served in one turn, blocking the loop for longer than a leader can afford.
 */
export class Admission {
  #free = CALLS_PER_TURN;
  readonly #waiting: (() => void)[] = [];

  async enter(): Promise<void> {
    if (this.#free === CALLS_PER_TURN) setImmediate(() => this.#nextTurn());
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #nextTurn(): void {
    const admitted = this.#waiting.splice(0, CALLS_PER_TURN);
    this.#free = CALLS_PER_TURN - admitted.length;
    if (admitted.length > 0) setImmediate(() => this.#nextTurn());
    for (const admit of admitted) admit();
  }
}
