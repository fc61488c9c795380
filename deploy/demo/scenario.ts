import { writeFile } from 'node:fs/promises';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import type { EngineClient } from '../cli/engine-client.ts';
import { clientOf, type LocalCluster } from '../local/cluster.ts';
import { type LocalNode, signalDaemon, startDaemon } from '../local/daemon.ts';
import { journalSpec, readJournal } from './journal-service.ts';
import type { LoadCounts } from './load.ts';
import { LoadMeter } from './load-meter.ts';
import { isConverged, type Observation, Observer, runningTasks } from './observe.ts';
import type { Project } from './project.ts';
import { answers, HOST, type Site } from './site.ts';

/* As in app/compose.yaml. */
const STACK = 'demo';
const SERVICE = `${STACK}_web`;
const IMAGES = { first: 'shoal-demo:1', second: 'shoal-demo:2' } as const;
const REPLICAS = { start: 6, scaled: 12 } as const;
/** How long a new version must run without a failure: shorter than the default, to keep the demonstration short. */
const OBSERVE = '1s';
/** Requests per second to each node. */
const LOAD_PER_NODE = 20;
const POLL_MS = 50;
/** Longer than any phase takes on a busy machine. */
const PHASE_WAIT_MS = 300_000;
/** Delay before a killed daemon is restarted, like RestartSec in systemd. */
const RESTART_AFTER_MS = 1_000;

export interface Phase {
  readonly name: string;
  readonly startedAtMs: number;
  endedAtMs?: number;
  failed?: string;
  /** The lines that `shoal` has printed. */
  output?: string[];
}

/** The current state of the demonstration, for the screen and the report. */
export interface Progress {
  readonly phases: Phase[];
  observation: Observation;
  load: LoadCounts | undefined;
  firstReplicaMs?: number;
  leaderlessMs?: number;
  killed?: string;
}

/** Runs a service through its whole life under load and records each phase. */
export class Scenario implements AsyncDisposable {
  readonly progress: Progress = {
    phases: [],
    observation: { nodes: [], service: undefined, tasks: [] },
    load: undefined,
  };
  readonly #cluster: LocalCluster;
  readonly #project: Project;
  readonly #observer: Observer;
  #meter: LoadMeter | undefined;

  constructor(cluster: LocalCluster, project: Project) {
    this.#project = project;
    this.#cluster = cluster;
    this.#observer = new Observer(this.#managers().map(clientOf));
  }

  /** Runs all phases. Throws if one does not converge in PHASE_WAIT_MS. */
  async run(): Promise<void> {
    await this.phase(`shoal deploy: build a web service, ${REPLICAS.start} replicas at https://${HOST}`, () =>
      this.#create(),
    );
    const site = await this.#site();
    await writeFile(this.#project.rootFile, site.root);
    this.#meter = await LoadMeter.start(this.#urls(), LOAD_PER_NODE, site);
    await this.phase(`scale to ${REPLICAS.scaled}`, () => this.#scale());
    await this.phase('deploy version 2, and kill the leading manager', () => this.#upgrade());
    await this.phase('roll back to version 1', () => this.#rollBack());
    await this.phase('deploy a broken version: it is rolled back automatically', () => this.#deployBroken());
    const [one, other] = this.#cluster.nodes.filter(({ manager }) => !manager) as [LocalNode, LocalNode];
    await this.phase('drain a worker', () => this.#drain(one));
    await this.phase('drain the node of a service with data: its volume moves along', () =>
      this.#moveData(other, one),
    );
    this.progress.load = await this.#meter.finish();
  }

  /** Runs a phase and records its duration or error. */
  async phase(name: string, work: () => Promise<void>): Promise<void> {
    const phase: Phase = { name, startedAtMs: performance.now() };
    this.progress.phases.push(phase);
    try {
      await work();
    } catch (error) {
      phase.failed = (error as Error).message;
      throw error;
    } finally {
      phase.endedAtMs = performance.now();
    }
  }

  /** Updates the observation. Errors are ignored, because managers may be down. */
  async observe(): Promise<Observation> {
    this.progress.observation = await this.#observer.look(SERVICE).catch(() => this.#observer.last);
    if (this.#meter !== undefined) this.progress.load = this.#meter.counts;
    return this.progress.observation;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#meter?.[Symbol.asyncDispose]();
  }

  #managers(): LocalNode[] {
    return this.#cluster.nodes.filter(({ manager }) => manager);
  }

  #urls(): string[] {
    return this.#cluster.nodes.map(({ address }) => `https://${address}/`);
  }

  /** Runs `shoal` on the second manager, because the first one is killed. Throws unless it succeeds or fails as expected. */
  async #shoal(
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
    succeeds = true,
  ): Promise<void> {
    const output: string[] = [];
    (this.progress.phases.at(-1) as Phase).output = output;
    const onLine = (line: string): void => void output.push(line);
    const code = await this.#project.shoal(this.#managers()[1] as LocalNode, { args, env, onLine });
    if ((code === 0) !== succeeds) throw new Error(`shoal ${args.join(' ')} ended with status ${code}`);
  }

  #deploy(VERSION: string, replicas: number, succeeds = true): Promise<void> {
    return this.#shoal(['deploy', '--observe', OBSERVE], { VERSION, REPLICAS: String(replicas) }, succeeds);
  }

  async #create(): Promise<void> {
    await Promise.all([this.#deploy('1', REPLICAS.start), this.#timeFirstReplica()]);
    await this.#converged(REPLICAS.start, IMAGES.first);
    for (const url of this.#urls())
      await this.#until(`${url} has a valid certificate`, () => this.#answers(url));
  }

  async #timeFirstReplica(): Promise<void> {
    const startedAtMs = performance.now();
    await this.#until('the first replica responds', () => this.#answers(this.#urls()[0] as string));
    this.progress.firstReplicaMs = performance.now() - startedAtMs;
  }

  /** Throws until the first route has made the cluster create its authority. */
  async #site(): Promise<Site> {
    const { Certificate: root } = await this.#observer.any((client) =>
      callApi(client, 'GET /shoal/certificates/root'),
    );
    return { host: HOST, root };
  }

  #answers(url: string): Promise<boolean> {
    return this.#site().then(
      (site) => answers(url, site),
      () => false,
    );
  }

