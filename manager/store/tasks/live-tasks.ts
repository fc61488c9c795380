import { assert } from '#proto/base/assert.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Task, TaskStatus } from '#proto/types/objects.ts';
import type { DesiredState, TaskState } from '#proto/types/states.ts';
import { BeforeImages } from './before-images.ts';
import { Columns, PROBE_ROW } from './columns.ts';
import type { RowSource } from './packed-tasks.ts';
import { Slab } from './slab.ts';
import { SortedIndex } from './sorted-index.ts';
import { RefCountedStringTable, StringTable } from './string-table.ts';
import { decodeTask, encodeBody } from './task-body.ts';

/** Sizes of the cache of decoded tasks: all tasks of a small table, the latest of a large table. Must be powers of two. */
const SMALL_TABLE_CACHE_ROWS = 16_384;
const LARGE_TABLE_CACHE_ROWS = 256;
/** Starts a new segment of before-images at this size, so that the old one can be freed if no view needs it. */
const BEFORE_IMAGES_MAX = 1_000;
/** Sorts before every id. */
const FIRST_ID = '0'.repeat(25);

/** The task table that log entries change in place: columns, encoded bodies and indexes. */
export class LiveTasks implements RowSource {
  readonly columns = new Columns();
  readonly bodies = new Slab();
  readonly strings = new StringTable();
  readonly services = new RefCountedStringTable<ServiceId>();
  readonly nodes = new RefCountedStringTable<NodeId>();
  readonly sortedById = new SortedIndex(this.columns.byId);
  readonly sortedBySlot = new SortedIndex(this.columns.bySlot);
  /** Rows with a node. */
  readonly sortedByNode = new SortedIndex(this.columns.byNode);
  /** Number of tasks by revision key. */
  readonly #revisionCounts = new Map<string, number>();
  readonly #stateCounts = new Map<TaskState, number>();
  readonly #cachedTasks: (Task | undefined)[] = [];
  readonly #cachedRows = new Uint32Array(SMALL_TABLE_CACHE_ROWS);
  #beforeImages = new BeforeImages(this.strings);
  #size = 0;
  #changeCount = 0;
  /** The latest result of #find(). */
  #lastId = '';
  #lastRow = 0;

  get size(): number {
    return this.#size;
  }

  /** The number of times that a task was put or removed. */
  get changeCount(): number {
    return this.#changeCount;
  }

  /** Returns the segment that records all before-images from now on. */
  currentBeforeImages(): BeforeImages {
    if (!this.#beforeImages.isEmpty) this.#sealBeforeImages();
    return this.#beforeImages;
  }

  get(id: TaskId): Task | undefined {
    const row = this.#find(id);
    return row === 0 ? undefined : this.taskOf(row);
  }

  /** Returns the rows of a service's tasks, ordered by slot, then id. */
  rowsOf(serviceId: ServiceId): number[] {
    const service = this.services.idOf(serviceId);
    if (service === 0) return [];
    this.#setProbeId(FIRST_ID);
    this.columns.setService(PROBE_ROW, service);
    this.columns.setSlot(PROBE_ROW, 0);
    return this.sortedBySlot.from(PROBE_ROW, (row) => this.columns.service(row) === service);
  }

  /** Returns the row of a task, 0 if there is none. */
  rowOf(id: TaskId): number {
    return this.#find(id);
  }

  /** Returns the tasks of a node in order of id. */
  byNode(nodeId: NodeId): Task[] {
    return this.#rowsOn(nodeId)
      .sort(this.columns.compareIds)
      .map((row) => this.taskOf(row));
  }

  servicesOn(nodeId: NodeId): Set<ServiceId> {
    return new Set(this.#rowsOn(nodeId).map((row) => this.#serviceOf(row)));
  }

  #rowsOn(nodeId: NodeId): number[] {
    const node = this.nodes.idOf(nodeId);
    this.columns.setNode(PROBE_ROW, node);
    return this.sortedByNode.from(PROBE_ROW, (row) => this.columns.node(row) === node);
  }

  #serviceOf(row: number): ServiceId {
    return this.services.textOf(this.columns.service(row)) as ServiceId;
  }

