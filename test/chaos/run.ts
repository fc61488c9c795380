import { setTimeout as sleep } from 'node:timers/promises';
import { clientOf } from '#deploy/local/cluster.ts';
import { Traffic } from '#test/support/e2e/traffic.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { AlertWatch, PastFault } from './alerts.ts';
import {
  type Belongings,
  belongingsOf,
  checkNothingLeaked,
  checkReady,
  checkServing,
  usualWarnings,
} from './checks.ts';
import { type Chosen, FAULTS, FAULTY_SERVICE, type Fault, type FaultKind } from './faults.ts';
import type { Lab } from './lab.ts';
import { NODES, type Round } from './plan.ts';
import { StoredData } from './stored-data.ts';
import { PORT, Workload } from './workload.ts';
import { Writer } from './writer.ts';

/** After a fault has ended, every node is ready and serves within this time. */
const HEAL_MS_MAX = 30_000;
/** An update that a fault has interrupted may have to wait for restart delays and for absent nodes. */
const CONVERGE_MS_MAX = 90_000;
/**
 * The kernel keeps the link of a removed container while a closed socket repeats packets to a lost peer. It gives up at the
 * first repetition after 102 s (`tcp_orphan_retries`), and repetitions are up to 120 s apart.
 */
const REMOVAL_MS_MAX = 240_000;
/** Between two requests to one node. */
const REQUEST_PAUSE_MS = 100;

/** Runs rounds on one cluster. A round throws if the cluster breaks a promise. */
export class ChaosRun implements AsyncDisposable {
  readonly #lab: Lab;
  readonly #workload: Workload;
  readonly #writer: Writer;
  readonly #data: StoredData;
  readonly #alerts: AlertWatch;
  #usualWarnings: ReadonlySet<string> = new Set();
  #idle: Belongings = {};
  #answered = 0;
  #failed = 0;
  #generation: number | undefined;

  constructor(lab: Lab, alerts: AlertWatch) {
    this.#alerts = alerts;
    this.#lab = lab;
    this.#workload = new Workload(lab.cluster);
    this.#writer = new Writer(this.#managers());
    this.#data = new StoredData(lab.cluster);
  }

  get summary(): string {
    const { acknowledged, failed } = this.#writer;
    return `${acknowledged} writes acknowledged, ${failed} refused; ${this.#answered} requests answered, ${this.#failed} failed during faults; ${this.#data.records} records kept up to generation ${this.#generation} of their volume; ${this.#alerts.summary}`;
  }

  /** Runs the services once, so that the nodes have what they keep after any service, and records that. */
  async prepare(): Promise<void> {
    const { cluster } = this.#lab;
    await this.#workload.prepare();
    await this.#createServices();
    await this.#restartUnderLoad('m1');
    await this.#removeServices();
    // The first container outside services creates the default bridge.
    for (const node of NODES) await cluster.docker(node, 'run', '--rm', 'web:1', 'true');
    for (const node of NODES)
      await waitFor(`${node} is empty`, async () => (await cluster.lines(node, 'ps', '-aq')).length === 0);
    this.#idle = await waitFor('the nodes list what they have', () => belongingsOf(cluster));
    this.#usualWarnings = await waitFor('the nodes give their warnings', () => usualWarnings(cluster));
  }

