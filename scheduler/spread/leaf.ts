import type { Candidates } from '../candidates.ts';
import type { Demand } from '../demand.ts';
import { isBelowMaxReplicas, stillFits } from '../filters.ts';
import type { NodeLoad } from '../node-load.ts';
import { NumberHeap } from '../number-heap.ts';
import type { Spread } from './spread.ts';

/** From this many recent failures of a revision on a node, other nodes are preferred. */
const FAILURES_MIN = 5;

/**
 * The nodes of one branch. Those without tasks of the service come first, fewest tasks first. With `binpack`, nodes are filled
 * one after the other instead, beginning with the one that has the most tasks.
 */
export class Leaf implements Spread {
  readonly #candidates: Candidates;
  /** The position of each row among the candidates. */
  readonly #positions: Int32Array;
  #demand: Demand | undefined;
  /** The nodes that are set aside for this service, once there are no others. */
  #avoided: AvoidedNodes | undefined;

  constructor(candidates: Candidates, positions: Int32Array) {
    this.#candidates = candidates;
    this.#positions = positions;
  }

  get isFull(): boolean {
    return !this.#candidates.hasAside;
  }

  begin(demand: Demand): void {
    this.#demand = demand;
    this.#avoided = undefined;
    this.#candidates.restore();
  }

  choose(): NodeLoad | undefined {
    const demand = this.#demand as Demand;
    while (this.#avoided === undefined) {
      const load = this.#candidates.first();
      if (load === undefined) this.#avoided = new AvoidedNodes(this.#candidates.aside(), demand);
      else if (isPreferred(load, demand)) return load;
      else this.#candidates.setFirstAside();
    }
    return this.#avoided.first();
  }

  assigned(): void {
    this.#avoided?.firstChanged();
  }

  reopen(row: number): void {
    this.#candidates.reopen(this.#positions[row] as number);
  }
}

/** Nodes with tasks of the service or many failures: fewest failures first, then as in `Leaf`. */
class AvoidedNodes {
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
    // With `binpack`, a node stays the first until it is full.
    if (this.#demand.binpack) return;
    this.#heap.raiseTop(rankOf(this.#loads[this.#heap.top as number] as NodeLoad, this.#demand));
  }
}

function isPreferred(load: NodeLoad, demand: Demand): boolean {
  const hasRoom = demand.binpack ? isBelowMaxReplicas(load, demand) : load.serviceTasks === 0;
  return hasRoom && failurePenalty(load, demand) === 0;
}

/** Failures, tasks of the service and tasks in one number, which a double holds exactly. */
function rankOf(load: NodeLoad, demand: Demand): number {
  const penalty = Math.min(failurePenalty(load, demand), 2 ** 13 - 1);
  if (demand.binpack) return penalty * COUNT_MAX - atMost(load.tasks);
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
