import type { StoreView } from '#manager/store/view.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimCluster } from '../cluster/cluster.ts';
import { pick } from '../cluster/random-specs.ts';
import { untilViolation } from '../cluster/simulate-cluster.ts';
import { Placements } from './placements.ts';
import { MIB, SimMemory } from './sim-memory.ts';

export interface MemoryHistoryReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly figures: Readonly<Record<'choices' | 'moves' | 'leader kills' | 'lost nodes' | 'seconds', number>>;
}

const SERVICES = ['p', 'q', 'r', 's', 't'];
const EVENTS = 12;
const PAUSE_MS_MAX = 8_000;
const DOWN_AFTER_MS = 25_000;
/** Two measurements of a new task, the report, and the leader's next iteration. */
const ESTIMATED_MS = 35_000;
/** Replicas move a minute after the last change of a node. Estimates fall only after 15 minutes, which few histories last. */
const CALM_MS = { usual: 1.5 * MINUTE_MS, long: 20 * MINUTE_MS };
const LONG_EVERY = 10;
const REBALANCE = 'shoal.placement.rebalance';
/** Rows are split into parts in other histories. */
const ENTRIES = { entryBytesMax: 30_000, partBytes: 20_000 };

/**
 * Runs one history of unequal nodes and services whose use of memory changes. First users change services and nodes while nodes
 * and leaders die; then only the use changes. Every placement is judged (placements.ts). Never throws.
 */
export async function simulateMemory(opts: {
  readonly seed: number;
  readonly tell?: (line: string) => void;
}): Promise<MemoryHistoryReport> {
  const random = seededRandom(opts.seed);
  const isLong = opts.seed % LONG_EVERY === 0;
  const managers = isLong || opts.seed % 2 === 1 ? 1 : 3;
  const agents = (managers === 1 ? 2 : 1) + randomInt(random, 2);
  const memory = new SimMemory(random);
  const cluster = await SimCluster.create({ ...opts, managers, agents, memory, smallEntries: ENTRIES });
  const history = new History(cluster, memory);
  const steps = [
    () => history.deploy(),
    ...Array.from({ length: EVENTS }, () => () => history.something()),
    () => history.recover(),
    () => history.calm(isLong ? CALM_MS.long : CALM_MS.usual),
    () => history.checkEstimates(),
  ];
  for (const step of steps) if (cluster.violation === undefined) await untilViolation(cluster, step());
  cluster.note(cluster.violation === undefined ? 'nothing wrong' : `VIOLATION ${cluster.violation}`);
  return { seed: opts.seed, violation: cluster.violation, figures: history.figures() };
}

class History {
  readonly #cluster: SimCluster;
  readonly #memory: SimMemory;
  readonly #random: Random;
  readonly #placements: Placements;
  readonly #specs = new Map<string, ServiceSpec>();
  readonly #counts = { moves: 0, 'leader kills': 0, 'lost nodes': 0 };

