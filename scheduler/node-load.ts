import { revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { type Amounts, amountsOf, type Demand } from './demand.ts';
import { LoadTable } from './load-table.ts';
import type { NodeUsage } from './node-counters.ts';

const UNUSED: NodeUsage = { tasks: 0, reserved: new Map(), hostPorts: new Map() };

/** The smallest memory limit that the Engine accepts, which is also about what a container with its supervisor takes. */
const MEMORY_PER_TASK_MIN = 4 * 1024 * 1024;
/** A node may have at least this many tasks, however little memory it reports. */
const TASKS_MIN = 100;

/** The load of one node while tasks are being placed. Each placed task is added to it. */
export class NodeLoad {
  #node: Node;
  #tasksMax = 0;
  readonly #table: LoadTable;
  readonly row: number;
  /** A copy, so that a placement need not read the node. */
  readonly id: NodeId;
  /** Undefined without any, as on most nodes. */
  #hostPorts: Set<string> | undefined;
  /** The placement to which `#failures` belong. */
  #pass = 0;
  /** Undefined before the first one: most nodes have none. */
  #failures: Map<string, number> | undefined;
  /** The number of the service whose tasks are counted in `#tasksOfService`: services are placed one after the other. */
  #service = 0;
  #tasksOfService = 0;

  /** `table` has room for one more row. */
  constructor(node: Node, usage?: NodeUsage, table = new LoadTable(1)) {
    this.#node = node;
    this.id = node.id;
    this.#table = table;
    this.row = table.addRow();
    this.set(node, usage);
  }

  get node(): Node {
    return this.#node;
  }

  /** Upper limit of tasks, from the memory of the node. */
  get tasksMax(): number {
    return this.#tasksMax;
  }

  /** Replaces the load by what the tasks of the node use. */
  set(node: Node, usage: NodeUsage = UNUSED): void {
    this.#node = node;
    const { resources } = node.description ?? {};
    this.#tasksMax = resources?.memoryBytes
      ? Math.max(TASKS_MIN, Math.floor(resources.memoryBytes / MEMORY_PER_TASK_MIN))
      : Number.POSITIVE_INFINITY;
    this.#table.setTasks(this.row, usage.tasks);
    this.#table.setFree(this.row, amountsOf(resources), usage.reserved);
    this.#hostPorts = usage.hostPorts.size === 0 ? undefined : new Set(usage.hostPorts.keys());
  }

  /** The load must be set again before the next placement: its tasks have changed, or some were added here. */
  outdate(): void {
    this.#table.outdate(this.row);
  }

  /** Active tasks. For the service being placed, only the newest active task of each slot counts. */
  get tasks(): number {
    return this.#table.tasks[this.row] as number;
  }

  /** Active tasks of the service that is being placed, one per slot. */
  get serviceTasks(): number {
    return this.#counted + (this.#table.earlier?.slotsOn(this.id) ?? 0);
  }

  get #counted(): number {
    return this.#service === this.#table.service ? this.#tasksOfService : 0;
  }

  /** Recent failures of the demand's revision on this node. */
  failuresOf(demand: Demand): number {
    if (this.#failures === undefined || this.#pass !== this.#table.pass) return 0;
    return this.#failures.get(revisionKey(demand.serviceId, demand.specVersion)) ?? 0;
  }

  /** The free amount of a resource, by the names of `Amounts`; negative if tasks reserve more than the node has. */
  freeOf(name: string): number {
    return this.#table.freeOf(this.row, name);
  }

  hasFree(amounts: Amounts): boolean {
    return this.#table.hasFree(this.row, amounts);
  }

  hasPortsFree(ports: readonly string[]): boolean {
    const taken = this.#hostPorts;
    return taken === undefined || ports.every((port) => !taken.has(port));
  }

  /** Reserves the resources and host ports of one task. */
  reserve(demand: Demand): void {
    this.outdate();
    this.#table.reserve(this.row, demand.amounts);
    for (const port of demand.hostPorts) this.#hostPorts = (this.#hostPorts ?? new Set<string>()).add(port);
  }

  /** Changes the number of active tasks. */
  countTask(by: number): void {
    this.outdate();
    this.#table.setTasks(this.row, this.tasks + by);
  }

  /** Counts an active task of the service that is being placed. `countTask` must be called as well. */
  countServiceTask(): void {
    this.#tasksOfService = this.#counted + 1;
    this.#service = this.#table.service;
  }

  /** Counts a recent failure of a revision on this node. */
  noteFailure(serviceId: ServiceId, specVersion: number): void {
    if (this.#pass !== this.#table.pass) this.#failures = undefined;
    this.#pass = this.#table.pass;
    const key = revisionKey(serviceId, specVersion);
    this.#failures ??= new Map();
    this.#failures.set(key, (this.#failures.get(key) ?? 0) + 1);
  }
}
