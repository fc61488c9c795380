import type { Message } from 'raft-ts';

/**
 * Committed entries that were sent to the main thread; `responses` go to Raft once the main thread has applied them.
 */
export interface PendingApply {
  /** Index of the last of these entries. */
  readonly index: number;
  readonly bytes: number;
  readonly responses: readonly Message[];
}

/** Above either limit the main thread is asked to confirm what it has applied. */
const UNASKED_BYTES_MAX = 1024 * 1024;
const UNASKED_COUNT_MAX = 16;

/**
 * Committed entries that were sent to the main thread and not yet confirmed as applied. The main thread confirms only on
 * request, not for each entry, because every confirmation wakes the Raft thread while it waits for the next write.
 */
export class ApplyTracker {
  readonly #given: PendingApply[] = [];
  #bytes = 0;
  #asked = false;

  /** Records entries that are about to be sent. Returns whether their message should request a confirmation. */
  add(given: PendingApply, isUrgent: boolean): boolean {
    this.#given.push(given);
    this.#bytes += given.bytes;
    const isMuch = this.#bytes >= UNASKED_BYTES_MAX || this.#given.length >= UNASKED_COUNT_MAX;
    const asks = isUrgent || (isMuch && !this.#asked);
    this.#asked ||= asks;
    return asks;
  }

  /** Returns whether to request a confirmation now; called on every tick. */
  shouldAsk(): boolean {
    if (this.#asked || this.#given.length === 0) return false;
    this.#asked = true;
    return true;
  }

  /** Removes and returns the batches of entries up to `index`, which are now applied. */
  applied(index: number): readonly PendingApply[] {
    this.#asked = false;
    const open = this.#given.findIndex((given) => given.index > index);
    const done = this.#given.splice(0, open === -1 ? this.#given.length : open);
    for (const { bytes } of done) this.#bytes -= bytes;
    return done;
  }
}