  constructor(cluster: SimCluster, memory: SimMemory) {
    this.#cluster = cluster;
    this.#memory = memory;
    this.#random = cluster.random;
    this.#placements = new Placements(() => cluster.group.time.nowMs);
    cluster.rules.push((view, batch) => this.#placements.check(view, batch));
  }

  figures(): MemoryHistoryReport['figures'] {
    const seconds = Math.round(this.#cluster.group.time.nowMs / 1_000);
    return { choices: this.#placements.choices, ...this.#counts, seconds };
  }

  async deploy(): Promise<void> {
    for (const name of SERVICES) {
      this.#memory.change(name);
      await this.#write(randomSpec(this.#random, name, pick(this.#random, this.#cluster.nodes).name));
    }
    await this.#cluster.run(ESTIMATED_MS);
  }

  async something(): Promise<void> {
    const spec = pick(this.#random, [...this.#specs.values()]);
    const { name } = pick(this.#random, this.#cluster.nodes);
    const events = [
      () => this.#write(scaled(spec, 1 + randomInt(this.#random, 6))),
      () => this.#write(scaled(spec, 2)),
      () => this.#write(updated(spec)),
      () => this.#cluster.availability(name, pick(this.#random, ['drain', 'active'] as const)),
      () => this.#loseOrReturn(pick(this.#random, this.#cluster.workers).name),
      () => this.#killLeader(),
    ];
    this.#changeUse();
    await pick(this.#random, events)();
    await this.#cluster.run(this.#random.next() * PAUSE_MS_MAX);
  }

  /** All nodes return. */
  async recover(): Promise<void> {
    for (const { name } of this.#cluster.nodes) {
      this.#cluster.restart(name);
      await this.#cluster.availability(name, 'active');
    }
    await this.#cluster.converge(isSettled);
  }

  /** Only the use of memory changes. A task may move only so that its service is spread better, so none can return. */
  async calm(ms: number): Promise<void> {
    const { time } = this.#cluster.group;
    const before = spreadsOf(this.#view());
    this.#placements.areVoluntary = true;
    for (const untilMs = time.nowMs + ms; time.nowMs < untilMs && !this.#cluster.violation;) {
      this.#changeUse();
      await this.#cluster.run(this.#random.next() * PAUSE_MS_MAX);
    }
    await this.#cluster.run(ESTIMATED_MS);
    await this.#cluster.converge(isSettled);
    for (const [name, now] of spreadsOf(this.#view()))
      this.#checkMoves(name, before.get(name) as Spread, now);
  }

  /** The stored estimates, by which placements are judged, follow from what was really used. */
  async checkEstimates(): Promise<void> {
    const view = this.#view();
    const check = (name: string, id: string, bytesMin: number, bytesMax: number): void => {
      const bytes = view.memoryEstimates.get(id)?.bytes ?? 0;
      if (bytes * 1.1 + 16 * MIB < bytesMin || bytes > bytesMax + 16 * MIB)
        this.#violate(`estimate: ${name} has ${bytes} bytes instead of ${bytesMin} to ${bytesMax}`);
    };
    for (const { id, spec } of view.services.all())
      if (runningNodesOf(view, id).length > 0)
        check(spec.name, id, this.#memory.useOf(spec.name), Math.max(...this.#memory.usesOf(spec.name)));
    if (view.memoryEstimates.size === 0) return;
    for (const { id, name } of this.#cluster.nodes)
      check(name, id, Math.min(...this.#memory.usesOf(name)), Number.POSITIVE_INFINITY);
  }

  #checkMoves(name: string, before: Spread, now: Spread): void {
    const moves = now.tasksMade - before.tasksMade;
    this.#counts.moves += moves;
    const setting = this.#specs.get(name)?.labels?.[REBALANCE];
    const asked = setting === 'auto' ? moves : Number(setting !== 'off' && before.nodes === 1);
    // A move to a node with at least two tasks less lowers the sum of the squares by at least 2.
    if (moves > Math.min(asked, (before.squares - now.squares) / 2))
      this.#violate(`needless move: ${moves} tasks of ${name} moved: ${JSON.stringify({ before, now })}`);
  }

  #changeUse(): void {
    const name = pick(this.#random, [...SERVICES, ...this.#cluster.nodes.map((node) => node.name)]);
    this.#memory.change(name);
    this.#cluster.note(`${name} uses ${Math.round(this.#memory.useOf(name) / MIB)} MiB`);
  }

  async #loseOrReturn(name: string): Promise<void> {
    if (this.#cluster.node(name).daemon === undefined) return this.#cluster.restart(name);
    this.#counts['lost nodes']++;
    this.#cluster.crash(name, true);
    await this.#cluster.run(this.#random.next() * DOWN_AFTER_MS);
  }

  async #killLeader(): Promise<void> {
    const name = this.#cluster.group.leader()?.name;
    if (name === undefined) return;
    this.#counts['leader kills']++;
    this.#cluster.crash(name, this.#random.next() < 0.3);
    await this.#cluster.run(this.#random.next() * PAUSE_MS_MAX);
    this.#cluster.restart(name);
  }

  #write(spec: ServiceSpec): Promise<void> {
    this.#specs.set(spec.name, spec);
    return this.#cluster.service(spec.name, 0, spec);
  }

  #view(): StoreView {
    const view = this.#cluster.view();
    if (view === undefined) throw new Error('no manager leads');
    return view;
  }

  #violate(violation: string): void {
    this.#cluster.group.checker.violate(violation);
  }
}

/** Returns what `converge` accepts, but keeps a service from being calm: a task that may still start. */
function isSettled(cluster: SimCluster): string | undefined {
  const tasks = [...(cluster.view()?.tasks.all() ?? [])];
  const starting = tasks.find(
    ({ status: { state }, desired }) =>
      desired <= TaskState.Running && state >= TaskState.Assigned && state < TaskState.Running,
  );
  return starting && `task ${starting.id} starts`;
}

/** Returns a service as `shoal deploy` writes it. */
function randomSpec(random: Random, name: string, node: string): ServiceSpec {
  const sometimes = (): boolean => random.next() < 0.15;
  const rebalance = pick(random, [undefined, undefined, undefined, 'auto', 'off']);
  const isGlobal = rebalance === undefined && sometimes();
  return {
    name,
    labels: { 'shoal.lifecycle': 'compose', ...(rebalance && { [REBALANCE]: rebalance }) },
    mode: isGlobal ? { kind: 'global' } : { kind: 'replicated', replicas: 1 + randomInt(random, 3) },
    update: { order: random.next() < 0.7 ? 'start-first' : 'stop-first', parallelism: randomInt(random, 3) },
    task: {
      container: { image: `${name}:1` },
      placement: {
        ...(sometimes() && { constraints: [`node.hostname!=${node}`] }),
        ...(sometimes() && !isGlobal && { maxReplicas: 4 }),
      },
      ...(sometimes() && { resources: { reservations: { memoryBytes: 32 * MIB } } }),
    },
  };
}

function scaled(spec: ServiceSpec, replicas: number): ServiceSpec {
  return spec.mode.kind === 'replicated' ? { ...spec, mode: { ...spec.mode, replicas } } : spec;
}

function updated(spec: ServiceSpec): ServiceSpec {
  return { ...spec, task: { ...spec.task, container: { image: `${spec.task.container.image}1` } } };
}

interface Spread {
  readonly tasksMade: number;
  readonly nodes: number;
  /** The sum of the squares of each node's number of tasks. */
  readonly squares: number;
}

function spreadsOf(view: StoreView): Map<string, Spread> {
  const spreadOf = ({ id, tasksMade }: Service): Spread => {
    const groups = [...Map.groupBy(runningNodesOf(view, id), (nodeId) => nodeId).values()];
    return {
      tasksMade,
      nodes: groups.length,
      squares: groups.reduce((sum, { length }) => sum + length ** 2, 0),
    };
  };
  return new Map([...view.services.all()].map((service) => [service.spec.name, spreadOf(service)]));
}

function runningNodesOf(view: StoreView, id: Service['id']): string[] {
  return view.tasks
    .byService(id)
    .flatMap(({ status, nodeId }) => (status.state === TaskState.Running ? (nodeId ?? []) : []));
}
