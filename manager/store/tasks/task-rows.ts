import { assert } from '#proto/base/assert.ts';
import type { TaskPage } from '#proto/gen/shoal.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { compareTexts } from '../tree.ts';
import type { BeforeImages } from './before-images.ts';
import { LiveRow, withOverlay } from './lazy-tasks.ts';
import { LiveTasks } from './live-tasks.ts';
import { Overlay, type OverlayRow } from './overlay.ts';
import { PageLoader } from './page-loader.ts';
import { type SnapshotStart, taskPages } from './task-pages.ts';
import type { RevisionTaskCount, TaskTable } from './task-table.ts';

/** Tasks read from the table at a time during an iteration. */
const BATCH_ROWS = 512;

/**
 * The task table of the store, or a copy of it. The original is the live table, which log entries change. A copy shows
 * the state at the time of copying plus the changes made to the copy itself.
 */
export class TaskRows implements TaskTable {
  readonly #live: LiveTasks;
  /** Only in copies: differences from the live table. */
  readonly #overlay: Overlay | undefined;
  /** Only in copies: the first segment of before-images that is not in the overlay yet. */
  #beforeImages: BeforeImages | undefined;
  /** Only in copies: the tasks that were assigned in the copy itself. */
  readonly #assigned = new Set<TaskId>();
  #size: number | undefined;
  #isConsumed = false;
  /** Only in drafts: caches each service's tasks as in the live table (`stored`) and with the draft's changes (`shown`). */
  #services:
    | Map<ServiceId, { readonly stored: readonly LiveRow[]; shown: readonly LazyTask[] | undefined }>
    | undefined;

  constructor(live = new LiveTasks(), overlay?: Overlay, images?: BeforeImages, size?: number) {
    this.#live = live;
    this.#overlay = overlay;
    this.#beforeImages = images;
    this.#size = size;
  }

  get size(): number {
    return this.#size ?? this.#live.size;
  }