  startingWith(prefix: string): Task[] {
    if (!this.#setProbeId(prefix.padEnd(FIRST_ID.length, '0'))) return [];
    const fits = (row: number): boolean => this.columns.id(row).startsWith(prefix);
    return this.sortedById.from(PROBE_ROW, fits).map((row) => this.taskOf(row, false));
  }

  /** Returns the keys of the revisions that have tasks. */
  revisions(): Iterable<string> {
    return this.#revisionCounts.keys();
  }

  /** Returns up to `max` rows with ids greater than `id`, in order of id; undefined starts with the first row. */
  rowsAfter(id: TaskId | undefined, max: number): number[] {
    this.#setProbeId(id ?? FIRST_ID);
    // One more row, because the first one can be the task `id` itself.
    const rows = this.sortedById.from(PROBE_ROW, () => true, max + 1);
    if (id !== undefined && rows[0] !== undefined && this.columns.id(rows[0]) === id) rows.shift();
    return rows.slice(0, max);
  }

  serviceTaskCount(serviceId: ServiceId): number {
    return this.services.refCount(this.services.idOf(serviceId));
  }

  revisionTaskCount(revision: string): number {
    return this.#revisionCounts.get(revision) ?? 0;
  }

  /** True while the table is small enough for the cache to hold all its tasks. */
  get isSmall(): boolean {
    return this.#size < SMALL_TABLE_CACHE_ROWS;
  }

  get countByState(): ReadonlyMap<TaskState, number> {
    return this.#stateCounts;
  }

  /**
   * Returns the task as a frozen object. Pass `keep = false` when iterating over many tasks, so that they do not
   * replace the cached ones.
   */
  taskOf(row: number, keep = true): Task {
    const place = this.#cacheSlotOf(row);
    const kept = this.#cachedRows[place] === row ? this.#cachedTasks[place] : undefined;
    if (kept !== undefined) return kept;
    const task = this.#decode(row);
    if (keep) this.#cache(row, task);
    return task;
  }

  /** Adds or replaces a task. It must be frozen; service, slot and spec version of an existing task must not change. */
  put(id: TaskId, task: Task): void {
    this.#changeCount += 1;
    const row = this.#find(id);
    if (row === 0) return this.#add(id, task);
    assert(
      this.columns.slot(row) === task.slot && this.columns.specVersion(row) === task.specVersion,
      'a task keeps its slot and revision',
    );
    this.#beforeImages.tasks.addRow(this, row);
    this.#setNode(row, task.nodeId);
    this.#setStates(row, task);
    const { bytes, length } = encodeBody(task, this.strings);
    this.columns.setBody(row, this.bodies.replace(this.columns.body(row), bytes, 0, length));
    this.#cache(row, task);
    this.#maybeSealBeforeImages();
  }

  remove(id: TaskId): void {
    const row = this.#find(id);
    if (row === 0) return;
    this.#changeCount += 1;
    const task = this.taskOf(row);
    this.#setLastFound('', 0);
    this.#beforeImages.tasks.addRow(this, row);
    this.addToStateCount(task.status.state, -1);
    this.sortedById.remove(row);
    this.sortedBySlot.remove(row);
    this.#setNode(row, undefined);
    this.services.release(this.columns.service(row));
    this.bodies.remove(this.columns.body(row));
    this.columns.remove(row);
    this.#cachedTasks[this.#cacheSlotOf(row)] = undefined;
    this.#addToRevisionCount(task, -1);
    this.#maybeSealBeforeImages();
  }

  /** Adds rows loaded from a snapshot to the count of their revision. */
  addLoadedRows(serviceId: ServiceId, specVersion: number, count: number): void {
    this.#addToRevisionCount({ serviceId, specVersion }, count);
  }

  addToStateCount(state: TaskState, by: number): void {
    const count = (this.#stateCounts.get(state) ?? 0) + by;
    if (count === 0) this.#stateCounts.delete(state);
    else this.#stateCounts.set(state, count);
  }

  #add(id: TaskId, task: Task): void {
    const row = this.columns.add();
    assert(this.columns.setId(row, id), `${id} is no task's id`);
    this.#setLastFound(id, row);
    this.#beforeImages.tasks.addMissing(id);
    this.columns.setService(row, this.services.acquire(task.serviceId));
    this.columns.setSpecVersion(row, task.specVersion);
    this.columns.setSlot(row, task.slot);
    this.columns.setNode(row, 0);
    this.columns.setState(row, task.status.state);
    this.columns.setDesired(row, task.desired);
    this.addToStateCount(task.status.state, 1);
    const { bytes, length } = encodeBody(task, this.strings);
    this.columns.setBody(row, this.bodies.add(bytes, 0, length));
    this.#setNode(row, task.nodeId);
    this.sortedById.add(row);
    this.sortedBySlot.add(row);
    this.#cache(row, task);
    this.#addToRevisionCount(task, 1);
    this.#maybeSealBeforeImages();
  }

  #setStates(row: number, { status, desired }: Task): void {
    this.addToStateCount(this.columns.state(row) as TaskState, -1);
    this.addToStateCount(status.state, 1);
    this.columns.setState(row, status.state);
    this.columns.setDesired(row, desired);
  }

