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

/** The steady slots of a service in the live table. Valid until a task comes, goes, or changes its node or `steadyRole`. */
export class LiveSteadySlots implements SteadySlots {
  last = 0;
  endedMax = 0;
  readonly specVersions: readonly number[];
  /** The rows of all other slots, ordered by slot, then id. */
  readonly otherRows: number[] = [];
  readonly #live: LiveTasks;
  readonly #serviceId: ServiceId;
  /** For each slot, `node * SLOTS + slot`, in ascending order. */
  readonly #places: Float64Array;

  constructor(live: LiveTasks, serviceId: ServiceId) {
    this.#live = live;
    this.#serviceId = serviceId;
    const { columns } = live;
    const active = this.#divide(live.rowsOf(serviceId));
    this.specVersions = [...new Set(active.map((row) => columns.specVersion(row)))];
    this.#places = new Float64Array(
      active.map((row) => columns.node(row) * SLOTS + columns.slot(row)),
    ).sort();
  }

  get size(): number {
    return this.#places.length;
  }

  nodeIds(): NodeId[] {
    const ids: NodeId[] = [];
    let previous = 0;
    for (const place of this.#places) {
      const node = Math.floor(place / SLOTS);
      if (node !== previous) ids.push(this.#live.nodes.textOf(node) as NodeId);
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
    return slots;
  }

  /** Returns no tasks for a slot that is not steady. */
  tasksIn(slot: number): LazyTask[] {
    const rows = slot > this.last ? [] : this.#live.rowsOf(this.#serviceId, slot);
    if (this.#activeRow(rows, 0, rows.length) === undefined) return [];
    return rows.map((row) => new LiveRow(this.#live, this.#serviceId, row));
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
        for (let at = from; at < to; at++) this.otherRows.push(rows[at] as number);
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