  async #scale(): Promise<void> {
    await this.#deploy('1', REPLICAS.scaled);
    await this.#converged(REPLICAS.scaled, IMAGES.first);
  }

  async #upgrade(): Promise<void> {
    await Promise.all([this.#deploy('2', REPLICAS.scaled), this.#killLeaderHalfway()]);
    await this.#converged(REPLICAS.scaled, IMAGES.second);
  }

  async #deployBroken(): Promise<void> {
    await this.#deploy('broken', REPLICAS.scaled, false);
    await this.#converged(REPLICAS.scaled, IMAGES.first);
  }

  async #killLeaderHalfway(): Promise<void> {
    await this.#until('half of the replicas are upgraded', async () => {
      const observation = await this.observe();
      const upgraded = runningTasks(observation).filter(({ Spec }) =>
        Spec.ContainerSpec.Image.startsWith(IMAGES.second),
      );
      return upgraded.length >= REPLICAS.scaled / 2;
    });
    await this.#killLeader();
  }

  async #killLeader(): Promise<void> {
    const leader = this.#leader(await this.observe());
    const killedAtMs = performance.now();
    await signalDaemon(leader, 'SIGKILL');
    this.progress.killed = leader.name;
    await this.#until('another manager accepts a write', () => this.#acceptsWrites(leader));
    this.progress.leaderlessMs = performance.now() - killedAtMs;
    await sleep(RESTART_AFTER_MS);
    await startDaemon(leader);
  }

  #leader({ nodes }: Observation): LocalNode {
    const hostname = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader)?.Description.Hostname;
    const leader = this.#cluster.nodes.find(({ name }) => name === hostname);
    if (leader === undefined) throw new Error('no manager reports itself as the leader');
    return leader;
  }

  /** Whether a surviving manager accepts a write. Tests this by setting a node label. */
  async #acceptsWrites(dead: LocalNode): Promise<boolean> {
    const alive = this.#managers().find(({ name }) => name !== dead.name) as LocalNode;
    try {
      const client = clientOf(alive);
      const node = await anyNode(client);
      await updateNode(client, node, { Labels: { ...node.Spec.Labels, 'demo.leader-lost': dead.name } });
      return true;
    } catch {
      return false;
    }
  }

  async #rollBack(): Promise<void> {
    await this.#shoal(['stack', 'rollback', STACK]);
    await this.#converged(REPLICAS.scaled, IMAGES.first);
  }

  async #drain(worker: LocalNode): Promise<void> {
    const { ID } = await this.#setAvailability(worker, 'drain');
    await this.#until(`no task is left on ${worker.name}`, async () => {
      const { tasks } = await this.observe();
      return !tasks.some(({ NodeID, Status }) => NodeID === ID && Status.State === 'running');
    });
    await this.#converged(REPLICAS.scaled, IMAGES.first);
  }

  /** The service runs only on workers, so it starts on `source` while `target` is drained. */
  async #moveData(source: LocalNode, target: LocalNode): Promise<void> {
    const body = journalSpec(IMAGES.first);
    await this.#observer.any((client) => callApi(client, 'POST /services/create', { body }));
    await this.#journalHas([source]);
    await this.#setAvailability(target, 'active');
    await this.#drain(source);
    await this.#journalHas([source, target]);
  }

  /** Waits until the service with data runs on the last of these nodes. Throws unless its journal names all of them. */
  async #journalHas(nodes: readonly LocalNode[]): Promise<void> {
    const expected = nodes.map(({ name }) => name);
    let journal: string[] = [];
    await this.#until(`the service with data responds on ${expected.at(-1)}`, async () => {
      journal = await readJournal((this.#managers()[0] as LocalNode).address);
      return journal.at(-1) === expected.at(-1);
    });
    if (!expected.every((name) => journal.includes(name)))
      throw new Error(
        `data is lost: the volume should have lines of ${expected.join(', ')}, but has ${journal.join(', ')}`,
      );
  }

  #setAvailability({ name }: LocalNode, Availability: 'active' | 'drain'): Promise<NodeJson> {
    return this.#observer.any(async (client) => {
      const node = await callApi(client, 'GET /nodes/{id}', { id: name });
      await updateNode(client, node, { Availability });
      return node;
    });
  }

  #converged(replicas: number, image: string): Promise<void> {
    return this.#until(`${replicas} replicas of ${image} run`, async () =>
      isConverged(await this.observe(), replicas, image),
    );
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const untilMs = performance.now() + PHASE_WAIT_MS;
    while (!(await holds())) {
      if (performance.now() > untilMs) throw new Error(`not within ${PHASE_WAIT_MS / 1000} s: ${what}`);
      await sleep(POLL_MS);
    }
  }
}

async function anyNode(client: EngineClient): Promise<NodeJson> {
  const [node] = await callApi(client, 'GET /nodes');
  if (node === undefined) throw new Error('the cluster has no nodes');
  return node;
}

async function updateNode(client: EngineClient, node: NodeJson, change: object): Promise<void> {
  const query = { version: node.Version.Index };
  await callApi(client, 'POST /nodes/{id}/update', { id: node.ID, query, body: { ...node.Spec, ...change } });
}
