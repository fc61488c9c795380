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
import { byRevision, PendingTasks } from './pending-tasks.ts';
import { hasNodes, ServiceNodes } from './service-nodes.ts';
import { isActive } from './slots.ts';
import { noNodes } from './spread/spread.ts';
import type { Spreads } from './spread/spreads.ts';
import { uncounted } from './uncounted.ts';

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
  const pending = new PendingTasks(facts.tasks);
  const some = services === 'all' ? undefined : services;
  for (const task of facts.tasks.unsettled(TaskState.Pending, some))
    if (task.status.state === TaskState.Pending && isActive(task) && (some?.has(task.serviceId) ?? true))
      pending.add(task);
  if (pending.firsts.length === 0) return { placed: [], waiting: [] };
  return new PlacementPass(facts, nowMs, pending, usage).run();
}

const NO_DEMANDS: readonly KeyedDemand[] = [];

class PlacementPass {
  readonly #loads: NodeLoads;
  readonly #facts: ClusterFacts;
  readonly #pending: PendingTasks;
  readonly #measuredCpus: CountedNodes['measuredCpus'];
  readonly #demands: Demands;
  /** Prefers nodes by their measured load, which may differ in every placement. */
  #idleFirst: Spreads | undefined;
  /** The nodes of the services that have pending tasks, unless they have none yet. */
  readonly #used = new Map<ServiceId, ServiceNodes>();
  /** The demands of placed tasks that must run apart from other services. */
  readonly #separating: Demand[];
  readonly #placed: { task: Task; nodeId: NodeId }[] = [];
  readonly #waiting: { task: Task; reason: string }[] = [];

  constructor(facts: ClusterFacts, nowMs: number, pending: PendingTasks, usage: CountedNodes) {
    this.#facts = facts;
    this.#pending = pending;
    this.#measuredCpus = usage.measuredCpus;
    this.#loads = usage.nodes.loads ?? new NodeLoads();
    this.#loads.begin(facts.nodes, (id) => usage.nodes.of(id));
    this.#separating = [...usage.nodes.separating];
    // What older releases cannot read matters only if a node runs one.
    const needOf = this.#loads.hasOlder ? facts.needOf.bind(facts) : () => undefined;
    this.#demands = new Demands(facts, this.#loads.demands, needOf);
    for (const task of uncounted(facts, usage.version, TaskState.Assigned)) this.#addUncounted(task);
    for (const [id, { survey }] of pending.services)
      if (hasNodes(survey)) this.#used.set(id, new ServiceNodes(this.#loads, survey, nowMs));
  }

  run(): Placement {
    for (const tasks of Map.groupBy(this.#pending.withNode, ({ serviceId }) => serviceId).values()) {
      this.#loads.beginService(undefined);
      for (const task of tasks) this.#check(task, task.nodeId as NodeId);
    }
    const followers: Task[] = [];
    for (const first of this.#pending.firsts)
      if (this.#follows(first)) followers.push(first);
      else this.#placeService(first);
    for (const first of followers) this.#placeService(first);
    return { placed: this.#placed, waiting: this.#waiting };
  }

  /** Whether a task must run near those of another service, which are therefore placed first. */
  #follows(task: Task): boolean {
    const demand = this.#demands.of(task);
    return typeof demand === 'object' && demand.relations?.some(({ isApart }) => !isApart) === true;
  }

  /** Places the pending tasks of the service to which `first` belongs. */
  #placeService(first: Task): void {
    const tasks = this.#pending.services.get(first.serviceId)?.tasks;
    const before = this.#used.get(first.serviceId);
    this.#loads.beginService(before);
    if (tasks === undefined) this.#placeGroup([first], noNodes);
    else this.#placeRevisions(tasks, before);
  }

  #placeRevisions(tasks: readonly Task[], before: ServiceNodes | undefined): void {
    const from = this.#placed.length;
    const used = (): NodeLoad[] => [
      ...(before?.all() ?? []),
      ...this.#placed.slice(from).flatMap(({ nodeId }) => this.#loads.get(nodeId) ?? []),
    ];
    for (const group of byRevision(tasks)) this.#placeGroup(group, used);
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
    let next = 0;
    for (const stricter of this.#stricterDemands(demand)) next = this.#spread(tasks, next, stricter, used);
    next = this.#spread(tasks, next, demand, used);
    if (next < tasks.length) this.#refuse(tasks.slice(next), this.#explain(this.#loads.all, demand));
  }

  /** Returns the demands to try first, which leave out nodes with conditions and nodes that have rejected such a task. */
  #stricterDemands(demand: KeyedDemand): readonly KeyedDemand[] {
    const avoidedNodes = this.#used.get(demand.serviceId)?.rejecting(demand.specVersion);
    const untried = avoidedNodes === undefined ? NO_DEMANDS : [{ ...demand, avoidedNodes }];
    if (!this.#loads.hasAvoided) return untried;
    return [{ ...demand, avoidedNodes, avoidsConditions: true, key: `${demand.key} sound` }, ...untried];
  }

  /** Places the tasks from index `from` on. Returns the index of the first one that found no node. */
  #spread(
    tasks: readonly Task[],
    from: number,
    demand: KeyedDemand,
    used: () => readonly NodeLoad[],
  ): number {
    if (from === tasks.length) return from;
    const spread = this.#spreadsFor(demand).of(demand);
    spread.begin(demand, used);
    for (let index = from; index < tasks.length; index++) {
      const load = spread.choose();
      if (load === undefined) return index;
      this.#assign(tasks[index] as Task, load, demand);
      spread.assigned();
    }
    return tasks.length;
  }

  #spreadsFor({ idleFirst }: Demand): Spreads {
    const measuredCpus = this.#measuredCpus;
    if (!idleFirst || measuredCpus === undefined) return this.#loads.spreads;
    this.#idleFirst ??= this.#loads.spreadsBy(
      ({ id, description }) => (measuredCpus(id) ?? 0) / (description?.resources.nanoCpus || 1),
    );
    return this.#idleFirst;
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
    this.#placed.push({ task, nodeId: load.id });
  }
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
