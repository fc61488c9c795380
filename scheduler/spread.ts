import { Candidates, type NodeColumns } from './candidates.ts';
import { labelOf } from './comparisons.ts';
import type { Demand } from './demand.ts';
import { fits, stillFits } from './filters.ts';
import type { NodeLoad } from './node-load.ts';
import { NumberHeap } from './number-heap.ts';

/** From this many recent failures of a revision on a node, other nodes are preferred. */
const FAILURES_MIN = 5;

/**
 * Chooses nodes for tasks with the same demand, so that the service is spread evenly: first over the values of each
 * placement preference, then over nodes. Services with equal requirements use the same object one after the other.
 */
export interface Spread {
  /** Starts with another service or revision. `used` returns the node of each task of the service. */
  begin(demand: Demand, used: () => readonly NodeLoad[]): void;
  /** The best node with enough free resources; undefined if there is none. */
  choose(): NodeLoad | undefined;
  /** Must be called after the task was added to the load of the chosen node. */
  assigned(): void;
}

/**
 * Builds a tree with one level for each placement preference, such as `node.labels.zone`. Preferences that name no label are
 * ignored.
 */
export function spreadOver(
  nodes: NodeColumns,
  rows: Int32Array,
  demand: Demand,
  levels = demand.preferences,
): Spread {
  const [label, ...deeper] = levels;
  const loadOf = (row: number): NodeLoad => nodes.loads[row] as NodeLoad;
  if (label === undefined)
    return demand.binpack ? new Pack([...rows].map(loadOf)) : new Leaf(new Candidates(nodes, rows, demand));
  const byValue = Map.groupBy(rows, (row) => labelOf(loadOf(row).node, label));
  if (byValue.has(undefined)) return spreadOver(nodes, rows, demand, deeper);
  const branches = [...(byValue as Map<string, number[]>)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([value, inBranch]) => ({
      value,
      spread: spreadOver(nodes, new Int32Array(inBranch), demand, deeper),
      tasks: 0,
    }));
  return new Fork(label, branches);
}

interface Branch {
  readonly value: string;
  readonly spread: Spread;
  /** Tasks of the service on all nodes of the branch, also on full ones. */
  tasks: number;
}

/** One level of the tree: chooses the branch with the fewest tasks of the service. */
class Fork implements Spread {
  readonly #label: string;
  readonly #branches: readonly Branch[];
  #open: readonly Branch[] = [];
  #chosen: Branch | undefined;

  constructor(label: string, branches: readonly Branch[]) {
    this.#label = label;
    this.#branches = branches;
  }

  begin(demand: Demand, used: () => readonly NodeLoad[]): void {
    const byValue = Map.groupBy(used(), ({ node }) => labelOf(node, this.#label));
    for (const branch of this.#branches) {
      const inBranch = byValue.get(branch.value) ?? [];
      branch.tasks = inBranch.length;
      branch.spread.begin(demand, () => inBranch);
    }
    this.#open = this.#branches;
  }

  choose(): NodeLoad | undefined {
    while (this.#open.length > 0) {
      const emptiest = this.#open.reduce((best, next) => (next.tasks < best.tasks ? next : best));
      const load = emptiest.spread.choose();
      this.#chosen = emptiest;
      if (load !== undefined) return load;
      this.#open = this.#open.filter((open) => open !== emptiest);
    }
    return undefined;
  }

  assigned(): void {
    if (this.#chosen === undefined) return;
    this.#chosen.tasks++;
    this.#chosen.spread.assigned();
  }
}

/** The nodes of one branch, filled one after the other, beginning with the one that has the most tasks. */
class Pack implements Spread {
  readonly #loads: readonly NodeLoad[];
  #demand: Demand | undefined;
  #inOrder: readonly NodeLoad[] = [];
  #at = 0;

  constructor(loads: readonly NodeLoad[]) {
    this.#loads = loads;
  }

  begin(demand: Demand): void {
    this.#demand = demand;
    this.#at = 0;
    this.#inOrder = this.#loads
      .filter((load) => fits(load, demand))
      .sort((a, b) => failurePenalty(a, demand) - failurePenalty(b, demand) || b.tasks - a.tasks);
  }

  choose(): NodeLoad | undefined {
    const demand = this.#demand as Demand;
    for (let load = this.#inOrder[this.#at]; load !== undefined; load = this.#inOrder[++this.#at])
      if (stillFits(load, demand)) return load;
    return undefined;
  }

  assigned(): void {}
}

/** The nodes of one branch. Those without tasks of the service come first, fewest tasks first. */
class Leaf implements Spread {
  readonly #candidates: Candidates;
  #demand: Demand | undefined;
  /** The nodes with tasks or many failures of the service, once there are no others. */
  #used: UsedNodes | undefined;

  constructor(candidates: Candidates) {
    this.#candidates = candidates;
  }

  begin(demand: Demand): void {
    this.#demand = demand;
    this.#used = undefined;
    this.#candidates.restore();
  }

  choose(): NodeLoad | undefined {
    const demand = this.#demand as Demand;
    while (this.#used === undefined) {
      const load = this.#candidates.first();
      if (load === undefined) this.#used = new UsedNodes(this.#candidates.aside(), demand);
      else if (isUnused(load, demand)) return load;
      else this.#candidates.setFirstAside();
    }
    return this.#used.first();
  }

  assigned(): void {
    this.#used?.firstChanged();
  }
}

/** Nodes with tasks of the service or many failures: fewest failures first, then fewest tasks of the service. */
class UsedNodes {
  readonly #demand: Demand;
  readonly #loads: readonly NodeLoad[];
  readonly #heap: NumberHeap;

  constructor(loads: readonly NodeLoad[], demand: Demand) {
    this.#loads = loads;
    this.#demand = demand;
    this.#heap = new NumberHeap(loads.map((load) => rankOf(load, demand)));
  }

  first(): NodeLoad | undefined {
    for (let top = this.#heap.top; top !== undefined; top = this.#heap.top) {
      const load = this.#loads[top] as NodeLoad;
      if (stillFits(load, this.#demand)) return load;
      this.#heap.pop();
    }
    return undefined;
  }

  firstChanged(): void {
    this.#heap.raiseTop(rankOf(this.#loads[this.#heap.top as number] as NodeLoad, this.#demand));
  }
}

function isUnused(load: NodeLoad, demand: Demand): boolean {
  return load.serviceTasks === 0 && failurePenalty(load, demand) === 0;
}

/** Failures, tasks of the service and tasks in one number, which a double holds exactly. */
function rankOf(load: NodeLoad, demand: Demand): number {
  const penalty = Math.min(failurePenalty(load, demand), 2 ** 13 - 1);
  return (penalty * COUNT_MAX + atMost(load.serviceTasks)) * COUNT_MAX + atMost(load.tasks);
}

const COUNT_MAX = 2 ** 20;

function atMost(count: number): number {
  return Math.min(count, COUNT_MAX - 1);
}

function failurePenalty(load: NodeLoad, demand: Demand): number {
  const failures = load.failuresOf(demand);
  return failures < FAILURES_MIN ? 0 : failures;
}
