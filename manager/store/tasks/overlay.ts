import { revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { compareTexts, Tree } from '../tree.ts';
import type { BeforeImages } from './before-images.ts';
import { unpackId } from './packed-id.ts';
import { PackedTasks } from './packed-tasks.ts';
import type { StringTable } from './string-table.ts';

/** A task, or null for a task that does not exist in this view. */
export type OverlayRow = Task | null;

type SlotKey = Pick<Task, 'serviceId' | 'slot' | 'id'>;
type NodeKey = Pick<Task, 'id'> & { readonly nodeId?: NodeId };

export function compareBySlot(a: SlotKey, b: SlotKey): number {
  return compareTexts(a.serviceId, b.serviceId) || a.slot - b.slot || compareTexts(a.id, b.id);
}

function compareByNode(a: NodeKey, b: NodeKey): number {
  return compareTexts(a.nodeId ?? '', b.nodeId ?? '') || compareTexts(a.id, b.id);
}

interface SortedTasks {
  readonly bySlot: Tree<SlotKey, Task>;
  readonly byNode: Tree<NodeKey, Task>;
}

function replaceIn({ bySlot, byNode }: SortedTasks, before: OverlayRow | undefined, after: OverlayRow): void {
  if (before) {
    bySlot.delete(before);
    byNode.delete(before);
  }
  if (after === null) return;
  bySlot.set(after, after);
  if (after.nodeId !== undefined) byNode.set(after, after);
}

/** Sort before and after every task id. */
const FIRST_ID = '' as TaskId;
const LAST_ID = '\uffff' as TaskId;

/**
 * The differences between a view or draft and the live task table: changed tasks, and ids of tasks that do not exist in
 * the view. Copied in O(1).
 */
export class Overlay {
  readonly #rows: Tree<TaskId, OverlayRow>;
  /** Built when it is first read: most drafts need neither order. */
  #sorted: SortedTasks | undefined;
  /**
   * Task counts by revision: the live table's count when the view was taken, and the number of tasks that the view
   * itself has added or removed.
   */
  readonly #liveCounts: Tree<string, number>;
  readonly #countDeltas: Tree<string, number>;
  /** Services whose tasks can differ from the live table. Undefined: any service. */
  #affectedServices: ReadonlySet<ServiceId> | undefined;

  constructor(from?: Overlay) {
    this.#rows = from ? from.#rows.copy() : new Tree<TaskId, OverlayRow>(compareTexts);
    const sorted = from ? from.#sorted : undefined;
    this.#sorted = sorted && { bySlot: sorted.bySlot.copy(), byNode: sorted.byNode.copy() };
    this.#liveCounts = from ? from.#liveCounts.copy() : new Tree(compareTexts);
    this.#countDeltas = from ? from.#countDeltas.copy() : new Tree(compareTexts);
    this.#affectedServices = from ? from.#affectedServices : new Set();
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  /** Returns the task, null if it does not exist in this view, or undefined if the live table is valid. */
  get(id: TaskId): OverlayRow | undefined {
    return this.#rows.get(id);
  }

  /** Returns false if all tasks of the service equal those in the live table. */
  mayAffect(serviceId: ServiceId): boolean {
    return this.#affectedServices?.has(serviceId) ?? true;
  }

  /** Returns how many more tasks the service has here than in the live table, or undefined if that is unknown. */
  countDeltaOf(serviceId: ServiceId): number | undefined {
    if (this.#liveCounts.size > 0) return undefined;
    return this.#countDeltas
      .between(`${serviceId}/`, `${serviceId}/\uffff`)
      .reduce((sum, more) => sum + more, 0);
  }

  /** Returns the keys of revisions whose task count can differ from the live table. */
  revisions(): string[] {
    const keys: string[] = [];
    for (const counts of [this.#liveCounts, this.#countDeltas])
      counts.forEach((_, key) => void keys.push(key));
    return keys;
  }

  byService(serviceId: ServiceId): Task[] {
    return this.#sortedTasks().bySlot.between(
      { serviceId, slot: 0, id: FIRST_ID },
      { serviceId, slot: Number.POSITIVE_INFINITY, id: LAST_ID },
    );
  }

  byNode(nodeId: NodeId): Task[] {
    return this.#sortedTasks().byNode.between({ nodeId, id: FIRST_ID }, { nodeId, id: LAST_ID });
  }

  #sortedTasks(): SortedTasks {
    if (this.#sorted !== undefined) return this.#sorted;
    const sorted: SortedTasks = { bySlot: new Tree(compareBySlot), byNode: new Tree(compareByNode) };
    for (const task of this.#rows.values()) replaceIn(sorted, undefined, task);
    this.#sorted = sorted;
    return sorted;
  }

  /** Returns the changed tasks with ids greater than `after` and up to `last`, in order of id. */
  between(after: TaskId | undefined, last: TaskId | undefined): Task[] {
    const found = this.#rows.between(after ?? FIRST_ID, last ?? LAST_ID);
    return found.filter((task) => task !== null && task.id !== after) as Task[];
  }

  /** Returns all changed tasks, in order of id. */
  tasks(): Task[] {
    return this.between(undefined, undefined);
  }

  /** Returns all differences in packed form. */
  pack(strings: StringTable): PackedTasks {
    const packed = new PackedTasks(strings);
    this.#rows.forEach((task, id) => {
      if (task === null) packed.addMissing(id);
      else packed.addTask(task);
    });
    return packed;
  }

  forEach(use: (task: OverlayRow, id: TaskId) => void): void {
    this.#rows.forEach(use);
  }

  /** Adds the tasks and counts that changed in the live table. Values already in the overlay are older and stay. */
  addBeforeImages({ tasks, revisionCounts }: BeforeImages): void {
    for (const packed of tasks.all()) {
      const id = unpackId(packed.id, 0) as TaskId;
      if (this.#rows.get(id) === undefined) this.set(id, tasks.taskOf(packed), packed.row?.serviceId);
    }
    for (const [revision, addToCount] of revisionCounts)
      if (this.#liveCounts.get(revision) === undefined) this.#liveCounts.set(revision, addToCount);
  }

  /** Pass `serviceId` if the service of the task is known, also for a removed task. */
  set(id: TaskId, task: OverlayRow, serviceId: ServiceId | undefined): void {
    this.#addAffected(serviceId);
    if (this.#sorted !== undefined) replaceIn(this.#sorted, this.#rows.get(id), task);
    this.#rows.set(id, task);
  }

  /** Returns the number of tasks of a revision. `live` is the count in the live table. */
  revisionTaskCount(revision: string, live: number): number {
    return (this.#liveCounts.get(revision) ?? live) + (this.#countDeltas.get(revision) ?? 0);
  }

  count({ serviceId, specVersion }: Task, by: number): void {
    const revision = revisionKey(serviceId, specVersion);
    this.#countDeltas.set(revision, (this.#countDeltas.get(revision) ?? 0) + by);
  }

  /** Copies the set before changing it, because copies of the overlay share it. */
  #addAffected(serviceId: ServiceId | undefined): void {
    if (serviceId === undefined) this.#affectedServices = undefined;
    else if (!this.mayAffect(serviceId))
      this.#affectedServices = new Set(this.#affectedServices).add(serviceId);
  }
}
