import type { Clock } from '#proto/base/clock.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Observations } from '../orchestrator/controller.ts';
import type { Store } from '../store/view.ts';
import type { LeaderInput } from './loop.ts';

/** Pause before a machine that answered is probed again: it may be shutting down, and go silent later. */
const RETRY_MS = 3_000;

export interface SilentMachinesModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly clock: Pick<Clock, 'wallMs' | 'sleep'>;
  /** Whether the machine at this address (host:port) answers, if only by refusing a connection. */
  readonly answers: (address: string) => Promise<boolean>;
}

/**
 * Finds the down nodes whose whole machine is off or unreachable, as opposed to only the daemon. Such a node sends no
 * requests to tasks, so stopping tasks need not wait for it.
 */
export class SilentMachines implements LeaderInput {
  readonly #modules: SilentMachinesModules;
  readonly #listeners = new Set<() => void>();
  readonly #silent = new Set<NodeId>();
  readonly #asked = new Set<NodeId>();

  constructor(modules: SilentMachinesModules) {
    this.#modules = modules;
  }

  observations(): Pick<Required<Observations>, 'silentMachines'> {
    return { silentMachines: this.#silent };
  }

  /** Calls `changed` when another silent machine was found. */
  subscribe(changed: (affected: 'stopping') => void): () => void {
    const listener = (): void => changed('stopping');
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Probes the machine of each node that goes down, until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#modules;
    const follow = (id: NodeId): void => {
      if (this.#isDown(id)) void this.#ask(id, signal);
      else this.#silent.delete(id);
    };
    using _ = {
      [Symbol.dispose]: store.subscribe(({ events }) => {
        for (const { table, id } of events) if (table === 'node') follow(id as NodeId);
      }),
    };
    for (const { id } of store.view().nodes.all()) follow(id);
    await new Promise<void>((resolve) => {
      if (signal.aborted) resolve();
      signal.addEventListener('abort', () => resolve(), { once: true });
    });
  }

  /** Probes until the machine is silent, the node is up again, or stopping tasks no longer wait for the node. */
  async #ask(id: NodeId, signal: AbortSignal): Promise<void> {
    if (this.#asked.has(id) || this.#silent.has(id)) return;
    const { clock, answers } = this.#modules;
    this.#asked.add(id);
    try {
      for (let node = this.#waitedFor(id); node !== undefined; node = this.#waitedFor(id)) {
        const isSilent = !(await answers(node.description?.peerAddr ?? ''));
        if (signal.aborted) return;
        if (isSilent && this.#isDown(id)) {
          this.#silent.add(id);
          for (const changed of [...this.#listeners]) changed();
          return;
        }
        await clock.sleep(RETRY_MS, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#asked.delete(id);
    }
  }

  /** Returns the node if it is down and stopping tasks may still wait for it. */
  #waitedFor(id: NodeId): Node | undefined {
    const { store, clock } = this.#modules;
    const node = store.view().nodes.get(id);
    if (node?.status.state !== 'down' || node.description === undefined) return undefined;
    const sinceMs = node.status.sinceMs ?? node.updatedAtMs;
    return clock.wallMs() < sinceMs + LIMITS.restartMsMax ? node : undefined;
  }

  #isDown(id: NodeId): boolean {
    return this.#modules.store.view().nodes.get(id)?.status.state === 'down';
  }
}
