import type { Frozen } from '#agent/volumes/pauses.ts';
import type { LeaseTerms } from '#agent/volumes/plan/lease-terms.ts';
import type { SimTime } from '../time.ts';

/** What a machine does to its containers for standby copies. It needs no daemon to thaw or silence them. */
export class SimKernel {
  leaseTerms: LeaseTerms | undefined;
  readonly #time: Pick<SimTime, 'nowMs'>;
  readonly #freezes = new Set<{ readonly ids: readonly string[]; readonly untilMs: number }>();
  readonly #fences = new Map<string, number>();

  constructor(time: Pick<SimTime, 'nowMs'>) {
    this.#time = time;
  }

  freeze(ids: readonly string[], msMax: number): Frozen {
    const freeze = { ids, untilMs: this.#time.nowMs + msMax };
    this.#freezes.add(freeze);
    return {
      hasHeld: () => this.#time.nowMs < freeze.untilMs,
      [Symbol.dispose]: () => void this.#freezes.delete(freeze),
    };
  }

  isFrozen(id: string): boolean {
    return this.#freezes.values().some(({ ids, untilMs }) => ids.includes(id) && this.#time.nowMs < untilMs);
  }

  fence(id: string, leftMs: (() => number) | undefined): void {
    this.#fences.set(id, this.#time.nowMs + (leftMs?.() ?? Number.POSITIVE_INFINITY));
  }

  extendFence(id: string, leftMs: () => number): void {
    if (!Number.isFinite(this.#fences.get(id))) throw new Error(`task ${id} has no fence`);
    this.fence(id, leftMs);
  }

  isSilent(id: string): boolean {
    return this.#time.nowMs >= (this.#fences.get(id) ?? Number.POSITIVE_INFINITY);
  }
}
