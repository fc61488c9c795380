import { setTimeout as sleep } from 'node:timers/promises';
import type { EngineClient } from '#deploy/cli/engine-client.ts';

const PAUSE_MS = 500;
const WRITE_MS_MAX = 10_000;
/** Each manager's writer removes its oldest config when it has more. */
const CONFIGS_KEPT = 200;

/** Creates and removes configs through each manager, and remembers the writes that were acknowledged. */
export class Writer implements AsyncDisposable {
  acknowledged = 0;
  failed = 0;
  readonly #created = new Set<string>();
  readonly #removed = new Set<string>();
  readonly #writing: Promise<unknown>;
  #isStopping = false;

  constructor(managers: readonly EngineClient[]) {
    this.#writing = Promise.all(managers.map((manager, index) => this.#write(manager, `from${index}`)));
  }

  /** Returns the acknowledged writes whose effect this manager does not show. */
  async lostWrites(manager: EngineClient): Promise<string[]> {
    const [created, removed] = [new Set(this.#created), new Set(this.#removed)];
    const configs = await manager.call<readonly { Spec: { Name: string } }[]>('GET', '/configs');
    const stored = new Set(configs.map(({ Spec }) => Spec.Name));
    const missing = created.intersection(this.#created).difference(stored);
    return [
      ...[...missing].map((name) => `creation of ${name}`),
      ...[...removed.intersection(stored)].map((name) => `removal of ${name}`),
    ];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await this.#writing;
  }

  async #write(manager: EngineClient, prefix: string): Promise<void> {
    for (let serial = 0; !this.#isStopping; serial++) {
      const [name, oldest] = [`${prefix}-${serial}`, `${prefix}-${serial - CONFIGS_KEPT}`];
      if (await this.#call(manager, 'POST', 'create', { Name: name, Data: 'eA==' })) this.#created.add(name);
      // A removal that fails may have taken effect, so the config is expected in neither state.
      if (this.#created.delete(oldest) && (await this.#call(manager, 'DELETE', oldest)))
        this.#removed.add(oldest);
      await sleep(PAUSE_MS);
    }
  }

  async #call(manager: EngineClient, method: string, path: string, body?: object): Promise<boolean> {
    try {
      await manager.call(method, `/configs/${path}`, { body, signal: AbortSignal.timeout(WRITE_MS_MAX) });
      this.acknowledged++;
      return true;
    } catch {
      this.failed++;
      return false;
    }
  }
}
