/** After this many ticks without an answer the read index is requested again, because the message may be lost. */
const ANSWER_TICKS_MAX = 15;

interface WaitingRead {
  readonly id: number;
  readonly untilMs: number;
  /**
   * Number of the first read-index request that is sent after the read arrived. The answer to that request or a later
   * one serves the read.
   */
  readonly round: number;
}

export interface PendingReadsModules {
  /** Requests the read index from Raft. Returns false if no leader is known. */
  readonly ask: (context: Uint8Array) => boolean;
  /** Called when these reads may continue once `index` is applied. */
  readonly answer: (ids: readonly number[], index: number) => void;
  /** Called for reads that timed out. */
  readonly giveUp: (ids: readonly number[]) => void;
}

/**
 * Linearizable reads that wait for a read index. Reads that arrive while a request runs share the next request, which
 * is sent after the answer or with the next tick. So a read takes one round trip, also on a slow network.
 */
export class PendingReads {
  readonly #modules: PendingReadsModules;
  readonly #processId: Uint8Array;
  /** Oldest first. */
  #waiting: WaitingRead[] = [];
  /** Number of the last request. */
  #round = 0;
  #ticksSinceRequest = 0;

  /** `processId`: random bytes that tell the requests of this process from those before a restart. */
  constructor(processId: Uint8Array, modules: PendingReadsModules) {
    this.#processId = processId;
    this.#modules = modules;
  }

  add(id: number, untilMs: number): void {
    this.#waiting.push({ id, untilMs, round: this.#round + 1 });
  }

  /** Requests the read index for the waiting reads, unless a request is running. */
  flush(): void {
    if (this.#isUnasked(this.#waiting[0])) this.#ask();
  }

  /**
   * Handles a read index from Raft. The index is valid for all reads that arrived before it was requested, even if it
   * arrives late.
   */
  answered(context: Uint8Array, index: number): void {
    const round = this.#roundOf(context);
    const ids = this.#take((read) => read.round <= round);
    if (ids.length === 0) return;
    this.#modules.answer(ids, index);
    this.flush();
  }

  tick(nowMs: number): void {
    if (this.#waiting.length === 0) return;
    const late = this.#take((read) => read.untilMs <= nowMs);
    if (late.length > 0) this.#modules.giveUp(late);
    this.#ticksSinceRequest += 1;
    const isOverdue = this.#waiting.length > 0 && this.#ticksSinceRequest >= ANSWER_TICKS_MAX;
    if (isOverdue || this.#isUnasked(this.#waiting.at(-1))) this.#ask();
  }

  #isUnasked(read: WaitingRead | undefined): boolean {
    return read !== undefined && read.round > this.#round;
  }

  /** Removes the matching reads and returns their ids. */
  #take(matches: (read: WaitingRead) => boolean): number[] {
    const ids = this.#waiting.filter(matches).map(({ id }) => id);
    if (ids.length > 0) this.#waiting = this.#waiting.filter((read) => !matches(read));
    return ids;
  }

  #ask(): void {
    const context = Buffer.alloc(this.#processId.length + 8);
    context.set(this.#processId);
    context.writeDoubleLE(this.#round + 1, this.#processId.length);
    if (!this.#modules.ask(context)) return;
    this.#round += 1;
    this.#ticksSinceRequest = 0;
  }

  /** Returns the request number in `context`; 0 if the request was made by another process, such as before a restart. */
  #roundOf(context: Uint8Array): number {
    const { length } = this.#processId;
    const isOwn =
      context.length === length + 8 && Buffer.compare(context.subarray(0, length), this.#processId) === 0;
    return isOwn ? Buffer.from(context).readDoubleLE(length) : 0;
  }
}
