import { PackedTasks } from './packed-tasks.ts';
import type { StringTable } from './string-table.ts';

/*
 * Views share one task table that changes in place. Before a task changes, its old value (before-image) is recorded, and
 * older views read that value. Segments of before-images form a linked list from old to new. A view refers to the segment
 * that was current when the view was taken, so the garbage collector frees a segment together with the last view that needs
 * it. Before-images are packed as bytes to save memory, because unused views can linger until they are collected.
 */

/** One segment of the list: the before-images of consecutive changes. */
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
