import type { Clock } from '#proto/base/clock.ts';
import type { Random } from '#proto/base/random.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { Managers } from './managers.ts';

/** Long enough to connect to another continent and make the call. */
const ANSWER_MS_MAX = 3_000;
/** Average pause between two rounds. Short, because a new leader waits only a few heartbeat periods for this node. */
const PAUSE_MS = 2_000;

export interface ManagerSearchModules {
  readonly dialer: RpcDialer;
  readonly managers: Pick<Managers, 'all'>;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly random: Pick<Random, 'next'>;
  /** Called with the first manager that can serve this node. The search is over then. */
  readonly found: (addr: string) => void;
}

/**
 * Asks the other managers until one can serve this node, or until disposed. The session stays open meanwhile, so nothing
 * changes for the node while no manager has a leader.
 */
export class ManagerSearch implements Disposable {
  readonly #current: string;
  readonly #modules: ManagerSearchModules;
  readonly #over = new AbortController();
  /** Resolves when the managers were asked once. */
  readonly firstRound: Promise<void>;

  /** `current` is the manager that cannot serve this node. */
  constructor(current: string, modules: ManagerSearchModules) {
    this.#current = current;
    this.#modules = modules;
    this.firstRound = this.#askOthers();
    // Rejects only when the search is over.
    this.firstRound.then(() => this.#repeat()).catch(() => undefined);
  }

  [Symbol.dispose](): void {
    this.#over.abort(new Error('the search is over'));
  }

  async #repeat(): Promise<never> {
    const { clock, random } = this.#modules;
    for (;;) {
      await clock.sleep((0.5 + random.next()) * PAUSE_MS, this.#over.signal);
      await this.#askOthers();
    }
  }

  async #askOthers(): Promise<void> {
    const others = this.#modules.managers.all().filter(({ addr }) => addr !== this.#current);
    await Promise.allSettled(others.map(({ addr }) => this.#askOne(addr)));
  }

  async #askOne(addr: string): Promise<void> {
    const { signal } = this.#over;
    const client = this.#modules.dialer.client('Dispatcher', addr, 'manager');
    const { cannotServe } = await client.standby({}, { signal, timeoutMs: ANSWER_MS_MAX });
    if (cannotServe !== '' || signal.aborted) return;
    this[Symbol.dispose]();
    this.#modules.found(addr);
  }
}
