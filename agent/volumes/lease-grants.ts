import type { Clock } from '#proto/base/clock.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { HeldLease } from './plan/lease-terms.ts';

/** Asks the node at `peerAddr`, or without one a manager. Returns the volumes whose leases it has renewed. */
export type AskForLeases = (
  peerAddr: string | undefined,
  names: readonly string[],
  signal: AbortSignal,
) => Promise<readonly string[]>;

interface Modules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'timer'>;
  readonly log: Log;
}

export const ASK_MS_MAX = 4_000;

/** The leases that one process was granted. Each lasts LIMITS.volumeLeaseMs from before its request. */
export class LeaseGrants {
  readonly #modules: Modules;
  /** Monotonic, by volume. */
  readonly #untilMs = new Map<string, number>();

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /** Asks a manager and the nodes of the standby copies at the same time. Returns whether every lease was granted. */
  async renew(held: readonly HeldLease[], ask: AskForLeases, signal?: AbortSignal): Promise<boolean> {
    const byPeer = Map.groupBy(
      held.filter(({ peerAddr }) => peerAddr),
      ({ peerAddr }) => peerAddr,
    );
    const granted = await Promise.all(
      [...byPeer, [undefined, held] as const].map(([addr, leases]) => this.#ask(addr, leases, ask, signal)),
    );
    return held.every(({ name }) => granted.some((names) => names.includes(name)));
  }

  /** Returns 0 for a lease that has expired, or was never granted. */
  leftMs(name: string): number {
    return Math.max(0, this.#endOf(name) - this.#modules.clock.monotonicMs());
  }

  /** Returns how long a task's packets may pass; undefined if it needs no lease. */
  leaseOf(held: readonly HeldLease[], taskId: TaskId): (() => number) | undefined {
    const own = held.filter(({ taskIds }) => taskIds.includes(taskId));
    const untilMs = Math.min(...own.map(({ name }) => this.#endOf(name)));
    return own.length === 0 ? undefined : () => Math.max(0, untilMs - this.#modules.clock.monotonicMs());
  }

  keepOnly(held: readonly HeldLease[]): void {
    for (const name of this.#untilMs.keys())
      if (!held.some((lease) => lease.name === name)) this.#untilMs.delete(name);
  }

  #endOf(name: string): number {
    return this.#untilMs.get(name) ?? Number.NEGATIVE_INFINITY;
  }

  async #ask(
    peerAddr: string | undefined,
    leases: readonly HeldLease[],
    ask: AskForLeases,
    signal: AbortSignal | undefined,
  ): Promise<readonly string[]> {
    const { clock, log } = this.#modules;
    const names = leases.map(({ name }) => name);
    const [askedAtMs, late] = [clock.monotonicMs(), new AbortController()];
    const cancel = clock.timer(ASK_MS_MAX, () => late.abort(new Error('no response in time')));
    try {
      const granted = await ask(
        peerAddr,
        names,
        signal ? AbortSignal.any([late.signal, signal]) : late.signal,
      );
      for (const name of names)
        if (granted.includes(name)) this.#untilMs.set(name, askedAtMs + LIMITS.volumeLeaseMs);
      return granted;
    } catch (err) {
      log.debug('cannot renew the leases of volumes', { peerAddr, err });
      return [];
    } finally {
      cancel();
    }
  }
}
