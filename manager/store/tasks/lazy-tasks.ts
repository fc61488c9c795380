import { assert } from '#proto/base/assert.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { type LazyTask, lazyTaskOf } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import type { DesiredState, TaskState } from '#proto/types/states.ts';
import { compareTexts } from '../tree.ts';
import type { LiveTasks } from './live-tasks.ts';
import { endsWithOomKill } from './oom-kill-bytes.ts';
import type { Overlay } from './overlay.ts';

/** A row of the live table. It can be decoded until the table changes. */
export class LiveRow implements LazyTask {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly slot: number;
  readonly nodeId: NodeId | undefined;
  readonly state: TaskState;
  readonly desired: DesiredState;
  readonly row: number;
  readonly #live: LiveTasks;
  readonly #changeCount: number;
  #task: Task | undefined;

  constructor(live: LiveTasks, serviceId: ServiceId, row: number) {
    const { columns, nodes, changeCount } = live;
    this.serviceId = serviceId;
    this.specVersion = columns.specVersion(row);
    this.slot = columns.slot(row);
    this.nodeId = nodes.textOf(columns.node(row));
    this.state = columns.state(row) as TaskState;
    this.desired = columns.desired(row) as DesiredState;
    this.row = row;
    this.#live = live;
    this.#changeCount = changeCount;
  }

  get task(): Task {
    if (this.#task !== undefined) return this.#task;
    assert(this.#live.changeCount === this.#changeCount, 'a task was read after the store had changed');
    this.#task = this.#live.taskOf(this.row);
    return this.#task;
  }

  get hasOomKill(): boolean {
    const { columns, bodies, changeCount } = this.#live;
    if (changeCount !== this.#changeCount) return this.task.status.oomKill !== undefined;
    const block = columns.body(this.row);
    return endsWithOomKill(bodies.bytesOf(block), bodies.startOf(block) + bodies.lengthOf(block));
  }

  compareId(other: LiveRow): number {
    return this.#live.columns.compareIds(this.row, other.row);
  }
}

/** Returns the tasks of a service with the overlay of a view or draft applied, ordered by slot, then id. */
export function withOverlay(
  stored: readonly LiveRow[],
  serviceId: ServiceId,
  overlay: Overlay,
  live: LiveTasks,
): readonly LazyTask[] {
  const changedIds = overlay.changedIdsOf(serviceId);
  if (changedIds.length === 0) return stored;
  // Compares row numbers, because reading the id of each row would take longer than everything else here.
  const replaced = new Set(changedIds.map((id) => live.rowOf(id)));
  const changed = changedIds.flatMap((id) => overlay.get(id) ?? []).map(lazyTaskOf);
  return [...stored.filter(({ row }) => !replaced.has(row)), ...changed].sort(compareBySlot);
}

function compareBySlot(a: LazyTask, b: LazyTask): number {
  return a.slot - b.slot || compareIds(a, b);
}

/** Compares task ids. If both tasks are live rows, neither is decoded. */
function compareIds(a: LazyTask, b: LazyTask): number {
  return a instanceof LiveRow && b instanceof LiveRow ? a.compareId(b) : compareTexts(a.task.id, b.task.id);
}
