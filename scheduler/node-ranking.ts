import type { Demand } from './demand.ts';
import { FAILURES_MIN, type Failures } from './failures.ts';
import { fits, isAvoided } from './filters.ts';
import { Heap } from './heap.ts';
import type { NodeLoad } from './node-load.ts';

interface Candidate {
  readonly load: NodeLoad;
  /** Decides between equally good nodes. */
  readonly position: number;
  /** The node's task count when it was last sorted. Other services may have added tasks since. */
  tasks: number;
  /** Recent failures of the revision on the node; 0 if there are fewer than FAILURES_MIN. */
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

  /** Repeatedly yields the best node that fits. The caller must add a task to each node before it takes the next one. */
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

  /** Yields the nodes with no task or failure of the service, and moves the other nodes that may fit to `#setAside`. */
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
      // Drop the node for good: free resources only shrink during a placement, so later services will not fit either.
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
