import { setTimeout as sleep } from 'node:timers/promises';
import { type CallOpts, EngineClient } from '#deploy/cli/engine-client.ts';
import { API_VERSION } from './engine.ts';

export interface PollingOpts {
  /** Pause between two polls. */
  readonly pollMs: number;
  /** Limits all requests and waits. */
  readonly signal: AbortSignal;
}

/** Sends requests to an engine, and measures the time until it reaches a state. */
export class Polling {
  readonly #client: EngineClient;
  readonly #opts: PollingOpts;

  constructor(socket: string, opts: PollingOpts) {
    this.#client = new EngineClient(`unix://${socket}`, API_VERSION);
    this.#opts = opts;
  }

  call<T>(method: string, path: string, opts: CallOpts = {}): Promise<T> {
    return this.#client.call<T>(method, path, { ...opts, signal: this.#opts.signal });
  }

  /** Returns the containers with a label (KEY or KEY=VALUE), running or not. */
  containers(label: string): Promise<{ readonly Id: string }[]> {
    return this.call('GET', '/containers/json', {
      query: { all: '1', filters: JSON.stringify({ label: [label] }) },
    });
  }

  untilNoContainer(label: string): Promise<void> {
    return this.until(
      `no container with label ${label}`,
      async () => (await this.containers(label)).length === 0,
    );
  }

  async until(what: string, reached: () => Promise<boolean>): Promise<void> {
    const { pollMs, signal } = this.#opts;
    try {
      while (!(await reached())) await sleep(pollMs, undefined, { signal });
    } catch (error) {
      if (!signal.aborted) throw error;
      throw new Error(`waiting for ${what}: ${(signal.reason as Error).message}`, { cause: error });
    }
  }

  /** Returns the duration in milliseconds. */
  async timed(work: () => Promise<void>): Promise<number> {
    const startedAtMs = performance.now();
    await work();
    return performance.now() - startedAtMs;
  }
}
