import type { EngineClient } from '#deploy/cli/engine-client.ts';
import { CONTROL_PORT, clientOf, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import { daemonPid, type LocalNode } from '#deploy/local/daemon.ts';
import type { Sample, Subject } from '../subject.ts';
import { AgentProcesses } from './agent-processes.ts';
import { Commands } from './commands.ts';
import { leaderOf, loseLeader, loseNode, type NodeView } from './losses.ts';
import { cpuMsOf, peakMibOf } from './usage.ts';
import { someAtATime, unlessAborted, until } from './waits.ts';
import { networkSpec, serviceName, serviceSpec, type Workload } from './workload.ts';

const CLUSTER = 'bencha';
const MANAGERS = 3;
/** With few, the time of the start would be that of the requests, and the leader would never have a backlog. */
const REQUESTS_IN_FLIGHT = 50;
const LIST_EVERY_MS = 500;
/** Share of the tasks that run when a node is lost during the start. */
const LOSS_AT_SHARE = 1 / 3;
const IDLE_LOSSES = 3;
const UPDATED_SHARE = 0.1;

export interface ControlPlaneOpts extends Workload {
  /** The heartbeat period of the cluster, and the interval at which agents probe their connection. */
  readonly heartbeatMs: number;
  /** Time limit for the start of all tasks. The update has twice this time, other steps a quarter of it. */
  readonly startMsMax: number;
}

interface SwarmView extends Pick<NodeView, 'Version' | 'Spec'> {
  readonly JoinTokens: { readonly Worker: string };
  readonly TLSInfo: { readonly TrustRoot: string };
}

interface ServiceView extends Pick<NodeView, 'ID' | 'Version'> {
  readonly ServiceStatus: { readonly RunningTasks: number; readonly DesiredTasks: number };
}

/** Three managers, each with its own daemon and log on disk, and simulated agents. Can be measured once. */
export class ControlPlane implements Subject {
  readonly name = 'Shoal';
  readonly #opts: ControlPlaneOpts;
  readonly #tasks: number;
  readonly #agents = new AgentProcesses();
  readonly #samples: Sample[] = [];
  #managers: readonly LocalNode[] = [];
  #pids: number[] = [];

  constructor(opts: ControlPlaneOpts) {
    this.#opts = opts;
    this.#tasks = opts.services * opts.replicas;
  }

  async start(signal: AbortSignal): Promise<void> {
    await removeLocalCluster(CLUSTER);
    this.#managers = (await startLocalCluster({ name: CLUSTER, managers: MANAGERS, workers: 0 })).nodes;
    this.#pids = (await Promise.all(this.#managers.map(daemonPid))).flatMap((pid) => pid ?? []);
    const { agents, networks, heartbeatMs } = this.#opts;
    const swarm = await this.#client.call<SwarmView>('GET', '/swarm', { signal });
    const body = { ...swarm.Spec, Dispatcher: { HeartbeatPeriod: heartbeatMs * 1e6 } };
    await this.#client.call('POST', '/swarm/update', { query: versionOf(swarm), body, signal });
    for (let number = 0; number < networks; number++)
      await this.#client.call('POST', '/networks/create', { body: networkSpec(number), signal });
    const joined = this.#agents.join({
      managers: this.#managers.map(({ address }) => `${address}:${CONTROL_PORT}`),
      token: swarm.JoinTokens.Worker,
      roots: swarm.TLSInfo.TrustRoot,
      agents,
      hasAddresses: networks > 0,
      heartbeatMs,
    });
    await this.#figure('join', () => durationOf(joined), signal);
    await unlessAborted(joined, signal);
  }

  async stop(): Promise<void> {
    await this.#agents[Symbol.asyncDispose]();
    await removeLocalCluster(CLUSTER);
  }

  async measure(slice: string, signal: AbortSignal): Promise<readonly Sample[]> {
    if (slice === 'nothing') return [];
    const limit = (share: number): AbortSignal =>
      AbortSignal.any([signal, AbortSignal.timeout(this.#opts.startMsMax * share)]);
    await this.#create(0, signal);
    const inStart = new Commands(this.#managers.map(clientOf), this.#opts);
    const start = limit(1);
    await Promise.all([
      this.#withCpu('start', () => durationOf(this.#startTasks(start)), start),
      this.#figure('lost-node-in-start', () => this.#loseNodeInStart(start), start),
    ]);
    for (const { figure, value } of await inStart.stop()) this.#record(`${figure}-in-start`, value);
    await this.#figure('lost-node', (within) => this.#loseIdleNodes(within), limit(1 / 4));
    const commands = new Commands(this.#managers.map(clientOf), this.#opts);
    await this.#withCpu('update', (within) => durationOf(this.#update(within)), limit(2));
    for (const { figure, value } of await commands.stop()) this.#record(figure, value);
    await this.#figure('manager-memory', () => peakMibOf(this.#pids), signal);
    await this.#figure('failover', (within) => this.#failOver(within), limit(1 / 4));
    await this.#figure('nodes-down', (within) => this.#workersDown(within), limit(1 / 4));
    signal.throwIfAborted();
    return this.#samples;
  }

  get #client(): EngineClient {
    return clientOf(this.#managers[0] as LocalNode);
  }

  /** Records a figure, as infinite if its measurement fails or the signal aborts first. */
  async #figure(name: string, measure: Measurement, signal: AbortSignal): Promise<void> {
    try {
      this.#record(name, await unlessAborted(Promise.resolve(measure(signal)), signal));
    } catch (error) {
      const counts = await this.#agents.counts().catch(() => undefined);
      console.error(
        `${name} was not reached, with ${counts?.running} tasks running and ${counts?.started} started: ${(error as Error).message}`,
      );
      this.#samples.push({ figure: name, value: Number.POSITIVE_INFINITY });
    }
  }

  /** Records a figure, and the processor time that managers and agents used meanwhile. */
  async #withCpu(name: string, measure: Measurement, signal: AbortSignal): Promise<void> {
    const before = { managers: cpuMsOf(this.#pids), agents: cpuMsOf(this.#agents.pids) };
    await this.#figure(name, measure, signal);
    this.#record(`${name}-cpu`, cpuMsOf(this.#pids) - before.managers);
    this.#record(`${name}-agents-cpu`, cpuMsOf(this.#agents.pids) - before.agents);
  }

  #record(figure: string, value: number): void {
    console.error(`${figure} ${Math.round(value)}`);
    this.#samples.push({ figure, value });
  }

  async #create(number: number, signal: AbortSignal): Promise<void> {
    await this.#client.call('POST', '/services/create', { body: serviceSpec(this.#opts, number, 1), signal });
  }

  /** The first service exists already, for `service ps`. */
  async #startTasks(signal: AbortSignal): Promise<void> {
    await someAtATime(this.#opts.services - 1, REQUESTS_IN_FLIGHT, (index) =>
      this.#create(index + 1, signal),
    );
    await this.#untilAllRun(0, signal);
  }

  async #loseNodeInStart(signal: AbortSignal): Promise<number> {
    await until(async () => (await this.#agents.counts()).running >= this.#tasks * LOSS_AT_SHARE, signal);
    return await loseNode(this.#client, this.#agents, signal);
  }

  async #loseIdleNodes(signal: AbortSignal): Promise<number> {
    const tookMs: number[] = [];
    while (tookMs.length < IDLE_LOSSES) {
      tookMs.push(await loseNode(this.#client, this.#agents, signal));
      await this.#untilAllRun(0, signal);
    }
    return Math.max(...tookMs);
  }

  async #update(signal: AbortSignal): Promise<void> {
    const services = Math.ceil(this.#opts.services * UPDATED_SHARE);
    const { started } = await this.#agents.counts();
    await someAtATime(services, REQUESTS_IN_FLIGHT, async (number) => {
      const path = `/services/${serviceName(number)}`;
      const query = versionOf(await this.#client.call<ServiceView>('GET', path, { signal }));
      await this.#client.call('POST', `${path}/update`, {
        query,
        body: serviceSpec(this.#opts, number, 2),
        signal,
      });
    });
    await this.#untilAllRun(started + services * this.#opts.replicas, signal);
  }

  /** Resolves when the agents have started this many tasks in all, and every manager has stored that all replicas run. */
  async #untilAllRun(startedMin: number, signal: AbortSignal): Promise<void> {
    await until(async () => {
      const { running, started } = await this.#agents.counts();
      return running >= this.#tasks && started >= startedMin;
    }, signal);
    for (const manager of this.#managers)
      await until(() => showsAllRunning(manager, signal), signal, LIST_EVERY_MS);
  }

  async #failOver(signal: AbortSignal): Promise<number> {
    const leader = await leaderOf(this.#managers, signal);
    this.#managers = this.#managers.filter((manager) => manager !== leader);
    return await loseLeader(leader, this.#agents, signal);
  }

  async #workersDown(signal: AbortSignal): Promise<number> {
    const nodes = await this.#client.call<NodeView[]>('GET', '/nodes', { signal });
    return nodes.filter(({ Spec, Status }) => Spec.Role === 'worker' && Status.State === 'down').length;
  }
}

type Measurement = (signal: AbortSignal) => number | Promise<number>;

async function showsAllRunning(manager: LocalNode, signal: AbortSignal): Promise<boolean> {
  const query = { status: 'true' };
  const services = await clientOf(manager).call<ServiceView[]>('GET', '/services', { query, signal });
  return services.every(({ ServiceStatus }) => ServiceStatus.RunningTasks >= ServiceStatus.DesiredTasks);
}

async function durationOf(work: Promise<void>): Promise<number> {
  const startedAtMs = performance.now();
  await work;
  return performance.now() - startedAtMs;
}

function versionOf({ Version }: Pick<NodeView, 'Version'>): Record<string, string> {
  return { version: String(Version.Index) };
}
