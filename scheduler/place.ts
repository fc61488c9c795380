import { revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Node, Task } from '#proto/types/objects.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { type ClusterFacts, placedTasks, servicesOnHostPort } from './cluster-facts.ts';
import { avoidedConditions } from './conditions.ts';
import { type Demand, hasAntiAffinity } from './demand.ts';
import { Demands } from './demands.ts';
import { countFailuresByNode, countRejectionsByNode, failedRecently } from './failures.ts';
import { attemptsFor, explain, fits } from './filters.ts';
import { neighboursOf } from './neighbours.ts';
import type { NodeLoad } from './node-load.ts';
import type { NodeLoads } from './node-loads.ts';
import type { SlotKey } from './slots.ts';
import { compareAge, isActive, slotKeyOf } from './slots.ts';
import { Spreader } from './spread.ts';

export interface Placement {
  readonly placed: readonly { readonly task: Task; readonly nodeId: NodeId }[];
  /** Tasks for which no node was found, with the reason that `docker service ps` shows. */
  readonly waiting: readonly { readonly task: Task; readonly reason: string }[];
}

/** The node for a task, chosen by the place of its data. */
export interface Pin {
  readonly nodeId: NodeId;
  /** Why the task can run nowhere else, and how to change that. If absent, another node is chosen when this one does not fit. */
  readonly required?: { readonly reason: string; readonly remedy: string };
  /** The node has the files of the task's predecessor. A lack of memory there is a reason to choose another, but a failure is not. */
  readonly isOfPredecessor?: boolean;
  /** The node may be drained or paused. */
  readonly ignoresAvailability?: boolean;
  /** The node need not satisfy constraints and affinities, and may be a manager. */
  readonly ignoresPlacement?: boolean;
}

/**
 * Finds nodes for pending tasks and adds the tasks to `loads`. Tasks of global services come first, because they already
 * have a node and cannot use another; the scheduler only checks that they fit. Then come services with pinned tasks.
 */
export function place(
  facts: ClusterFacts,
  pending: readonly Task[],
  loads: NodeLoads,
  nowMs: number,
  pins: ReadonlyMap<TaskId, Pin> = new Map(),
): Placement {
  return new PlacementPass(facts, loads, pins).run(pending, nowMs);
}

class PlacementPass {
  readonly #facts: ClusterFacts;
  readonly #loads: NodeLoads;
  readonly #pins: ReadonlyMap<TaskId, Pin>;
  readonly #demands: Demands;
  readonly #spreader: Spreader;
  readonly #hasAvoidedNodes: boolean;
  /** By revision: the demands that must run apart from other services. */
  readonly #antiAffinities = new Map<string, Demand>();
  readonly #placed: { task: Task; nodeId: NodeId }[] = [];
  readonly #waiting: { task: Task; reason: string }[] = [];

  constructor(facts: ClusterFacts, loads: NodeLoads, pins: ReadonlyMap<TaskId, Pin>) {
    this.#pins = pins;
    this.#facts = facts;
    this.#loads = loads;
    this.#demands = new Demands(facts);
    this.#spreader = new Spreader(loads);
    this.#hasAvoidedNodes = loads.all.some(({ node }) => avoidedConditions(node).length > 0);
    for (const demand of loads.usage.nodes.antiAffinities) this.#noteAntiAffinity(demand);
    for (const task of facts.tasks.assignedInDraft()) this.#addUncounted(task);
  }

