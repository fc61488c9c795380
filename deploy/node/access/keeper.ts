import { cannotListenText } from '#manager/access/login/port-status.ts';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { Api } from '#proto/http/dispatch.ts';
import { ACCESS_PORT_ID } from '#proto/types/access/login.ts';
import type { OpenPort, PortModules } from './port.ts';

export interface KeeperModules extends Omit<PortModules, 'api'> {
  /** Resolves when the daemon has started. */
  readonly api: Promise<Api>;
  readonly conditions: ConditionReporter;
}

/** Interval at which the certificate's age is checked. */
const CHECK_EVERY_MS = 600_000;
const RETRY_MS = 2_000;

/** Opens, changes and closes the HTTPS port of this manager as the store says. */
export class AccessPortKeeper implements AsyncDisposable {
  readonly #modules: KeeperModules;
  readonly #stopping = new AbortController();
  readonly #wake = new WakeSignal();
  readonly #running: Promise<void>;
  #api: Api | undefined;
  #open: OpenPort | undefined;

  constructor(modules: KeeperModules) {
    this.#modules = modules;
    void modules.api.then((api) => {
      this.#api = api;
      this.#wake.up();
    });
    this.#running = this.#run(this.#stopping.signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the manager is stopping'));
    await this.#running;
    await this.#close();
    this.#modules.conditions.clear(ConditionKind.AccessPortFailed);
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { manager, clock } = this.#modules;
    const unsubscribe = manager.store.subscribe(({ events }) => {
      if (events.some(({ table }) => table === 'accessPort' || table === 'node')) this.#wake.up();
    });
    while (!signal.aborted) {
      const waitMs = await this.#reconcile();
      await this.#wake.within(waitMs, clock, signal).catch(() => undefined);
    }
    unsubscribe();
  }

  /** Returns the time until the next check. */
  async #reconcile(): Promise<number> {
    const { manager, conditions } = this.#modules;
    const row = manager.store.view().accessPorts.get(ACCESS_PORT_ID);
    const api = this.#api;
    try {
      if (!row?.isEnabled || row.port !== this.#open?.port) await this.#close();
      if (row?.isEnabled && api !== undefined) {
        // Loaded on demand: most clusters have no such port.
        const { openPort } = await import('./port.ts');
        this.#open ??= await openPort(row, { ...this.#modules, api });
        await this.#open.renew(row);
      }
      conditions.clear(ConditionKind.AccessPortFailed);
      return CHECK_EVERY_MS;
    } catch (error) {
      const remedy = 'Free the port, or choose another with "shoal access enable --port PORT"';
      const message = `${cannotListenText(row?.port ?? 0)} ${messageOf(error)}. ${remedy}`;
      conditions.set(ConditionKind.AccessPortFailed, message);
      return RETRY_MS;
    }
  }

  async #close(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    await open?.[Symbol.asyncDispose]();
  }
}
