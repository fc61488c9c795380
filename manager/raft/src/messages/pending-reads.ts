import type { PeerId } from '../types.ts';

/** A waiting read: the member that requested it, and its context. */
export interface ReadRequest {
  readonly from: PeerId;
  readonly context: Uint8Array;
}

/** A read that may be answered once its index is applied on the requesting member. */
export interface ConfirmedRead extends ReadRequest {
  readonly index: number;
}

interface PendingRead extends ConfirmedRead {
  /** Number of the first heartbeat broadcast after the read arrived. */
  readonly round: number;
}

/**
 * Reads on the leader (Raft thesis, section 6.4). Each read stores the commit index at its arrival and is answered once
 * a quorum has answered a later heartbeat broadcast. Reads between two broadcasts share one.
 */
export class PendingReads {
  readonly #countMax: number;
  /** Number of the last heartbeat broadcast of this term. */
  #round = 0;
  /** Reads that arrived before an entry of the leader's term was committed, when the commit index was not known yet. */
  #early: ReadRequest[] = [];
  /** Oldest first; broadcast numbers and indexes never decrease. */
  #waiting: PendingRead[] = [];

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get round(): number {
    return this.#round;
  }

  get full(): boolean {
    return this.#early.length + this.#waiting.length >= this.#countMax;
  }

  /** Whether a waiting read needs a new heartbeat broadcast. */
  get roundDue(): boolean {
    const last = this.#waiting.at(-1);
    return last !== undefined && last.round > this.#round;
  }

  /** Starts a new broadcast and returns its number. */
  nextRound(): number {
    this.#round += 1;
    return this.#round;
  }

  /** Postpones a read until the commit index is known. */
  postpone(request: ReadRequest): void {
    this.#early.push(request);
  }

  /** Returns and removes the postponed reads. */
  takePostponed(): readonly ReadRequest[] {
    const early = this.#early;
    this.#early = [];
    return early;
  }

  add(request: ReadRequest, commit: number): void {
    this.#waiting.push({ ...request, index: commit, round: this.#round + 1 });
  }

  /** Returns the reads that are confirmed once a quorum has answered this broadcast. */
  confirm(round: number): readonly ConfirmedRead[] {
    let count = 0;
    while (count < this.#waiting.length && (this.#waiting[count] as PendingRead).round <= round) count += 1;
    return count === 0 ? [] : this.#waiting.splice(0, count);
  }

  /** Drops all reads when leadership changes; their callers must repeat them. */
  reset(): void {
    this.#round = 0;
    this.#early = [];
    this.#waiting = [];
  }
}