  run(pending: readonly Task[], nowMs: number): Placement {
    const services = [...Map.groupBy(pending, ({ serviceId }) => serviceId)].map(([id, tasks]) => ({
      tasks,
      nodes: serviceNodesOf(this.#facts.tasks.lazyByService(id), nowMs),
      // A service that must run near another one is placed after it.
      turn:
        2 * Number(this.#hasAffinity(tasks[0] as Task)) +
        Number(!tasks.some((task) => this.#pins.has(task.id))),
    }));
    for (const { nodes } of services)
      for (const load of nodes.replaced.map((id) => this.#loads.get(id)))
        if (load !== undefined) load.tasks--;
    for (const { nodes } of services) for (const task of nodes.stoppingFirst) this.#release(task);
    for (const { tasks } of services) this.#checkGivenNodes(tasks);
    for (const { tasks, nodes } of services.sort((a, b) => a.turn - b.turn)) this.#placeService(tasks, nodes);
    return { placed: this.#placed, waiting: this.#waiting };
  }

  /** Adds a task that was assigned after the usage was counted. */
  #addUncounted(task: Task): void {
    const demand = this.#demands.of(task);
    const load = this.#loads.get(task.nodeId);
    if (load !== undefined && isActive(task)) load.tasks++;
    if (typeof demand === 'string') return;
    load?.reserve(demand);
    this.#noteAntiAffinity(demand);
  }

  #release(task: LazyTask): void {
    const demand = this.#demands.of(task);
    if (typeof demand === 'object') this.#loads.get(task.nodeId)?.release(demand);
  }

  #checkGivenNodes(tasks: readonly Task[]): void {
    this.#loads.beginService([]);
    for (const task of tasks.filter(({ nodeId }) => nodeId !== undefined)) {
      const demand = this.#demandOf(task);
      const load = this.#loads.get(task.nodeId);
      if (typeof demand === 'string') this.#refuse([task], demand);
      else if (load !== undefined && fits(load, demand)) this.#assign(task, load, demand);
      else this.#refuse([task], this.#explain(load === undefined ? [] : [load], demand));
    }
  }

  /** The newest revision comes first: tasks of older ones are about to be replaced, so they get the remaining nodes. */
  #placeService(tasks: readonly Task[], { current, failed }: ServiceNodes): void {
    const inOrder = tasks
      .filter(({ nodeId }) => nodeId === undefined)
      .sort((a, b) => b.specVersion - a.specVersion || a.slot - b.slot || compareAge(a, b));
    this.#loads.beginService(current);
    const free = inOrder.filter((task) => !this.#placePinned(task, failed));
    for (const [version, group] of Map.groupBy(free, ({ specVersion }) => specVersion))
      this.#placeRevision(
        group,
        failed.filter(({ specVersion }) => specVersion === version),
      );
  }

  /** Places a task on its pinned node, or refuses it. Returns false if the task may go to any node. */
  #placePinned(task: Task, failed: readonly LazyTask[]): boolean {
    const pin = this.#pins.get(task.id);
    const own = pin && this.#demandOf(task);
    const load = this.#loads.get(pin?.nodeId);
    if (pin === undefined || typeof own !== 'object' || load === undefined) return false;
    const { required, ignoresAvailability, ignoresPlacement } = pin;
    const demand = {
      ...own,
      ignoresAvailability,
      ...(ignoresPlacement && { constraints: [], neighbours: [], offManagersIn: undefined }),
    };
    const isAvoided = pin.isOfPredecessor
      ? !load.hasRoomFor(own)
      : !required && failed.some(({ nodeId }) => nodeId === pin.nodeId);
    if (!isAvoided && fits(load, demand)) this.#assign(task, load, own);
    else if (required === undefined) return false;
    else this.#refuse([task], `${required.reason}: ${this.#explain([load], demand)}; or ${required.remedy}`);
    return true;
  }

  /** Tries nodes with conditions or too little memory, and nodes that have rejected a task of the revision, only after all others are full. */
  #placeRevision(tasks: readonly Task[], failed: readonly LazyTask[]): void {
    const demand = this.#demandOf(tasks[0] as Task);
    if (typeof demand === 'string') return this.#refuse(tasks, demand);
    const avoidedNodes = countRejectionsByNode(failed);
    let next = 0;
    for (const attempt of attemptsFor(demand, this.#hasAvoidedNodes, avoidedNodes))
      for (const load of this.#spreader.bestNodes(attempt, countFailuresByNode(failed))) {
        this.#assign(tasks[next++] as Task, load, demand);
        if (next === tasks.length) return;
      }
    this.#refuse(tasks.slice(next), this.#explain(this.#loads.all, demand));
  }

  /** Returns a task's requirements, including affinity and anti-affinity, or the reason why they are invalid. */
  #demandOf(task: Task): Demand | string {
    const demand = this.#demands.of(task);
    if (typeof demand === 'string') return demand;
    this.#noteAntiAffinity(demand);
    const neighbours = neighboursOf(demand, {
      services: this.#facts.services,
      nodesOf: (id) => this.#nodesOf(id),
      antiAffinities: this.#antiAffinities.values(),
    });
    return neighbours === undefined ? demand : { ...demand, neighbours };
  }

  #hasAffinity(task: Task): boolean {
    const demand = this.#demands.of(task);
    return typeof demand === 'object' && demand.relations?.some(({ isApart }) => !isApart) === true;
  }

  #noteAntiAffinity(demand: Demand): void {
    if (hasAntiAffinity(demand))
      this.#antiAffinities.set(revisionKey(demand.serviceId, demand.specVersion), demand);
  }