  #setNode(row: number, nodeId: NodeId | undefined): void {
    const before = this.columns.node(row);
    if (this.nodes.textOf(before) === nodeId) return;
    if (before !== 0) {
      this.sortedByNode.remove(row);
      this.nodes.release(before);
    }
    this.columns.setNode(row, nodeId === undefined ? 0 : this.nodes.acquire(nodeId));
    if (nodeId !== undefined) this.sortedByNode.add(row);
  }

  #addToRevisionCount({ serviceId, specVersion }: Pick<Task, 'serviceId' | 'specVersion'>, by: number): void {
    const revision = revisionKey(serviceId, specVersion);
    const count = this.#revisionCounts.get(revision) ?? 0;
    this.#beforeImages.recordRevisionCount(revision, count);
    if (count + by === 0) this.#revisionCounts.delete(revision);
    else this.#revisionCounts.set(revision, count + by);
    this.#size += by;
  }

  /** Caches the latest result, because a task is usually read and then written. */
  #find(id: string): number {
    if (id === this.#lastId) return this.#lastRow;
    const row = this.#setProbeId(id) ? this.sortedById.find(PROBE_ROW) : 0;
    this.#setLastFound(id, row);
    return row;
  }

  #setLastFound(id: string, row: number): void {
    this.#lastId = id;
    this.#lastRow = row;
  }

  #setProbeId(id: string): boolean {
    return this.columns.setId(PROBE_ROW, id);
  }

  #decode(row: number): Task {
    const { columns } = this;
    const block = columns.body(row);
    const head = {
      id: columns.id(row) as TaskId,
      serviceId: this.#serviceOf(row),
      specVersion: columns.specVersion(row),
      slot: columns.slot(row),
      nodeId: this.nodes.textOf(columns.node(row)),
      desired: columns.desired(row) as DesiredState,
      state: columns.state(row) as TaskStatus['state'],
    };
    const { bodies, strings } = this;
    return decodeTask(head, bodies.bytesOf(block), bodies.startOf(block), bodies.lengthOf(block), strings);
  }

  #cache(row: number, task: Task): void {
    if (!this.isSmall && this.#cachedTasks.length > LARGE_TABLE_CACHE_ROWS) this.#cachedTasks.length = 0;
    const place = this.#cacheSlotOf(row);
    this.#cachedTasks[place] = task;
    this.#cachedRows[place] = row;
  }

  #cacheSlotOf(row: number): number {
    return row & ((this.isSmall ? SMALL_TABLE_CACHE_ROWS : LARGE_TABLE_CACHE_ROWS) - 1);
  }

  #maybeSealBeforeImages(): void {
    if (this.#beforeImages.tasks.size >= BEFORE_IMAGES_MAX) this.#sealBeforeImages();
  }

  #sealBeforeImages(): void {
    this.#beforeImages.tasks.seal();
    const next = new BeforeImages(this.strings);
    this.#beforeImages.next = next;
    this.#beforeImages = next;
  }
}
