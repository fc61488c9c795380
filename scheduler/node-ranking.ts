import type { NodeId } from '#proto/types/ids.ts';
import type { Demand } from './demand.ts';
import { fits, isAvoided } from './filters.ts';
import { Heap } from './heap.ts';
import type { NodeLoad } from './node-load.ts';

/** From this many recent failures of a revision on a node, other nodes are preferred. */
const FAILURES_MIN = 5;

/** For each node, the number of recently failed tasks of the revision that is being placed. */
export type Failures = ReadonlyMap<NodeId, number>;

interface Candidate {
  readonly load: NodeLoad;
  /** Decides between equally good nodes. */
  readonly position: number;
  /** The node's tasks when it was last sorted. Since then, other services may have added some. */
  tasks: number;
  /** 0 for fewer than FAILURES_MIN. */
  failures: number;
}

/**
 * Ranks nodes for the tasks of a service: fewest failures, then fewest tasks of the service, then fewest tasks. With
 * `binpack`: fewest failures, then most tasks.
 *
 * Services with equal requirements can use one ranking in turn, so that each costs time only for the nodes that it gets.
 */
export class NodeRanking {
  /** Sorted by tasks alone, which is the same order for every service. */
  readonly #byTasks: Heap<Candidate>;
  /** Taken out of `#byTasks` because they have tasks or failures of the current service. */
  readonly #setAside: Candidate[] = [];

  constructor(loads: readonly NodeLoad[]) {
    const candidates = loads.map((load, position) => ({ load, position, tasks: load.tasks, failures: 0 }));
    this.#byTasks = new Heap(candidates, (a, b) => a.tasks - b.tasks || a.position - b.position);
  }

  /** Yields the best node that fits, again and again. The caller adds a task to each node before it takes the next one. */
  *bestNodes(demand: Demand, failures: Failures | undefined): Generator<NodeLoad, undefined> {
    for (const candidate of this.#setAside.splice(0)) this.#byTasks.push(candidate);
    yield* this.#unusedNodes(demand, failures);
    const heap = new Heap(this.#setAside, demand.binpack ? comparePacked : compareSpread);
    for (let best = heap.top; best !== undefined; best = heap.top) {
      if (canTake(best.load, demand)) {
        yield best.load;
        heap.reorderTop();
      } else heap.pop();
    }
  }

  /** Yields the nodes without tasks and failures of the service, and sets all nodes aside that may still fit. */
  *#unusedNodes(demand: Demand, failures: Failures | undefined): Generator<NodeLoad> {
    const heap = this.#byTasks;
    for (let best = heap.top; best !== undefined; best = heap.top) {
      const { load } = best;
      const failed = failures?.get(load.node.id) ?? 0;
      best.failures = failed < FAILURES_MIN ? 0 : failed;
      if (best.tasks !== load.tasks) {
        best.tasks = load.tasks;
        heap.reorderTop();
      } else if (demand.binpack || load.serviceTasks > 0 || best.failures > 0) {
        this.#setAside.push(best);
        heap.pop();
      } else if (canTake(load, demand)) yield load;
      // A placement only uses resources up, so the node will not fit a later service either.
      else heap.pop();
    }
  }
}

function canTake(load: NodeLoad, demand: Demand): boolean {
  return !isAvoided(load, demand) && fits(load, demand);
}

function compareSpread(a: Candidate, b: Candidate): number {
  return (
    a.failures - b.failures ||
    a.load.serviceTasks - b.load.serviceTasks ||
    a.load.tasks - b.load.tasks ||
    a.position - b.position
  );
}

function comparePacked(a: Candidate, b: Candidate): number {
  return a.failures - b.failures || b.load.tasks - a.load.tasks || a.position - b.position;
}
