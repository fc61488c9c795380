/** Calls of one service that begin in one turn of the event loop: some 10 ms of work for sessions of agents. */
const CALLS_PER_TURN = 32;

/**
 * Lets calls begin in order, a limited number in each turn of the event loop. Otherwise the thousands of agents of a lost
 * manager would be served in one turn, for longer than a leader may be blocked.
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