  /** Copies the table in O(1). Later changes to the original or the copy do not affect the other. */
  copy(): TaskRows {
    return new TaskRows(
      this.#live,
      new Overlay(this.#currentOverlay()),
      this.#live.currentBeforeImages(),
      this.size,
    );
  }

  get(id: TaskId): Task | undefined {
    const here = this.#currentOverlay()?.get(id);
    return here === undefined ? this.#live.get(id) : (here ?? undefined);
  }

  /** Keeps the tasks of services once they were read, for callers that ask for the same services repeatedly. */
  cacheServices(): void {
    this.#services ??= new Map();
  }

  byService(serviceId: ServiceId): readonly Task[] {
    return this.lazyByService(serviceId).map(({ task }) => task);
  }

  lazyByService(serviceId: ServiceId): readonly LazyTask[] {
    const overlay = this.#currentOverlay();
    const cached = this.#services?.get(serviceId);
    if (cached?.shown !== undefined) return cached.shown;
    const live = this.#live;
    const stored = cached?.stored ?? live.rowsOf(serviceId).map((row) => new LiveRow(live, serviceId, row));
    const shown = overlay === undefined ? stored : withOverlay(stored, serviceId, overlay, live);
    this.#services?.set(serviceId, { stored, shown });
    return shown;
  }

  revisions(): RevisionTaskCount[] {
    const overlay = this.#currentOverlay();
    const keys = new Set([...this.#live.revisions(), ...(overlay?.revisions() ?? [])]);
    return [...keys].flatMap((key) => {
      const live = this.#live.revisionTaskCount(key);
      const tasks = overlay?.revisionTaskCount(key, live) ?? live;
      return tasks === 0 ? [] : [{ ...revisionOf(key), tasks }];
    });
  }

  servicesOn(nodeId: NodeId): ReadonlySet<ServiceId> {
    const overlay = this.#currentOverlay();
    if (overlay === undefined || overlay.isEmpty) return this.#live.servicesOn(nodeId);
    return new Set(this.byNode(nodeId).map(({ serviceId }) => serviceId));
  }

  nodeIds(): ReadonlySet<NodeId> {
    const here = this.#currentOverlay()?.tasks() ?? [];
    return new Set([...this.#live.nodes.all(), ...here.flatMap(({ nodeId }) => nodeId ?? [])]);
  }

  serviceTaskCount(serviceId: ServiceId): number {
    const isChanged = this.#currentOverlay()?.changedIdsOf(serviceId).length;
    return isChanged ? this.lazyByService(serviceId).length : this.#live.serviceTaskCount(serviceId);
  }

  pageAfter(id: TaskId | undefined, max: number): readonly Task[] {
    const overlay = this.#currentOverlay();
    for (let last = id; ;) {
      const rows = this.#live.rowsAfter(last, max);
      const ended = rows.length < max;
      const end = ended ? undefined : this.#idOf(rows.at(-1) as number);
      const here = overlay === undefined || overlay.isEmpty ? [] : overlay.between(last, end);
      const items = overlay === undefined || overlay.isEmpty ? rows : this.#mergeRows(overlay, rows, here);
      if (items.length > 0 || ended)
        return items.map((item) => (typeof item === 'number' ? this.#live.taskOf(item, false) : item));
      last = end;
    }
  }

  byIdPrefix(prefix: string): readonly Task[] {
    const overlay = this.#currentOverlay();
    const live = this.#live.startingWith(prefix);
    if (overlay === undefined || overlay.isEmpty) return live;
    const here = overlay.tasks().filter(({ id }) => id.startsWith(prefix));
    return mergeTasks(overlay, live, here);
  }

  byNode(nodeId: NodeId): readonly Task[] {
    const overlay = this.#currentOverlay();
    const live = this.#live.byNode(nodeId);
    if (overlay === undefined) return live;
    return mergeTasks(overlay, live, overlay.byNode(nodeId));
  }

  drafted(): readonly Task[] {
    return this.#currentOverlay()?.tasks() ?? [];
  }

  assignedInDraft(): readonly Task[] {
    return [...this.#assigned].flatMap((id) => this.get(id) ?? []).filter(isAssigned);
  }

  countByState(): ReadonlyMap<TaskState, number> {
    const counts = new Map(this.#live.countByState);
    const count = (task: OverlayRow | undefined, by: number): void => {
      if (task) counts.set(task.status.state, (counts.get(task.status.state) ?? 0) + by);
    };
    this.#currentOverlay()?.forEach((task, id) => {
      count(this.#live.get(id), -1);
      count(task, 1);
    });
    return new Map([...counts].filter(([, tasks]) => tasks > 0));
  }

  *all(): Iterable<Task> {
    // Iterates over a copy of the live table, so that changes during the iteration do not affect it.
    const tasks = this.#overlay === undefined ? this.copy() : this;
    const keep = this.#live.isSmall;
    for (const batch of tasks.#batches())
      yield* batch.map((item) => (typeof item === 'number' ? this.#live.taskOf(item, keep) : item));
  }

  /**
   * Returns all tasks as pages of a snapshot. The live table can change between pages. A copy cannot be used
   * afterwards: it no longer records changes, so that before-images can be freed while the snapshot is written.
   */
  pages(): Iterable<TaskPage> {
    // Consume an existing copy instead of copying it again: it would otherwise keep all later before-images in memory.
    return taskPages((this.#overlay === undefined ? this.copy() : this).#consume());
  }

  #consume(): SnapshotStart {
    const overlay = this.#overlay;
    const images = this.#beforeImages ?? this.#live.currentBeforeImages();
    this.#isConsumed = true;
    this.#beforeImages = undefined;
    const different = overlay === undefined || overlay.isEmpty ? undefined : overlay.pack(this.#live.strings);
    return { live: this.#live, different, images };
  }

  /** Returns a loader that fills the empty table from pages of a snapshot. */
  loader(): PageLoader {
    return new PageLoader(this.#live);
  }

  /** Yields all tasks in order of id, in batches. Tasks that equal the live table are given as row numbers. */
  *#batches(): Generator<(number | Task)[]> {
    for (let last: TaskId | undefined, ended = false; !ended;) {
      const overlay = this.#currentOverlay();
      const rows = this.#live.rowsAfter(last, BATCH_ROWS);
      ended = rows.length < BATCH_ROWS;
      const end = ended ? undefined : this.#idOf(rows.at(-1) as number);
      yield overlay === undefined || overlay.isEmpty
        ? rows
        : this.#mergeRows(overlay, rows, overlay.between(last, end));
      last = end;
    }
  }

  /** Merges live rows and the overlay's `tasks` in order of id. Omits live rows that the overlay replaces or hides. */
  #mergeRows(overlay: Overlay, rows: readonly number[], tasks: readonly Task[]): (number | Task)[] {
    const joined: (number | Task)[] = [];
    let next = 0;
    for (const row of rows) {
      const id = this.#idOf(row);
      while (next < tasks.length && (tasks[next] as Task).id <= id) joined.push(tasks[next++] as Task);
      if (overlay.get(id) === undefined) joined.push(row);
    }
    return [...joined, ...tasks.slice(next)];
  }

  #idOf(row: number): TaskId {
    return this.#live.columns.id(row) as TaskId;
  }

  revisionTaskCount(serviceId: ServiceId, specVersion: number): number {
    const revision = revisionKey(serviceId, specVersion);
    const live = this.#live.revisionTaskCount(revision);
    return this.#currentOverlay()?.revisionTaskCount(revision, live) ?? live;
  }

  put(id: TaskId, task: Task): void {
    const overlay = this.#currentOverlay();
    if (overlay === undefined) return this.#live.put(id, task);
    const before = this.get(id);
    if (before === undefined) this.#addToCount(overlay, task, 1);
    if (isAssigned(task) && !isAssigned(before)) this.#assigned.add(id);
    this.#set(overlay, id, task, task.serviceId);
  }

  remove(id: TaskId): void {
    const overlay = this.#currentOverlay();
    if (overlay === undefined) return this.#live.remove(id);
    const task = this.get(id);
    if (task === undefined) return;
    this.#addToCount(overlay, task, -1);
    this.#set(overlay, id, null, task.serviceId);
  }

  #set(overlay: Overlay, id: TaskId, task: OverlayRow, serviceId: ServiceId): void {
    overlay.set(id, task, serviceId);
    const cached = this.#services?.get(serviceId);
    if (cached !== undefined) cached.shown = undefined;
  }

  #addToCount(overlay: Overlay, task: Task, by: number): void {
    overlay.count(task, by);
    this.#size = this.size + by;
  }

  /** Returns the copy's overlay, after adding the before-images of all changes to the live table since the last call. */
  #currentOverlay(): Overlay | undefined {
    assert(!this.#isConsumed, 'this copy of the tasks was written as pages, and is used up');
    if (
      this.#beforeImages === undefined ||
      (this.#beforeImages.isEmpty && this.#beforeImages.next === undefined)
    )
      return this.#overlay;
    const now = this.#live.currentBeforeImages();
    this.#services?.clear();
    for (
      let images: BeforeImages | undefined = this.#beforeImages;
      images !== undefined && images !== now;
      images = images.next
    )
      this.#overlay?.addBeforeImages(images, this.#live);
    this.#beforeImages = now;
    return this.#overlay;
  }
}

function isAssigned(task: Task | undefined): boolean {
  return task?.status.state === TaskState.Assigned;
}

function revisionOf(key: string): Pick<RevisionTaskCount, 'serviceId' | 'specVersion'> {
  const [serviceId, specVersion] = key.split('/');
  return { serviceId: serviceId as ServiceId, specVersion: Number(specVersion) };
}

/** Merges `changed`, tasks from the overlay, with the `live` tasks that the overlay does not replace, in order of id. */
function mergeTasks(overlay: Overlay, live: Task[], changed: readonly Task[]): Task[] {
  if (overlay.isEmpty) return live;
  const others = live.filter(({ id }) => overlay.get(id) === undefined);
  return [...others, ...changed].sort((a, b) => compareTexts(a.id, b.id));
}
