import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { Columns, PROBE_ROW } from './columns.ts';
import { ID_WORDS } from './packed-id.ts';
import type { PackedTask, PackedTasks, RowSource } from './packed-tasks.ts';
import { Slab } from './slab.ts';
import { SortedIndex } from './sorted-index.ts';
import { RefCountedStringTable } from './string-table.ts';

/** Sorts before every id. */
const FIRST_ID = '0'.repeat(25);

const idWords = new Uint32Array(ID_WORDS);

/**
 * The tasks that changed since a snapshot began, with their values at that time. The snapshot writes tasks in order of
 * id, so values up to the last written id are dropped and later changes to them are ignored.
 */
export class SnapshotOverlay implements RowSource {
  readonly columns = new Columns();
  readonly services = new RefCountedStringTable<ServiceId>();
  readonly nodes = new RefCountedStringTable<NodeId>();
  readonly bodies = new Slab();
  readonly #sortedById = new SortedIndex(this.columns.byId);
  /** A scratch row with the last written id. It is in no index. */
  readonly #lastWrittenRow = this.columns.add();
  #hasWritten = false;
  /** A scratch row that holds the highest task id that rowsUpTo() may return. */
  readonly #limitRow = this.columns.add();

  /**
   * Adds the old values of tasks that the snapshot has not written yet. A value already in the overlay is older and stays.
   */
  addBeforeImages(tasks: PackedTasks): void {
    for (const task of tasks.all()) {
      this.columns.setIdWords(PROBE_ROW, task.id, 0);
      if (this.#hasWritten && this.columns.compareIds(PROBE_ROW, this.#lastWrittenRow) <= 0) continue;
      if (this.#sortedById.find(PROBE_ROW) === 0) this.#add(task);
    }
  }

  /**
   * Compares ids: negative if the live table's row sorts before the overlay's row, 0 if both are the same task, else
   * positive.
   */
  compareToLive(columns: Columns, other: number, own: number): number {
    columns.copyId(other, idWords, 0);
    this.columns.setIdWords(PROBE_ROW, idWords, 0);
    return this.columns.compareIds(PROBE_ROW, own);
  }

  /** Returns false for a task that did not exist when the snapshot began. */
  isTask(row: number): boolean {
    return this.columns.service(row) !== 0;
  }

  /**
   * Returns the overlay's rows up to the id of the live table's row `last`, in order of id; without `last` all rows.
   */
  rowsUpTo(columns: Columns, last: number | undefined): number[] {
    if (last !== undefined) columns.copyId(last, idWords, 0);
    if (last !== undefined) this.columns.setIdWords(this.#limitRow, idWords, 0);
    const fits = (row: number): boolean =>
      last === undefined || this.columns.compareIds(row, this.#limitRow) <= 0;
    this.columns.setId(PROBE_ROW, FIRST_ID);
    return this.#sortedById.from(PROBE_ROW, fits);
  }

  /** Drops `rows`, which were written, and ignores later changes up to the id of the live table's row `last`. */
  dropWritten(rows: readonly number[], columns: Columns, last: number): void {
    columns.copyId(last, idWords, 0);
    this.columns.setIdWords(this.#lastWrittenRow, idWords, 0);
    this.#hasWritten = true;
    for (const row of rows) this.#remove(row);
  }

  #add({ id, row: given }: PackedTask): void {
    const { columns, services, nodes, bodies } = this;
    const row = columns.add();
    columns.setIdWords(row, id, 0);
    columns.setService(row, given === undefined ? 0 : services.acquire(given.serviceId));
    columns.setNode(row, given?.nodeId === undefined ? 0 : nodes.acquire(given.nodeId));
    if (given !== undefined) {
      columns.setSpecVersion(row, given.specVersion);
      columns.setSlot(row, given.slot);
      columns.setState(row, given.state);
      columns.setDesired(row, given.desired);
      columns.setBody(row, bodies.add(given.bytes, given.start, given.length));
    }
    this.#sortedById.add(row);
  }

  #remove(row: number): void {
    this.#sortedById.remove(row);
    if (this.isTask(row)) {
      this.services.release(this.columns.service(row));
      if (this.columns.node(row) !== 0) this.nodes.release(this.columns.node(row));
      this.bodies.remove(this.columns.body(row));
    }
    this.columns.remove(row);
  }
}
