import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Demand } from './demand.ts';
import type { MemoryEstimates } from './memory.ts';
import type { NodeUsage } from './node-counters.ts';
import { NodeLoad } from './node-load.ts';

/** The resource usage of tasks on each node, as of this `version` of the store. */
export interface CountedNodes {
  readonly version: number;
  readonly nodes: {
    of(id: NodeId): NodeUsage | undefined;
    /** The demands of assigned tasks that must run apart from other services. */
    readonly antiAffinities: Iterable<Demand>;
  };
  /** Returns the measured CPU usage of a node's tasks, in units of 1e-9 CPUs; undefined if it is not measured. */
  readonly measuredCpus?: ((id: NodeId) => number | undefined) | undefined;
}

/** The loads of all nodes during one placement, which places one service after the other. Never changes `usage`. */
export class NodeLoads {
  readonly usage: CountedNodes;
  /** In the order of the given nodes, which breaks ties in the ranking. */
  readonly all: readonly NodeLoad[];
  readonly #byId = new Map<NodeId | undefined, NodeLoad>();
  #withServiceTasks: NodeLoad[] = [];

  constructor(nodes: Iterable<Node>, usage: CountedNodes, estimates?: MemoryEstimates) {
    this.usage = usage;
    for (const node of nodes) this.#byId.set(node.id, new NodeLoad(node, usage.nodes.of(node.id), estimates));
    this.all = [...this.#byId.values()];
  }

  get(id: NodeId | undefined): NodeLoad | undefined {
    return this.#byId.get(id);
  }

  /** The nodes that have tasks of the service that is being placed. */
  get withServiceTasks(): readonly NodeLoad[] {
    return this.#withServiceTasks;
  }

  /** Sets `serviceTasks` of all nodes for the next service. `nodeIds` has the node of each of its tasks. */
  beginService(nodeIds: Iterable<NodeId | undefined>): void {
    for (const load of this.#withServiceTasks) load.serviceTasks = 0;
    this.#withServiceTasks = [];
    for (const id of nodeIds) this.#countServiceTask(this.get(id));
  }

  /** Adds a task of the service that is being placed to a node. */
  assign(load: NodeLoad, demand: Demand): void {
    load.reserve(demand);
    load.tasks++;
    this.#countServiceTask(load);
  }

  /** Returns the nodes sorted by the measured use of their processors, lowest first. */
  byMeasuredLoad(): NodeLoad[] {
    const shareOf = ({ id, description }: Node): number =>
      (this.usage.measuredCpus?.(id) ?? 0) / (description?.resources.nanoCpus || 1);
    const shares = this.all.map((load) => ({ load, share: shareOf(load.node) }));
    return shares.sort((a, b) => a.share - b.share).map(({ load }) => load);
  }

  #countServiceTask(load: NodeLoad | undefined): void {
    if (load !== undefined && load.serviceTasks++ === 0) this.#withServiceTasks.push(load);
  }
}
