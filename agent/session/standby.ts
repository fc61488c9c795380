import type { Clock } from '#proto/base/clock.ts';
import type { Random } from '#proto/base/random.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { Managers } from './managers.ts';

export interface StandbyModules {
  readonly dialer: RpcDialer;
  readonly managers: Pick<Managers, 'all' | 'pick' | 'failed' | 'succeeded'>;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly random: Pick<Random, 'next'>;
}

/** Average time between two calls. The longest must be below the 5 minutes after which a dialer closes an unused connection. */
const CALL_EVERY_MS = 120_000;
const RETRY_MS = 20_000;
/** No agent connects in this first part of the time for it: after a failover, others still wait for their session. */
const QUIET_SHARE = 0.25;

/**
 * Keeps a connection to a second manager while the node has a session. If a manager with thousands of agents is lost, they
 * continue on these connections: new TLS handshakes would occupy the other managers until nodes are found down.
 */
export class Standby {
  readonly #modules: StandbyModules;
  #running: AbortController | undefined;
  #addr: string | undefined;

  constructor(modules: StandbyModules) {
    this.#modules = modules;
  }

  /** The manager that answered the last call. */
  get addr(): string | undefined {
    return this.#addr;
  }

  /** Connects to a manager other than `current` within `spreadMs`. Does nothing if it was started already. */
  start(current: string, spreadMs: number): void {
    if (this.#running !== undefined) return;
    this.#running = new AbortController();
    // Rejects only when it is stopped.
    this.#run(current, spreadMs, this.#running.signal).catch(() => undefined);
  }

  /** Ends the calls. The connection stays open for `take`. */
  stop(): void {
    this.#running?.abort(new Error('the session has ended'));
    this.#running = undefined;
  }

  /** Returns the manager once, for the next session. */
  take(): string | undefined {
    const addr = this.#addr;
    this.#addr = undefined;
    return addr;
  }

  async #run(current: string, spreadMs: number, signal: AbortSignal): Promise<never> {
    const { clock, random, managers } = this.#modules;
    await clock.sleep((QUIET_SHARE + random.next() * (1 - QUIET_SHARE)) * spreadMs, signal);
    for (;;) {
      const isKnown = managers.all().some(({ addr }) => addr === this.#addr);
      const addr = isKnown ? this.#addr : managers.pick(current);
      const answers = addr !== undefined && addr !== current && (await this.#answers(addr, signal));
      signal.throwIfAborted();
      this.#addr = answers ? addr : undefined;
      await clock.sleep((0.5 + random.next()) * (answers ? CALL_EVERY_MS : RETRY_MS), signal);
    }
  }

  async #answers(addr: string, signal: AbortSignal): Promise<boolean> {
    const { dialer, managers } = this.#modules;
    try {
      // Otherwise all agents would connect at once when a stopped manager starts again.
      await dialer.client('Dispatcher', addr, 'manager').standby({}, { signal, closeOnFailure: true });
      managers.succeeded(addr);
      return true;
    } catch {
      if (!signal.aborted) managers.failed(addr);
      return false;
    }
  }
}