  #nodesOf(id: ServiceId): Node[] {
    const tasks = [
      ...this.#placed.filter(({ task }) => task.serviceId === id),
      ...placedTasks(this.#facts, id),
    ];
    return tasks.flatMap(({ nodeId }) => this.#loads.get(nodeId)?.node ?? []);
  }

  #explain(loads: readonly NodeLoad[], demand: Demand): string {
    return explain(loads, demand, (port) => servicesOnHostPort(this.#facts, demand, port));
  }

  #refuse(tasks: readonly Task[], reason: string): void {
    for (const task of tasks) this.#waiting.push({ task, reason });
  }

  #assign(task: Task, load: NodeLoad, demand: Demand): void {
    this.#loads.assign(load, demand);
    this.#placed.push({ task, nodeId: load.node.id });
  }
}

/** Where the tasks of a service are when a placement begins. */
interface ServiceNodes {
  /** The node of the newest active task of each slot, if that task is assigned. */
  readonly current: readonly NodeId[];
  /** The nodes of the older active tasks of each slot, if assigned. These tasks are being replaced and stop soon. */
  readonly replaced: readonly NodeId[];
  /** Those of these older tasks whose successor is held until they have stopped. */
  readonly stoppingFirst: readonly LazyTask[];
  /** The tasks that have recently failed or were rejected. */
  readonly failed: readonly LazyTask[];
}

function serviceNodesOf(tasks: readonly LazyTask[], nowMs: number): ServiceNodes {
  const newest = new Map<SlotKey, LazyTask>();
  const older: LazyTask[] = [];
  for (const task of tasks) {
    if (isAskedToStop(task) || isTerminal(task.state)) continue;
    const other = newest.get(slotKeyOf(task));
    const isNewest = other === undefined || compareAge(other.task, task.task) < 0;
    if (isNewest) newest.set(slotKeyOf(task), task);
    if (other !== undefined) older.push(isNewest ? other : task);
  }
  const failed = tasks.filter((task) => failedRecently(task, nowMs));
  const stoppingFirst = older.filter(
    (task) => task.state >= TaskState.Assigned && newest.get(slotKeyOf(task))?.desired === TaskState.Ready,
  );
  return { current: assignedNodes(newest.values()), replaced: assignedNodes(older), stoppingFirst, failed };
}

function assignedNodes(tasks: Iterable<LazyTask>): NodeId[] {
  const nodeIds: NodeId[] = [];
  for (const { state, nodeId } of tasks)
    if (state >= TaskState.Assigned && nodeId !== undefined) nodeIds.push(nodeId);
  return nodeIds;
}
