import type { Node } from '#proto/types/objects.ts';
import { type Amounts, amountsOf, type Demand, MEMORY_BYTES } from './demand.ts';
import { type MemoryEstimates, unreservedBytesOf } from './memory.ts';
import type { NodeUsage } from './node-counters.ts';

/** The smallest memory limit that the Engine accepts, which is also about what a container with its supervisor takes. */
const MEMORY_PER_TASK_MIN = 4 * 1024 * 1024;
/** A node may have at least this many tasks, however little memory it reports. */
const TASKS_MIN = 100;

/** The load of one node during a placement. Each placed task is added to it. */
export class NodeLoad {
  readonly node: Node;
  /** Number of active tasks. For a service with pending tasks, only the newest active task of each slot counts. */
  tasks: number;
  /** Active tasks of the service that is being placed, one per slot. Set by `NodeLoads`. */
  serviceTasks = 0;
  readonly #usage: NodeUsage | undefined;
  /** Computed at the first use: a placement of a few tasks tests only a few nodes. */
  #remaining: Map<string, number> | undefined;
  #addedPorts: readonly string[] = [];
  readonly #estimates: MemoryEstimates | undefined;
  /** The estimates of the counted tasks and of the node itself. Computed at the first use. */
  #unreservedBytes: number | undefined;
  #addedBytes = 0;

  constructor(node: Node, usage: NodeUsage | undefined, estimates?: MemoryEstimates) {
    this.#estimates = estimates;
    this.node = node;
    this.tasks = usage?.tasks ?? 0;
    this.#usage = usage;
  }

  /** Upper limit of tasks, from the memory of the node. */
  get tasksMax(): number {
    const memoryBytes = this.node.description?.resources.memoryBytes || Number.POSITIVE_INFINITY;
    return Math.max(TASKS_MIN, Math.floor(memoryBytes / MEMORY_PER_TASK_MIN));
  }

  /** Returns the free amount of a resource, by the names of `Amounts`; negative if tasks reserve more than the node has. */
  freeOf(name: string): number {
    return (this.#remainingAmounts().get(name) ?? 0) - (this.#usage?.reserved.get(name) ?? 0);
  }

  /** The memory that is expected to stay free; negative if the node is overfull, and Infinity if its size is unknown. */
  get roomBytes(): number {
    if (!this.node.description?.resources.memoryBytes) return Number.POSITIVE_INFINITY;
    this.#unreservedBytes ??= unreservedBytesOf(this.node, this.#usage, this.#estimates);
    return this.freeOf(MEMORY_BYTES) - this.#unreservedBytes - this.#addedBytes;
  }

  hasRoomFor({ wantedRoomBytes }: Demand): boolean {
    return wantedRoomBytes === undefined || this.roomBytes >= wantedRoomBytes;
  }

  /** Gives back the estimate of a task that stops before its successor starts. */
  release({ estimateBytes = 0 }: Demand): void {
    this.#addedBytes -= estimateBytes;
  }

  hasFree(amounts: Amounts): boolean {
    for (const [name, amount] of amounts) if (this.freeOf(name) < amount) return false;
    return true;
  }

  hasPortsFree(ports: readonly string[]): boolean {
    return ports.every((port) => !this.#usage?.hostPorts.has(port) && !this.#addedPorts.includes(port));
  }

  /** Reserves the resources and host ports of one task, and counts its estimate. */
  reserve({ amounts, hostPorts, estimateBytes = 0 }: Demand): void {
    this.#addedBytes += estimateBytes;
    for (const [name, amount] of amounts)
      this.#remainingAmounts().set(name, (this.#remainingAmounts().get(name) ?? 0) - amount);
    if (hostPorts.length > 0) this.#addedPorts = [...this.#addedPorts, ...hostPorts];
  }

  /** Returns the node's total resources minus the reservations made during this placement. */
  #remainingAmounts(): Map<string, number> {
    this.#remaining ??= amountsOf(this.node.description?.resources);
    return this.#remaining;
  }
}
