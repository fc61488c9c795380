import type { EngineClient } from '#deploy/cli/engine-client.ts';
import {
  CONTROL_PORT,
  clientOf,
  type LocalCluster,
  removeLocalCluster,
  startLocalCluster,
} from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { AgentProcesses } from '../agents/agent-processes.ts';
import { someAtATime, unlessAborted, until } from '../agents/waits.ts';
import { serviceName, serviceSpec, type Workload } from '../agents/workload.ts';

const CLUSTER = 'benchc';
const HEARTBEAT_MS = 5_000;
const REQUESTS_IN_FLIGHT = 20;
const UPDATED_SHARE = 0.1;
/** An update then takes ten seconds. Simulated tasks start at once. */
const UPDATE_CONFIG = { Parallelism: 10, Delay: 1e9 };

interface SwarmView {
  readonly JoinTokens: { readonly Worker: string };
  readonly TLSInfo: { readonly TrustRoot: string };
}

/** One manager, which is therefore the leader, and simulated agents that run a workload. */
export class WatchedCluster implements AsyncDisposable {
  readonly #workload: Workload;
  readonly #agents = new AgentProcesses();
  #release = 1;

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  /** Resolves when all tasks run. */
  async start(signal: AbortSignal): Promise<LocalCluster> {
    await removeLocalCluster(CLUSTER);
    const cluster = await startLocalCluster({ name: CLUSTER, managers: 1, workers: 0 });
    const [manager] = cluster.nodes as [LocalNode];
    const client = clientOf(manager);
    const { agents, services } = this.#workload;
    const { JoinTokens, TLSInfo } = await client.call<SwarmView>('GET', '/swarm', { signal });
    const joined = this.#agents.join({
      ...{
        managers: [`${manager.address}:${CONTROL_PORT}`],
        token: JoinTokens.Worker,
        roots: TLSInfo.TrustRoot,
      },
      ...{ agents, hasAddresses: false, heartbeatMs: HEARTBEAT_MS },
    });
    await unlessAborted(joined, signal);
    await someAtATime(services, REQUESTS_IN_FLIGHT, (number) =>
      client.call('POST', '/services/create', { body: this.#spec(number), signal }),
    );
    await this.#untilAllRun(0, signal);
    return cluster;
  }

  /** Replaces a tenth of the tasks. */
  async update(client: EngineClient, signal: AbortSignal): Promise<void> {
    const services = Math.ceil(this.#workload.services * UPDATED_SHARE);
    const { started } = await this.#agents.counts();
    this.#release++;
    await someAtATime(services, REQUESTS_IN_FLIGHT, async (number) => {
      const path = `/services/${serviceName(number)}`;
      const { Version } = await client.call<{ Version: { Index: number } }>('GET', path, { signal });
      const query = { version: String(Version.Index) };
      await client.call('POST', `${path}/update`, { query, body: this.#spec(number), signal });
    });
    await this.#untilAllRun(started + services * this.#workload.replicas, signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#agents[Symbol.asyncDispose]();
    await removeLocalCluster(CLUSTER);
  }

  #spec(number: number): object {
    return { ...serviceSpec(this.#workload, number, this.#release), UpdateConfig: UPDATE_CONFIG };
  }

  #untilAllRun(startedMin: number, signal: AbortSignal): Promise<void> {
    const { services, replicas } = this.#workload;
    return until(async () => {
      const { running, started } = await this.#agents.counts();
      return running >= services * replicas && started >= startedMin;
    }, signal);
  }
}
