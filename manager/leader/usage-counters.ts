import { assert } from '#proto/base/assert.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { type CountedTask, type FindRevision, NodeCounters } from '#scheduler/node-counters.ts';
import { AddressCounters } from '../allocator/address-counters.ts';
import type { Usage } from '../orchestrator/controller.ts';
import { type EventBatch, type StoreView, wholeOf } from '../store/view.ts';

/** Tasks counted before the event loop runs again: some milliseconds of work. */
const TASKS_PER_SLICE = 500;

/**
 * Counts the node resources and network addresses that tasks use, as of the last applied entry. Counts each stored task
 * once, then follows the events of the store, because decoding 100,000 tasks for every pass would take 200 ms.
 */
export class UsageCounters implements Usage {
  readonly nodes: NodeCounters;
  readonly addresses = new AddressCounters();
  /** Returns the measured CPU usage of a node's tasks. */
  readonly measuredCpus: ((id: NodeId) => number | undefined) | undefined;
  #version = 0;
  /** The initial count has reached this task id. Events of tasks with greater ids are ignored: the count will read them. */
  #countedTo: TaskId | undefined;
  #isComplete = false;

  constructor(findRevision: FindRevision, measuredCpus?: UsageCounters['measuredCpus']) {
    this.nodes = new NodeCounters(findRevision);
    this.measuredCpus = measuredCpus;
  }

  /** The version of the store that the counters describe. */
  get version(): number {
    return this.#version;
  }

  /** Whether every stored task is counted. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Updates the counters with the events of one log entry. */
  record({ version, events }: EventBatch): void {
    this.#version = version;
    for (const event of events)
      if (event.table === 'task' && this.#isCounted(event.id)) this.#update(event.previous, event.row);
  }

  /** Counts the next stored tasks, at most `max`. Returns false when all are counted. */
  countSome(view: StoreView, max = TASKS_PER_SLICE): boolean {
    assert(
      this.#countedTo === undefined || this.#version === view.version,
      'every entry since the first count was recorded',
    );
    const tasks = view.tasks.pageAfter(this.#countedTo, max);
    for (const task of tasks) this.#update(undefined, task);
    this.#countedTo = tasks.at(-1)?.id ?? this.#countedTo;
    this.#version = view.version;
    this.#isComplete = tasks.length === 0;
    return !this.#isComplete;
  }

  #isCounted(id: string): boolean {
    return this.#isComplete || (this.#countedTo !== undefined && id <= this.#countedTo);
  }

  #update(before: Task | undefined, after: Task | undefined): void {
    this.nodes.update(before && countedTask(before), after && countedTask(after));
    this.addresses.update(before, after);
  }
}

/** Counts the resource usage of all tasks in a view. A million tasks take seconds, so it yields every few milliseconds. */
export async function countedUsage(scoped: StoreView): Promise<UsageCounters> {
  const view = wholeOf(scoped);
  const usage = new UsageCounters((id, version) => view.revision(id, version));
  while (usage.countSome(view)) await yieldToEventLoop();
  return usage;
}

function countedTask({ serviceId, specVersion, nodeId, status, desired }: Task): CountedTask {
  return { serviceId, specVersion, nodeId, state: status.state, desired };
}
