import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CallOpts, EngineClient } from '#deploy/cli/engine-client.ts';
import { median, quantile } from '../statistics.ts';
import type { Sample } from '../subject.ts';
import { serviceName, serviceSpec, type Workload } from './workload.ts';

const PAUSE_MS = 100;
const COMMAND_MS_MAX = 30_000;

/** An operator who sends the requests of `service ls`, `service ps` and `service create` to each manager in turn. */
export class Commands {
  readonly #tookMs = { ls: [] as number[], ps: [] as number[], create: [] as number[] };
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  #failures = 0;

  /** The first service of the workload must exist. */
  constructor(managers: readonly EngineClient[], workload: Workload) {
    this.#running = this.#run(managers, workload);
  }

  async stop(): Promise<Sample[]> {
    this.#stopping.abort();
    await this.#running;
    for (const [command, values] of Object.entries(this.#tookMs))
      console.error(`service ${command}: ${values.length} requests, median ${Math.round(median(values))} ms`);
    const percentiles = Object.entries(this.#tookMs).map(([command, values]) => ({
      figure: `service-${command}-p99`,
      value: quantile(values, 0.99),
    }));
    return [...percentiles, { figure: 'failed-commands', value: this.#failures }];
  }

  async #run(managers: readonly EngineClient[], workload: Workload): Promise<void> {
    const filters = JSON.stringify({ service: [serviceName(0)] });
    // Without tasks, so that the agents count only those of the workload.
    const spec = serviceSpec({ ...workload, replicas: 0, networks: 0 }, 0, 0);
    for (let round = 0; !this.#stopping.signal.aborted; round++) {
      const client = managers[round % managers.length] as EngineClient;
      const body = { ...spec, Name: `command-${round}` };
      this.#tookMs.ls.push(await this.#send(client, 'GET', '/services', { query: { status: 'true' } }));
      this.#tookMs.ps.push(await this.#send(client, 'GET', '/tasks', { query: { filters } }));
      this.#tookMs.create.push(await this.#send(client, 'POST', '/services/create', { body }));
      await this.#send(client, 'DELETE', `/services/${body.Name}`, {});
    }
  }

  /** Returns the time until the end of the response, or until the failure. Pauses afterwards. */
  async #send(client: EngineClient, method: string, path: string, opts: CallOpts): Promise<number> {
    const startedAtMs = performance.now();
    try {
      const response = await client.open(method, path, {
        ...opts,
        signal: AbortSignal.timeout(COMMAND_MS_MAX),
      });
      await finished(response.resume());
    } catch (error) {
      this.#failures++;
      console.error(`${method} ${path} failed: ${(error as Error).message}`);
    }
    const tookMs = performance.now() - startedAtMs;
    if (method !== 'DELETE') await sleep(PAUSE_MS);
    return tookMs;
  }
}