  /** Returns the time from the end of the fault until every node was ready and served, and its alerts, as text. */
  async round(round: Round<FaultKind>): Promise<string> {
    const { cluster } = this.#lab;
    await this.#createServices();
    this.#alerts.checkQuiet();
    const { healMs, ...fault } = await this.#faultUnderLoad(round);
    await this.#converged();
    await this.#checkWrites();
    await this.#checkData();
    await this.#restartUnderLoad(round.operator);
    await this.#removeServices();
    await waitFor('nothing has leaked', () => checkNothingLeaked(cluster, this.#idle), REMOVAL_MS_MAX);
    return `healed after ${(healMs / 1_000).toFixed(1)} s; ${await this.#alerts.check(fault)}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#writer[Symbol.asyncDispose](), this.#data[Symbol.asyncDispose]()]);
  }

  async #createServices(): Promise<void> {
    await this.#workload.create();
    await this.#data.create();
    await this.#converged();
    await this.#checkData();
  }

  async #removeServices(): Promise<void> {
    await this.#workload.remove();
    await this.#data.remove();
  }

  async #checkData(): Promise<void> {
    await waitFor('the volume has every acknowledged record', () => this.#data.check(), CONVERGE_MS_MAX);
    await this.#data.checkCopy();
    this.#generation = await this.#data.generation();
  }

  async #faultUnderLoad(round: Round<FaultKind>): Promise<PastFault & { readonly healMs: number }> {
    const fault: Fault = FAULTS[round.kind];
    const nodes = fault.nodesOf(round.targets.nodes) as Chosen;
    const change = await this.#workload.prepareChange(round);
    const move = await this.#data.prepareMove(round.operator);
    const spared = fault.sparesOthers ? NODES.filter((node) => !nodes.includes(node)) : [];
    await using toSpared = this.#traffic(spared);
    await using toOthers = this.#traffic(NODES.filter((node) => !spared.includes(node)));
    const changed = sleep(Math.max(round.changeDelayMs, 0)).then(() => Promise.all([change(), move()]));
    await sleep(Math.max(-round.changeDelayMs, 0));
    const times = await this.#cause(fault, nodes, round);
    const healMs = await this.#healed();
    await changed;
    await this.#count(toOthers);
    await this.#requireAnswered(toSpared, 'to nodes without the fault');
    const subjects = round.kind.endsWith('-service') ? [FAULTY_SERVICE] : nodes;
    return { healMs, raises: fault.raises, subjects, ...times };
  }

  async #cause(fault: Fault, nodes: Chosen, round: Round): Promise<Pick<PastFault, 'beganMs' | 'endedMs'>> {
    await using end = new AsyncDisposableStack();
    await fault.begin(this.#lab, nodes, end, round.targets);
    const beganMs = performance.now();
    await sleep(round.durationMs);
    return { beganMs, endedMs: beganMs + round.durationMs };
  }

  async #healed(): Promise<number> {
    const { cluster } = this.#lab;
    const startMs = performance.now();
    const isHealed = async (): Promise<boolean> =>
      (await checkReady(cluster, this.#usualWarnings)) && checkServing(cluster);
    await waitFor('every node is ready and serves', isHealed, HEAL_MS_MAX);
    return performance.now() - startMs;
  }

  async #converged(): Promise<void> {
    const runsSpec = async (): Promise<boolean> =>
      checkServing(this.#lab.cluster, await this.#workload.convergedAnswer());
    await waitFor('the services run their specs', runsSpec, CONVERGE_MS_MAX);
  }

  async #checkWrites(): Promise<void> {
    for (const manager of this.#managers()) {
      const lost = await this.#writer.lostWrites(manager);
      if (lost.length > 0)
        throw new Error(`${lost.length} acknowledged writes are lost: ${lost.slice(0, 5).join(', ')}`);
    }
  }

  /** Shows that each node can start tasks, and that its load balancing follows them. */
  async #restartUnderLoad(operator: string): Promise<void> {
    await using traffic = this.#traffic(NODES);
    await this.#workload.restartEverywhere(operator);
    await this.#converged();
    await this.#requireAnswered(traffic, 'during an update after the fault');
  }

  async #requireAnswered(traffic: Traffic, which: string): Promise<void> {
    await this.#count(traffic);
    const { failures } = traffic;
    if (failures.length > 0)
      throw new Error(`${failures.length} requests ${which} failed, first: ${failures[0]}`);
  }

  async #count(traffic: Traffic): Promise<void> {
    await traffic.stop();
    this.#answered += traffic.answered;
    this.#failed += traffic.failures.length;
  }

  #traffic(nodes: readonly string[]): Traffic {
    const addresses = nodes.map((node) => this.#lab.cluster.node(node).address);
    return new Traffic(addresses, PORT, 1, REQUEST_PAUSE_MS);
  }

  #managers(): ReturnType<typeof clientOf>[] {
    return this.#lab.cluster.nodes.filter(({ manager }) => manager).map(clientOf);
  }
}
