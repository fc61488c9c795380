import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node, Revision, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { TaskSurvey } from '#proto/types/task-survey.ts';
import type { Need } from '#proto/types/version.ts';
import { type Demand, hostPortsOf } from './demand.ts';
import { type DemandFacts, Demands, type KeyedDemand } from './demands.ts';
import { explain, fits } from './filters.ts';
import { isPlaced, neighboursOf, type Services } from './neighbours.ts';
import type { NodeUsage } from './node-counters.ts';
import type { NodeLoad } from './node-load.ts';
import { type AllNodes, NodeLoads } from './node-loads.ts';
import { hasNodes, ServiceNodes } from './service-nodes.ts';
import { compareAge, isActive } from './slots.ts';
import { type Spread, spreadOver } from './spread.ts';
import { uncounted } from './uncounted.ts';

/** Orders of nodes to keep for further services with the same requirements; one takes up to 5 bytes per node. */
const SPREADS_MAX = 100;

/** The nodes, tasks and revisions that placement reads. Every StoreView has this form. */
export interface ClusterFacts extends DemandFacts {
  readonly version: number;
  readonly nodes: AllNodes;
  readonly services: Services;
  readonly tasks: {
    byService(serviceId: ServiceId): readonly Task[];
    survey(serviceId: ServiceId): TaskSurvey;
    /** All tasks in this state, Pending or Assigned, of all or some services; may include other tasks. */
    unsettled(state: TaskState, services?: ReadonlySet<ServiceId>): readonly Task[];
    /** The tasks that a draft has changed; may include others. */
    drafted(): readonly Task[];
    /** The revisions of all stored tasks. */
    revisions(): Iterable<{ readonly serviceId: ServiceId; readonly specVersion: number }>;
  };
  /** Returns what older releases cannot read in a revision. */
  needOf(revision: Revision): Need | undefined;
}

/** What tasks use of each node, counted up to `version` of the facts. */
export interface CountedNodes {
  readonly version: number;
  readonly nodes: {
    of(id: NodeId): NodeUsage | undefined;
    /** The demands of assigned tasks that must run apart from other services. */
    readonly separating: Iterable<Demand>;
    /** Kept for the next placement. */
    readonly loads?: NodeLoads;
  };
  /** Returns the processors that the tasks of a node use, in units of 1e-9; undefined if they are not measured. */
  readonly measuredCpus?: ((id: NodeId) => number | undefined) | undefined;
}

export interface Placement {
  readonly placed: readonly { readonly task: Task; readonly nodeId: NodeId }[];
  /** Tasks for which no node was found, with the reason that `docker service ps` shows. */
  readonly waiting: readonly { readonly task: Task; readonly reason: string }[];
}

/**
 * Finds nodes for the pending tasks of `services`; tasks of other services stay pending. Tasks of global services already
 * have a node, which is only checked. They come first, because they cannot go to another node.
 */
export function place(
  facts: ClusterFacts,
  nowMs: number,
  usage: CountedNodes,
  services: 'all' | ReadonlySet<ServiceId>,
): Placement {
  const pending = facts.tasks
    .unsettled(TaskState.Pending, services === 'all' ? undefined : services)
    .filter(
      (task) =>
        isActive(task) &&
        task.status.state === TaskState.Pending &&
        (services === 'all' || services.has(task.serviceId)),
    );
  if (pending.length === 0) return { placed: [], waiting: [] };
  const byService = Map.groupBy(pending, ({ serviceId }) => serviceId);
  const withNode = pending.filter(({ nodeId }) => nodeId !== undefined);
  return new PlacementPass(facts, nowMs, byService.keys(), usage).run(byService, withNode);
}

class PlacementPass {
  readonly #loads: NodeLoads;
  readonly #facts: ClusterFacts;
  readonly #measuredCpus: CountedNodes['measuredCpus'];
  readonly #demands: Demands;
  readonly #spreads = new Map<string, Spread>();
  /** The nodes of the services that have pending tasks, unless they have none yet. */
  readonly #used = new Map<ServiceId, ServiceNodes>();
  /** The demands of placed tasks that must run apart from other services. */
  readonly #separating: Demand[];
  readonly #placed: { task: Task; nodeId: NodeId }[] = [];
  readonly #waiting: { task: Task; reason: string }[] = [];

