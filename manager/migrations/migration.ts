import type { Update } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/**
 * Converts one old form of stored state. Every new leader runs every migration, so a migration must recognise the old form in the
 * row itself, and leave a converted row alone.
 */
export interface Migration<Row = unknown> {
  /** That of its file, such as `001-task-faults`. */
  readonly name: string;
  /** Returns the rows that may have the old form. Costly checks belong in `convert`, between whose calls the event loop runs. */
  rows(view: StoreView): Iterable<Row>;
  /** Returns the write that converts a row, and expects the versions that it has read; undefined if the row has today's form. */
  convert(row: Row, view: StoreView): Required<Pick<Update, 'expects' | 'changes'>> | undefined;
}
