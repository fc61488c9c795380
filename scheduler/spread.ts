import { isNodeLabel, labelOf } from './comparisons.ts';
import type { Demand } from './demand.ts';
import type { Failures } from './failures.ts';
import { Heap } from './heap.ts';
import type { NodeLoad } from './node-load.ts';
import type { NodeLoads } from './node-loads.ts';
import { NodeRanking } from './node-ranking.ts';

/** Maximum number of node trees that one placement caches. Each takes about 60 bytes per node. */
const TREES_MAX = 100;

/** Nodes grouped by the placement preferences: one level for each label, and the ranked nodes as leaves. */
type NodeTree = NodeRanking | { readonly label: string; readonly branches: ReadonlyMap<string, NodeTree> };

/** Chooses nodes so that a service is spread evenly: first over the values of each placement preference, then over nodes. */
export class Spreader {
  readonly #loads: NodeLoads;
  /** By `requirementsKey`. */
  readonly #trees = new Map<string, NodeTree>();

  constructor(loads: NodeLoads) {
    this.#loads = loads;
  }

  /** Repeatedly yields the best node that fits. The caller must add a task to each node before it takes the next one. */
  bestNodes(demand: Demand, failures: Failures | undefined): Iterable<NodeLoad> {
    return bestNodesIn(this.#treeFor(demand), this.#loads.withServiceTasks, demand, failures);
  }

  #treeFor(demand: Demand): NodeTree {
    // Neighbours and avoided nodes apply to one service only, so such a tree is not cached.
    if (demand.neighbours !== undefined || demand.avoidedNodes !== undefined) return this.#build(demand);
    const key = requirementsKey(demand);
    const tree = this.#trees.get(key) ?? this.#build(demand);
    if (this.#trees.size >= TREES_MAX) this.#trees.clear();
    this.#trees.set(key, tree);
    return tree;
  }

  /** Preferences that name no label are ignored. */
  #build({ idleFirst, preferences }: Demand): NodeTree {
    const loads = idleFirst ? this.#loads.byMeasuredLoad() : this.#loads.all;
    return treeOf(loads, preferences.filter(isNodeLabel));
  }
}

/** Returns a cache key that is the same for services that fit the same nodes. */
function requirementsKey({ serviceId, specVersion, maxReplicas, amounts, ...others }: Demand): string {
  return JSON.stringify([...amounts, others]);
}

function treeOf(loads: readonly NodeLoad[], [label, ...deeper]: readonly string[]): NodeTree {
  if (label === undefined) return new NodeRanking(loads);
  const groups = [...groupByLabel(loads, label)].sort(([a], [b]) => (a < b ? -1 : 1));
  return { label, branches: new Map(groups.map(([value, group]) => [value, treeOf(group, deeper)])) };
}

/** `used` are the nodes of the tree that have tasks of the service. They count for their branch even if they are full. */
function* bestNodesIn(
  tree: NodeTree,
  used: readonly NodeLoad[],
  demand: Demand,
  failures: Failures | undefined,
): Generator<NodeLoad, undefined> {
  if (tree instanceof NodeRanking) return yield* tree.bestNodes(demand, failures);
  const usedByValue = groupByLabel(used, tree.label);
  const branches = [...tree.branches].map(([value, branch], position) => {
    const usedHere = usedByValue.get(value) ?? [];
    const tasks = usedHere.reduce((sum, load) => sum + load.serviceTasks, 0);
    return { position, tasks, nodes: bestNodesIn(branch, usedHere, demand, failures) };
  });
  const heap = new Heap(branches, (a, b) => a.tasks - b.tasks || a.position - b.position);
  for (let best = heap.top; best !== undefined; best = heap.top) {
    const load = best.nodes.next().value;
    if (load === undefined) heap.pop();
    else {
      yield load;
      best.tasks++;
      heap.reorderTop();
    }
  }
}

function groupByLabel(loads: readonly NodeLoad[], label: string): Map<string, NodeLoad[]> {
  return Map.groupBy(loads, ({ node }) => labelOf(node, label) ?? '');
}
