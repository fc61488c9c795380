import type { TaskPage } from '#proto/gen/shoal.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { BeforeImages } from './before-images.ts';
import type { LiveTasks } from './live-tasks.ts';
import type { PackedTasks } from './packed-tasks.ts';
import { type PageItem, type PageSource, PageWriter } from './page-writer.ts';
import { SnapshotOverlay } from './snapshot-overlay.ts';

/** Tasks in a page. */
const PAGE_ROWS = 512;

/**
 * The state of a view when its snapshot begins: the live table, the view's differences from it, and the segment that
 * records later changes.
 */
export interface SnapshotStart {
  readonly live: LiveTasks;
  readonly different: PackedTasks | undefined;
  readonly images: BeforeImages;
}

/** Writes all tasks of a view as pages of a snapshot. The live table can change between pages. */
export function* taskPages({ live, different, images: first }: SnapshotStart): Generator<TaskPage> {
  const aside = new SnapshotOverlay();
  const writer = new PageWriter(live.strings);
  const sources = { live: writer.source(live), aside: writer.source(aside) };
  if (different !== undefined) aside.addBeforeImages(different);
  let images = first;
  for (let last: TaskId | undefined, ended = false; !ended;) {
    images = addNewBeforeImages(aside, images, live);
    const rows = live.rowsAfter(last, PAGE_ROWS);
    ended = rows.length < PAGE_ROWS;
    const lastRow = ended ? undefined : (rows.at(-1) as number);
    const asideRows = aside.rowsUpTo(live.columns, lastRow);
    const items = merge(sources, rows, asideRows);
    const page = writer.page(items);
    if (lastRow !== undefined) {
      last = live.columns.id(lastRow) as TaskId;
      aside.dropWritten(asideRows, live.columns, lastRow);
    }
    if (items.length > 0) yield page;
  }
}

/** Adds the before-images recorded since `from` and returns the current segment. */
function addNewBeforeImages(aside: SnapshotOverlay, from: BeforeImages, live: LiveTasks): BeforeImages {
  const now = live.currentBeforeImages();
  for (
    let images: BeforeImages | undefined = from;
    images !== undefined && images !== now;
    images = images.next
  )
    aside.addBeforeImages(images.tasks);
  return now;
}

interface Sources {
  readonly live: PageSource<LiveTasks>;
  readonly aside: PageSource<SnapshotOverlay>;
}

/** Merges rows by id. A task in the overlay replaces the live row with the same id. */
function merge(
  { live, aside }: Sources,
  liveRows: readonly number[],
  asideRows: readonly number[],
): PageItem[] {
  const items: PageItem[] = [];
  const addAside = (row: number): void => {
    if (aside.rows.isTask(row)) items.push({ source: aside, row });
  };
  let next = 0;
  for (const liveRow of liveRows) {
    let order = 1;
    for (; next < asideRows.length && order > 0; next++) {
      const row = asideRows[next] as number;
      order = aside.rows.compareToLive(live.rows.columns, liveRow, row);
      if (order < 0) break;
      addAside(row);
    }
    if (order !== 0) items.push({ source: live, row: liveRow });
  }
  for (const row of asideRows.slice(next)) addAside(row);
  return items;
}
