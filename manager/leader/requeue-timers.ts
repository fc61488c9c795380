/** Wall-clock times at which services or nodes need a pass even if nothing changes. */
export class RequeueTimers<Id> {
  readonly #times = new Map<Id, number>();

  /** The earliest of all timers; Infinity when none is set. */
  get nextAtMs(): number {
    return this.#times.values().reduce((next, atMs) => Math.min(next, atMs), Number.POSITIVE_INFINITY);
  }

  /** Replaces the timers of `ids`; Infinity removes them. */
  set(ids: Iterable<Id>, atMs: number): void {
    for (const id of ids) {
      if (Number.isFinite(atMs)) this.#times.set(id, atMs);
      else this.#times.delete(id);
    }
  }

  /** Removes the timers that have expired, and returns their ids. */
  takeExpired(nowMs: number): Id[] {
    const expired = [...this.#times].filter(([, atMs]) => atMs <= nowMs).map(([id]) => id);
    for (const id of expired) this.#times.delete(id);
    return expired;
  }
}
