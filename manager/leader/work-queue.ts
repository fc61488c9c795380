import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import type { PartialScope, Scope } from '../orchestrator/controller.ts';
import type { StoreView } from '../store/view.ts';
import { workOf } from './work.ts';

export interface WorkQueueOpts {
  /** Tasks that one pass reads (see `workOf`): some milliseconds of work. A service with more gets a pass of its own. */
  readonly tasksMax: number;
  /** Nodes in the scope of one pass. */
  readonly nodesMax: number;
}

/** While the queue never runs empty, every 32nd pass also does the work that waits for the last part. */
const PARTS_MAX = 32;
const WAITING = [TaskState.New, TaskState.Pending];

/** Services and nodes that wait for a pass, first in, first out. Divides them into scopes of limited size. */
export class WorkQueue {
  readonly #opts: WorkQueueOpts;
  readonly #services = new Set<ServiceId>();
  readonly #nodes = new Set<NodeId>();
  /** The whole cluster is queued, and has not been divided yet. */
  #isAllQueued = false;
  /** Consecutive parts that left more work in the queue. */
  #partsInRow = 0;
  /** The version of the store at which the services with waiting tasks were last queued. */
  #waitingVersion = 0;

  constructor(opts: WorkQueueOpts) {
    this.#opts = opts;
  }

  get isEmpty(): boolean {
    return !this.#isAllQueued && this.#services.size === 0 && this.#nodes.size === 0;
  }

  add(scope: Scope): void {
    if (scope === 'all') {
      this.#isAllQueued = true;
      return;
    }
    for (const id of scope.services) this.#services.add(id);
    for (const id of scope.nodes) this.#nodes.add(id);
  }

  /**
   * Takes the scope of the next pass. If the whole cluster is queued and too large for one pass, calls `onDivide` and
   * returns the first of several parts.
   */
  next(view: StoreView, onDivide: () => void): Scope {
    if (this.#isAllQueued && this.#fitsOnePass(view)) {
      this.#isAllQueued = false;
      this.#services.clear();
      this.#nodes.clear();
      return 'all';
    }
    if (this.#isAllQueued) {
      onDivide();
      this.#divide(view);
    }
    return this.#takePart(view);
  }

  /**
   * Returns whether the pass just taken also serves the waiting tasks of services outside its scope, as the last of several
   * parts does. If they are too many for one pass, queues their services instead, once for each version of the store.
   */
  takeWaiting({ tasks, version }: StoreView): boolean {
    this.#partsInRow = this.isEmpty ? 0 : this.#partsInRow + 1;
    if (this.#partsInRow % PARTS_MAX > 0) return false;
    const counts = tasks.countByState();
    const waiting = WAITING.reduce<number>((sum, state) => sum + (counts.get(state) ?? 0), 0);
    if (waiting <= this.#opts.tasksMax) return true;
    if (version > this.#waitingVersion)
      for (const state of WAITING) for (const id of tasks.unsettledServices(state)) this.#services.add(id);
    this.#waitingVersion = version;
    return false;
  }

  #fitsOnePass({ tasks, nodes, services }: StoreView): boolean {
    const { tasksMax, nodesMax } = this.#opts;
    return tasks.size <= tasksMax && services.size <= tasksMax && nodes.size <= nodesMax;
  }

  #divide(view: StoreView): void {
    this.#isAllQueued = false;
    for (const { id } of view.services.all()) this.#services.add(id);
    for (const { id } of view.nodes.all()) this.#nodes.add(id);
    // Removed services and nodes can still have tasks, which the controllers must clean up.
    for (const { serviceId } of view.tasks.revisions()) this.#services.add(serviceId);
    for (const id of view.tasks.nodeIds()) this.#nodes.add(id);
  }

  #takePart(view: StoreView): PartialScope {
    const services = new Set<ServiceId>();
    let work = 0;
    for (const id of this.#services) {
      // A service without tasks takes time too.
      work += 1 + workOf(view, id);
      if (services.size > 0 && work > this.#opts.tasksMax) break;
      services.add(id);
      this.#services.delete(id);
    }
    return { services, nodes: takeFirst(this.#nodes, this.#opts.nodesMax) };
  }
}

function takeFirst<T>(set: Set<T>, max: number): Set<T> {
  const taken = new Set<T>();
  for (const item of set) {
    if (taken.size >= max) break;
    taken.add(item);
    set.delete(item);
  }
  return taken;
}
