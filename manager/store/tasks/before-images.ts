import { PackedTasks } from './packed-tasks.ts';
import type { StringTable } from './string-table.ts';

/*
 * Views share one task table that changes in place. Before a task changes, its old value (before-image) is recorded,
 * and views read it instead of the new one. Before-images form a linked list from old to new: a view refers to the
 * segment that was current when it was taken, so the garbage collector frees a segment together with the last view that
 * needs it. They are stored as bytes, because views can stay in memory for a while until they are collected.
 */

/** The before-images of one period. */
export class BeforeImages {
  /**
   * The previous values of changed tasks; new tasks are recorded as missing. If a task occurs repeatedly, its first
   * value counts.
   */
  readonly tasks: PackedTasks;
  /** Previous task counts by revision. */
  #revisionCounts: Map<string, number> | undefined;
  /** The following segment; undefined for the newest one, which still grows. */
  next: BeforeImages | undefined;

  constructor(strings: StringTable) {
    this.tasks = new PackedTasks(strings);
  }

  /** True if no task has changed since this segment began. */
  get isEmpty(): boolean {
    return this.tasks.size === 0;
  }

  get revisionCounts(): Iterable<readonly [string, number]> {
    return this.#revisionCounts ?? [];
  }

  recordRevisionCount(revision: string, before: number): void {
    this.#revisionCounts ??= new Map();
    if (!this.#revisionCounts.has(revision)) this.#revisionCounts.set(revision, before);
  }
}
