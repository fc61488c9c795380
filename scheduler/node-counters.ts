import { revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Revision } from '#proto/types/objects.ts';
import { type DesiredState, isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { type Demand, demandOf, hasAntiAffinity, MEMORY_BYTES } from './demand.ts';

/** The fields of a task that determine its use of node resources. */
export interface CountedTask {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly nodeId?: NodeId | undefined;
  readonly state: TaskState;
  readonly desired: DesiredState;
}

/** Resources that the tasks of one node use. */
export interface NodeUsage {
  /** Tasks that must run: neither ended nor asked to stop. */
  readonly tasks: number;
  /** Reserved resources, by the names of `Amounts`. */
  readonly reserved: ReadonlyMap<string, number>;
  /** For each service, the number of tasks that reserve no memory. Those that are asked to stop still use it. */
  readonly unreserved: ReadonlyMap<string, number>;
  /** For each host port, such as `tcp/80`, the number of tasks that publish it. */
  readonly hostPorts: ReadonlyMap<string, number>;
}

export type FindRevision = (serviceId: ServiceId, specVersion: number) => Revision | undefined;

interface MutableUsage {
  tasks: number;
  readonly reserved: Map<string, number>;
  readonly unreserved: Map<string, number>;
  readonly hostPorts: Map<string, number>;
}

/** A revision's demand, cached while its tasks are counted, because the store may delete the revision before the tasks. */
interface CountedRevision {
  readonly demand: Demand | undefined;
  tasks: number;
}

/**
 * Counts the resources that tasks use on each node. The caller reports each change of a task, because reading all tasks for
 * every plan would take too long. A task uses its node from its assignment until it ends.
 */
export class NodeCounters {
  readonly #findRevision: FindRevision;
  readonly #nodes = new Map<NodeId, MutableUsage>();
  readonly #revisions = new Map<string, CountedRevision>();
  /** By revision. Usually empty. */
  readonly #antiAffinities = new Map<string, Demand>();

  constructor(findRevision: FindRevision) {
    this.#findRevision = findRevision;
  }

  /** Undefined for a node without tasks. */
  of(id: NodeId): NodeUsage | undefined {
    return this.#nodes.get(id);
  }

  /** The demands of assigned tasks that must run apart from other services. */
  get antiAffinities(): Iterable<Demand> {
    return this.#antiAffinities.values();
  }

  /** Updates the counters for one task. `before` is undefined for a new task, `after` for a removed one. */
  update(before: CountedTask | undefined, after: CountedTask | undefined): void {
    const [kindBefore, kindAfter] = [before && kindOf(before), after && kindOf(after)];
    if (kindBefore === kindAfter && before?.nodeId === after?.nodeId) return;
    if (before !== undefined && kindBefore !== undefined) this.#add(before, kindBefore, -1);
    if (after !== undefined && kindAfter !== undefined) this.#add(after, kindAfter, 1);
  }

  #add(task: CountedTask, kind: Kind, by: 1 | -1): void {
    const id = task.nodeId as NodeId;
    const usage = this.#nodes.get(id) ?? {
      tasks: 0,
      reserved: new Map(),
      unreserved: new Map(),
      hostPorts: new Map(),
    };
    this.#nodes.set(id, usage);
    if (kind === 'active') usage.tasks += by;
    const demand = this.#demandOf(task, by);
    for (const [name, amount] of demand?.amounts ?? []) addTo(usage.reserved, name, by * amount);
    if (!demand?.amounts.has(MEMORY_BYTES)) addTo(usage.unreserved, task.serviceId, by);
    for (const port of demand?.hostPorts ?? []) addTo(usage.hostPorts, port, by);
    // Delete the entry only at exactly zero: a count can be negative until a later update balances it.
    const entries = usage.reserved.size + usage.unreserved.size + usage.hostPorts.size;
    if (usage.tasks === 0 && entries === 0) this.#nodes.delete(id);
  }

  #demandOf({ serviceId, specVersion }: CountedTask, by: 1 | -1): Demand | undefined {
    const key = revisionKey(serviceId, specVersion);
    const counted = this.#revisions.get(key) ?? {
      demand: this.#readDemand(serviceId, specVersion),
      tasks: 0,
    };
    counted.tasks += by;
    if (counted.tasks === 0) {
      this.#revisions.delete(key);
      this.#antiAffinities.delete(key);
    } else {
      this.#revisions.set(key, counted);
      if (counted.demand !== undefined && hasAntiAffinity(counted.demand))
        this.#antiAffinities.set(key, counted.demand);
    }
    return counted.demand;
  }

  #readDemand(serviceId: ServiceId, specVersion: number): Demand | undefined {
    const revision = this.#findRevision(serviceId, specVersion);
    try {
      return revision && demandOf(revision);
    } catch {
      // Invalid constraints: such tasks never get a node, and `place` reports the reason.
      return undefined;
    }
  }
}

type Kind = 'active' | 'leaving';

/** Undefined for a task that holds no node resources: it is not assigned yet, or has ended. */
function kindOf(task: CountedTask): Kind | undefined {
  const { nodeId, state } = task;
  if (nodeId === undefined || state < TaskState.Assigned || isTerminal(state)) return undefined;
  return isAskedToStop(task) ? 'leaving' : 'active';
}

function addTo(counts: Map<string, number>, name: string, amount: number): void {
  const sum = (counts.get(name) ?? 0) + amount;
  if (sum === 0) counts.delete(name);
  else counts.set(name, sum);
}
