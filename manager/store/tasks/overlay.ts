import { revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { compareTexts, Tree } from '../tree.ts';
import type { BeforeImages } from './before-images.ts';
import type { LiveTasks } from './live-tasks.ts';
import { unpackId } from './packed-id.ts';
import { PackedTasks } from './packed-tasks.ts';
import type { StringTable } from './string-table.ts';

/** A task, or null for a task that does not exist in this view. */
export type OverlayRow = Task | null;

type NodeKey = Pick<Task, 'id'> & { readonly nodeId?: NodeId };

function compareByNode(a: NodeKey, b: NodeKey): number {
  return compareTexts(a.nodeId ?? '', b.nodeId ?? '') || compareTexts(a.id, b.id);
}

/** Range bounds that sort before and after every task id. */
const FIRST_ID = '' as TaskId;
const LAST_ID = '\uffff' as TaskId;

/**
 * The differences between a view or draft and the live task table: changed tasks, and ids of tasks that do not exist in
 * the view. Copied in O(1).
 */
export class Overlay {
  readonly #rows: Tree<TaskId, OverlayRow>;
  /** The ids in `#rows` by `SERVICE/TASK`. Omits a task that exists neither here nor in the live table. */
  readonly #byService: Tree<string, TaskId>;
  /** Built when it is first read: most views do not need it. */
  #byNode: Tree<NodeKey, Task> | undefined;
  /**
   * Task counts by revision: the live table's count when the view was taken, and the number of tasks that the view
   * itself has added or removed.
   */
  readonly #liveCounts: Tree<string, number>;
  readonly #countDeltas: Tree<string, number>;

  constructor(from?: Overlay) {
    this.#rows = from ? from.#rows.copy() : new Tree<TaskId, OverlayRow>(compareTexts);
    this.#byService = from ? from.#byService.copy() : new Tree(compareTexts);
    this.#byNode = from ? from.#byNode?.copy() : undefined;
    this.#liveCounts = from ? from.#liveCounts.copy() : new Tree(compareTexts);
    this.#countDeltas = from ? from.#countDeltas.copy() : new Tree(compareTexts);
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  /**
   * Returns the task, null if it does not exist in this view, or undefined if the view does not differ from the live table.
   */
  get(id: TaskId): OverlayRow | undefined {
    return this.#rows.get(id);
  }

  /** Returns the ids of a service's tasks that differ from the live table. */
  changedIdsOf(serviceId: ServiceId): TaskId[] {
    return this.#byService.between(`${serviceId}/${FIRST_ID}`, `${serviceId}/${LAST_ID}`);
  }

  /** Returns the keys of revisions whose task count can differ from the live table. */
  revisions(): string[] {
    const keys: string[] = [];
    for (const counts of [this.#liveCounts, this.#countDeltas])
      counts.forEach((_, key) => void keys.push(key));
    return keys;
  }

  byNode(nodeId: NodeId): Task[] {
    if (this.#byNode === undefined) {
      this.#byNode = new Tree(compareByNode);
      for (const task of this.tasks()) if (task.nodeId !== undefined) this.#byNode.set(task, task);
    }
    return this.#byNode.between({ nodeId, id: FIRST_ID }, { nodeId, id: LAST_ID });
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

  /**
   * Adds the old values of tasks and counts that changed in the live table. Values already in the overlay take precedence.
   */
  addBeforeImages({ tasks, revisionCounts }: BeforeImages, live: Pick<LiveTasks, 'get'>): void {
    for (const packed of tasks.all()) {
      const id = unpackId(packed.id, 0) as TaskId;
      const known = this.#rows.get(id);
      // The before-image of a new task has no service.
      const serviceId = (packed.row ?? live.get(id))?.serviceId;
      this.set(id, known === undefined ? tasks.taskOf(packed) : known, serviceId);
    }
    for (const [revision, count] of revisionCounts)
      if (this.#liveCounts.get(revision) === undefined) this.#liveCounts.set(revision, count);
  }

  /** Pass `serviceId` if the service of the task is known, also for a removed task. */
  set(id: TaskId, task: OverlayRow, serviceId: ServiceId | undefined): void {
    if (serviceId !== undefined) this.#byService.set(`${serviceId}/${id}`, id);
    const before = this.#byNode && this.#rows.get(id);
    if (before) this.#byNode?.delete(before);
    if (task?.nodeId !== undefined) this.#byNode?.set(task, task);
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
}