  constructor(facts: ClusterFacts, nowMs: number, services: Iterable<ServiceId>, usage: CountedNodes) {
    this.#facts = facts;
    this.#measuredCpus = usage.measuredCpus;
    this.#loads = usage.nodes.loads ?? new NodeLoads();
    this.#loads.begin(facts.nodes, (id) => usage.nodes.of(id));
    this.#separating = [...usage.nodes.separating];
    // What older releases cannot read matters only if a node runs one.
    const needOf = this.#loads.hasOlder ? facts.needOf.bind(facts) : () => undefined;
    this.#demands = new Demands(facts, needOf);
    for (const task of uncounted(facts, usage.version, TaskState.Assigned)) this.#addUncounted(task);
    for (const id of services) {
      const survey = facts.tasks.survey(id);
      if (hasNodes(survey)) this.#used.set(id, new ServiceNodes(this.#loads, survey, nowMs));
    }
  }

  /** `withNode` are the pending tasks that have a node already. */
  run(pending: ReadonlyMap<ServiceId, readonly Task[]>, withNode: readonly Task[]): Placement {
    for (const tasks of Map.groupBy(withNode, ({ serviceId }) => serviceId).values()) {
      this.#loads.beginService(undefined);
      for (const task of tasks) this.#check(task, task.nodeId as NodeId);
    }
    const followers: ServiceId[] = [];
    for (const [id, tasks] of pending)
      if (this.#follows(tasks[0] as Task)) followers.push(id);
      else this.#placeService(id, tasks);
    for (const id of followers) this.#placeService(id, pending.get(id) as readonly Task[]);
    return { placed: this.#placed, waiting: this.#waiting };
  }

  /** Whether a task must run near those of another service, which are therefore placed first. */
  #follows(task: Task): boolean {
    const demand = this.#demands.of(task);
    return typeof demand === 'object' && demand.relations?.some(({ isApart }) => !isApart) === true;
  }

  #placeService(id: ServiceId, tasks: readonly Task[]): void {
    const before = this.#used.get(id);
    if (before === undefined) this.#loads.beginService(undefined);
    else before.count();
    const from = this.#placed.length;
    const used = (): NodeLoad[] => [
      ...(before?.all() ?? []),
      ...this.#placed.slice(from).flatMap(({ nodeId }) => this.#loads.get(nodeId) ?? []),
    ];
    for (const group of groupsOf(tasks)) this.#placeGroup(group, used);
  }

