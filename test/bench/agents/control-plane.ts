import { setTimeout as sleep } from 'node:timers/promises';
import type { EngineClient } from '#deploy/cli/engine-client.ts';
import {
  CONTROL_PORT,
  clientOf,
  type LocalCluster,
  removeLocalCluster,
  startLocalCluster,
} from '#deploy/local/cluster.ts';
import type { Sample, Subject } from '../subject.ts';
import { AgentProcesses } from './agent-processes.ts';
import { agentsHeardAgain } from './lost-leader.ts';
import { gauges } from './metrics.ts';

const CLUSTER = 'bencha';
const MANAGERS = 3;
const REPLICAS = 1_000;
const REQUESTS_IN_FLIGHT = 4;
const POLL_MS = 250;
/** A digest, so that no registry is asked for one. The image is never fetched. */
const IMAGE = `simulated@sha256:${'0'.repeat(64)}`;

export interface ControlPlaneOpts {
  readonly agents: number;
  readonly tasks: number;
  /** The heartbeat period of the cluster, and the interval at which agents probe their connection. */
  readonly heartbeatMs: number;
}

interface SwarmView extends Updatable {
  readonly JoinTokens: { readonly Worker: string };
  readonly TLSInfo: { readonly TrustRoot: string };
}

/** Three managers, each with its own daemon and log on disk, and simulated agents. */
export class ControlPlane implements Subject {
  readonly name = 'Shoal';
  readonly #opts: ControlPlaneOpts;
  #cluster: LocalCluster | undefined;
  #agents: AgentProcesses | undefined;

  constructor(opts: ControlPlaneOpts) {
    this.#opts = opts;
  }

  async start(signal: AbortSignal): Promise<void> {
    await removeLocalCluster(CLUSTER);
    this.#cluster = await startLocalCluster({ name: CLUSTER, managers: MANAGERS, workers: 0 });
    for (const { ID, Version, Spec } of await this.#client.call<Updatable[]>('GET', '/nodes')) {
      const query = { version: String(Version.Index) };
      await this.#client.call('POST', `/nodes/${ID}/update`, {
        query,
        body: { ...Spec, Availability: 'drain' },
      });
    }
    const { JoinTokens, TLSInfo, Version, Spec } = await this.#client.call<SwarmView>('GET', '/swarm');
    const { agents, heartbeatMs } = this.#opts;
    await this.#client.call('POST', '/swarm/update', {
      query: { version: String(Version.Index) },
      body: { ...Spec, Dispatcher: { HeartbeatPeriod: heartbeatMs * 1e6 } },
    });
    this.#agents = new AgentProcesses();
    await this.#agents.join(
      {
        managers: this.#cluster.nodes.map(({ address }) => `${address}:${CONTROL_PORT}`),
        token: JoinTokens.Worker,
        roots: TLSInfo.TrustRoot,
        agents,
        heartbeatMs,
      },
      signal,
    );
  }

  async stop(): Promise<void> {
    await this.#agents?.[Symbol.asyncDispose]();
    await removeLocalCluster(CLUSTER);
  }

  async measure(slice: string, signal: AbortSignal): Promise<readonly Sample[]> {
    if (slice === 'nothing') return [];
    if (slice === 'return') {
      const value = await agentsHeardAgain(
        this.#cluster?.nodes ?? [],
        this.#agents as AgentProcesses,
        signal,
      );
      return [{ figure: 'returned-agents', value }];
    }
    const startedAtMs = performance.now();
    await (slice === 'remove' ? this.#removeTasks(signal) : this.#createTasks(signal));
    const value = (this.#opts.tasks * 1_000) / (performance.now() - startedAtMs);
    return [{ figure: slice === 'remove' ? 'removed-tasks' : 'started-tasks', value }];
  }

  get #client(): EngineClient {
    const [first] = this.#cluster?.nodes ?? [];
    if (first === undefined) throw new Error('the cluster was not started');
    return clientOf(first);
  }

  /** Resolves when the managers have stored that all tasks run. */
  async #createTasks(signal: AbortSignal): Promise<void> {
    let next = 0;
    const createSome = async (): Promise<void> => {
      while (next < this.#opts.tasks / REPLICAS)
        await this.#client.call('POST', '/services/create', { body: specOf(next++) });
    };
    await Promise.all(Array.from({ length: REQUESTS_IN_FLIGHT }, createSome));
    await this.#agents?.until(({ running }) => running >= this.#opts.tasks, signal);
    while ((await this.#runningTasks()) < this.#opts.tasks) await sleep(POLL_MS, undefined, { signal });
  }

  /** Resolves when the managers have deleted all services, which they do after their last task. */
  async #removeTasks(signal: AbortSignal): Promise<void> {
    for (let number = 0; number < this.#opts.tasks / REPLICAS; number++)
      await this.#client.call('DELETE', `/services/service-${number}`);
    await this.#agents?.until(({ running }) => running === 0, signal);
    const stored = (): Promise<number[]> =>
      gauges(this.#cluster?.nodes ?? [], 'swarm_manager_services_total');
    while (Math.max(...(await stored())) > 0) await sleep(POLL_MS, undefined, { signal });
  }

  /** The running tasks that every manager has stored. */
  async #runningTasks(): Promise<number> {
    return Math.min(
      ...(await gauges(this.#cluster?.nodes ?? [], 'swarm_manager_tasks_total{state="running"}')),
    );
  }
}

function specOf(number: number): object {
  return {
    Name: `service-${number}`,
    TaskTemplate: {
      ContainerSpec: { Image: IMAGE },
      Resources: { Reservations: { NanoCPUs: 1e8, MemoryBytes: 2 ** 26 } },
      Placement: { Constraints: ['node.role == worker'] },
    },
    Mode: { Replicated: { Replicas: REPLICAS } },
  };
}

interface Updatable {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: object;
}
