import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { TaskState } from '#proto/types/states.ts';
import type { SteadySlots } from '#proto/types/task-survey.ts';
import { LiveRow } from './lazy-tasks.ts';
import type { LiveTasks } from './live-tasks.ts';

/** Slots with higher numbers are not steady: node and slot must fit into one double. */
const SLOTS = 2 ** 24;

/** Returns what a task can be in a steady slot; undefined if its slot is not steady. */
export function steadyRole(state: number, desired: number): 'active' | 'ended' | undefined {
  if (desired === TaskState.Running)
    return state >= TaskState.Assigned && state <= TaskState.Running ? 'active' : undefined;
  const hasEnded = state === TaskState.Shutdown || state === TaskState.Complete;
  return hasEnded && desired === TaskState.Shutdown ? 'ended' : undefined;
}

/** After changes in this share of the slots, and a few in any case, it is better to read all slots again. */
const CHANGED_SHARE = 1 / 32;
const CHANGES_MIN = 4;

/** The steady slots of a service in the live table. A slot that changes becomes one of the others, and stays so. */
export class LiveSteadySlots implements SteadySlots {
  size: number;
  last = 0;
  endedMax = 0;
  readonly #live: LiveTasks;
  readonly #serviceId: ServiceId;
  /** For each slot that was steady at first, `node * SLOTS + slot`, in ascending order. */
  readonly #places: Float64Array;
  /** The number of slots with each spec version. */
  readonly #versions = new Map<number, number>();
  readonly #otherSlots = new Set<number>();
  readonly #otherRows: number[] = [];
  #changes = 0;

  constructor(live: LiveTasks, serviceId: ServiceId) {
    this.#live = live;
    this.#serviceId = serviceId;
    const { columns } = live;
    const active = this.#divide(live.rowsOf(serviceId));
    for (const row of active) this.#countVersion(row, 1);
    this.#places = new Float64Array(
      active.map((row) => columns.node(row) * SLOTS + columns.slot(row)),
    ).sort();
    this.size = active.length;
  }

  get specVersions(): number[] {
    return [...this.#versions.keys()];
  }

  /** The rows of all other slots, ordered by slot, then id. */
  get otherRows(): readonly number[] {
    return this.#otherRows.sort(this.#live.columns.compareBySlot);
  }

  /**
   * Must be called before a row is indexed, or changes its node or `steadyRole`. Returns false if this object must be dropped
   * instead, as it must when a row is removed.
   */
  follow(row: number, isNew: boolean): boolean {
    if (++this.#changes > CHANGES_MIN + this.size * CHANGED_SHARE) return false;
    const slot = this.#live.columns.slot(row);
    const rows = this.#rowsIn(slot);
    const active = this.#activeRow(rows, 0, rows.length);
    if (active !== undefined) {
      this.size -= 1;
      this.#countVersion(active, -1);
    }
    this.#otherSlots.add(slot);
    this.#otherRows.push(...rows, ...(isNew ? [row] : []));
    return true;
  }

  nodeIds(): NodeId[] {
    const ids: NodeId[] = [];
    let previous = 0;
    for (const place of this.#places) {
      const node = Math.floor(place / SLOTS);
      if (node === previous || this.#otherSlots.has(place - node * SLOTS)) continue;
      ids.push(this.#live.nodes.textOf(node) as NodeId);
      previous = node;
    }
    return ids;
  }

  slotsOn(nodeId: NodeId): number[] {
    const places = this.#places;
    const first = this.#live.nodes.idOf(nodeId) * SLOTS;
    const slots: number[] = [];
    for (
      let at = lowerBound(places, first);
      at < places.length && (places[at] as number) < first + SLOTS;
      at++
    )
      slots.push((places[at] as number) - first);
    return slots.filter((slot) => !this.#otherSlots.has(slot));
  }

  /** Returns no tasks for a slot that is not steady. */
  tasksIn(slot: number): LazyTask[] {
    return this.#rowsIn(slot).map((row) => new LiveRow(this.#live, this.#serviceId, row));
  }

  #rowsIn(slot: number): number[] {
    return slot > this.last || this.#otherSlots.has(slot) ? [] : this.#live.rowsOf(this.#serviceId, slot);
  }

  #countVersion(row: number, by: number): void {
    const version = this.#live.columns.specVersion(row);
    const slots = (this.#versions.get(version) ?? 0) + by;
    if (slots === 0) this.#versions.delete(version);
    else this.#versions.set(version, slots);
  }

  /** Returns the active row of each steady slot, and adds the rows of other slots to `otherRows`. */
  #divide(rows: readonly number[]): number[] {
    const { columns } = this.#live;
    const active: number[] = [];
    for (let from = 0, to = 1; from < rows.length; from = to++) {
      const slot = columns.slot(rows[from] as number);
      while (to < rows.length && columns.slot(rows[to] as number) === slot) to++;
      const row = this.#activeRow(rows, from, to);
      if (row === undefined) {
        this.#otherSlots.add(slot);
        for (let at = from; at < to; at++) this.#otherRows.push(rows[at] as number);
        continue;
      }
      active.push(row);
      this.last = slot;
      this.endedMax = Math.max(this.endedMax, to - from - 1);
    }
    return active;
  }

  /** Returns the active one of a slot's rows, `from` up to `to`; undefined if the slot is not steady. */
  #activeRow(rows: readonly number[], from: number, to: number): number | undefined {
    const { columns } = this.#live;
    let active: number | undefined;
    for (let at = from; at < to; at++) {
      const row = rows[at] as number;
      const role = steadyRole(columns.state(row), columns.desired(row));
      if (role === 'ended') continue;
      if (role === undefined || active !== undefined) return undefined;
      active = row;
    }
    if (active === undefined || columns.node(active) === 0) return undefined;
    return columns.slot(active) > 0 && columns.slot(active) < SLOTS ? active : undefined;
  }
}

/** Returns the position of the first value that is not below `value`. */
function lowerBound(sorted: Float64Array, value: number): number {
  let low = 0;
  for (let high = sorted.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as number) < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