  /** Adds a task that was assigned after the usage was counted. */
  #addUncounted(task: Task): void {
    const demand = this.#demands.of(task);
    const load = this.#loads.get(task.nodeId);
    if (typeof demand === 'object') {
      load?.reserve(demand);
      this.#noteSeparation(demand);
    }
    if (isActive(task)) load?.countTask(1);
  }

  /** Returns the requirements of a task with the conditions that follow from the tasks of other services. */
  #demandOf(task: Task): KeyedDemand | string {
    const demand = this.#demands.of(task);
    if (typeof demand === 'string' || (demand.relations === undefined && this.#separating.length === 0))
      return demand;
    const nodesOf = (id: ServiceId): Node[] => this.#nodesOf(id);
    const { services } = this.#facts;
    const neighbours = neighboursOf(demand, { services, nodesOf, separating: this.#separating });
    this.#noteSeparation(demand);
    return neighbours === undefined ? demand : { ...demand, neighbours };
  }

  #noteSeparation(demand: Demand): void {
    if (demand.relations?.some(({ isApart }) => isApart)) this.#separating.push(demand);
  }

  #nodesOf(id: ServiceId): Node[] {
    const placed = this.#placed.flatMap(({ task, nodeId }) => (task.serviceId === id ? nodeId : []));
    const assigned = this.#facts.tasks.byService(id).filter(isPlaced);
    const nodeIds = new Set([...placed, ...assigned.map(({ nodeId }) => nodeId as NodeId)]);
    return [...nodeIds].flatMap((nodeId) => this.#loads.get(nodeId)?.node ?? []);
  }

  #check(task: Task, nodeId: NodeId): void {
    const demand = this.#demandOf(task);
    const load = this.#loads.get(nodeId);
    if (typeof demand === 'string') this.#waiting.push({ task, reason: demand });
    else if (load !== undefined && fits(load, demand)) this.#assign(task, load, demand);
    else this.#waiting.push({ task, reason: this.#explain(load === undefined ? [] : [load], demand) });
  }

  /**
   * Places tasks of one revision. When one finds no node, the rest cannot either. `used` returns the node of each task of
   * the service.
   */
  #placeGroup(tasks: readonly Task[], used: () => readonly NodeLoad[]): void {
    const demand = this.#demandOf(tasks[0] as Task);
    if (typeof demand === 'string') return this.#refuse(tasks, demand);
    const spread = this.#spreadFor(demand);
    spread.begin(demand, used);
    for (let index = 0; index < tasks.length; index++) {
      const load = spread.choose();
      if (load === undefined) return this.#refuse(tasks.slice(index), this.#explain(this.#loads.all, demand));
      this.#assign(tasks[index] as Task, load, demand);
      spread.assigned();
    }
  }

  #spreadFor(demand: KeyedDemand): Spread {
    // Neighbours are those of one service, at this moment.
    if (demand.neighbours !== undefined)
      return spreadOver(this.#loads.columnsFor(undefined), this.#inOrder(demand), demand);
    const known = this.#spreads.get(demand.key);
    if (known !== undefined) return known;
    if (this.#spreads.size >= SPREADS_MAX) this.#spreads.clear();
    const spread = spreadOver(this.#loads.columnsFor(demand.key), this.#inOrder(demand), demand);
    this.#spreads.set(demand.key, spread);
    return spread;
  }

  /** The rows of the nodes in the order in which equally good ones are chosen: by id, or by their measured load. */
  #inOrder({ idleFirst }: Demand): Int32Array {
    const measuredCpus = this.#measuredCpus;
    if (!idleFirst || measuredCpus === undefined) return this.#loads.rows;
    const shareOf = ({ node }: NodeLoad): number =>
      (measuredCpus(node.id) ?? 0) / (node.description?.resources.nanoCpus || 1);
    const shares = this.#loads.all.map(shareOf);
    return this.#loads.rows.toSorted((a, b) => (shares[a] as number) - (shares[b] as number));
  }

  #explain(loads: readonly NodeLoad[], demand: Demand): string {
    return explain(loads, demand, (port) => holdersOf(this.#facts, port));
  }

  #refuse(tasks: readonly Task[], reason: string): void {
    for (const task of tasks) this.#waiting.push({ task, reason });
  }

  #assign(task: Task, load: NodeLoad, demand: Demand): void {
    load.reserve(demand);
    load.countTask(1);
    load.countServiceTask();
    this.#placed.push({ task, nodeId: load.node.id });
  }
}

/**
 * Groups the tasks of a service that have no node yet by revision, each group in order of slots. The newest revision comes
 * first: tasks of older ones are about to be replaced, so they get the remaining nodes.
 */
function groupsOf(tasks: readonly Task[]): readonly (readonly Task[])[] {
  if (tasks.length === 1 && tasks[0]?.nodeId === undefined) return [tasks];
  const inOrder = tasks
    .filter((task) => task.nodeId === undefined)
    .sort((a, b) => b.specVersion - a.specVersion || a.slot - b.slot || compareAge(a, b));
  return [...Map.groupBy(inOrder, ({ specVersion }) => specVersion).values()];
}

/** The names of the services whose tasks publish a host port, such as `tcp/80`. */
export function holdersOf(facts: ClusterFacts, port: string): string[] {
  const names = new Set<string>();
  for (const { serviceId, specVersion } of facts.tasks.revisions()) {
    const revision = facts.revision(serviceId, specVersion);
    if (revision !== undefined && hostPortsOf(revision.ports).includes(port)) names.add(revision.serviceName);
  }
  return [...names].sort();
}
