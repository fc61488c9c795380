import { h } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { numberText } from '../model/format.ts';
import { Button } from './button.ts';
import { type Content, html } from './html.ts';
import { icon } from './icon.ts';

export interface Column<Row> {
  readonly heading: string;
  readonly cell: (row: Row) => Content;
  /** Makes the heading a button that sorts by this value. */
  readonly sortBy?: (row: Row) => string | number;
  /** `number` is aligned at the right. So is `actions`, whose heading only screen readers get. */
  readonly kind?: 'number' | 'actions';
}

interface TableProps<Row> {
  /** Names the table for screen readers and tests. */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  /** Shown in place of a table without rows. */
  readonly empty?: Content;
}

interface Order {
  readonly heading: string;
  readonly direction: 1 | -1;
}

const PAGE_ROWS = 100;
const COLLATOR = new Intl.Collator('en', { numeric: true });

/** Shows a page of rows at a time. Where it is narrow, each row becomes a block below its first cell. */
export function Table<Row>({ label, columns, rows, keyOf, empty }: TableProps<Row>): Content {
  const [order, setOrder] = useState<Order>();
  const [wantedPage, setPage] = useState(0);
  const sorted = useMemo(() => sortedRows(rows, columns, order), [rows, order]);
  if (rows.length === 0 && empty !== undefined) return empty;
  const page = Math.max(0, Math.min(wantedPage, Math.ceil(rows.length / PAGE_ROWS) - 1));
  const cells = (row: Row): Content =>
    columns.map(({ heading, kind, cell }) => html`<td class=${kind} data-label=${heading}>${cell(row)}</td>`);
  const shown = sorted.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
  return html`
    <div class="table">
      <table aria-label=${label}>
        <thead><tr>${columns.map((column) => headingOf(column, order, setOrder))}</tr></thead>
        <tbody>${shown.map((row) => html`<tr key=${keyOf(row)}>${cells(row)}</tr>`)}</tbody>
      </table>
      ${rows.length > PAGE_ROWS && pager(page, rows.length, setPage)}
    </div>`;
}

function sortedRows<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  order?: Order,
): readonly Row[] {
  const sortBy = columns.find(({ heading }) => heading === order?.heading)?.sortBy;
  if (order === undefined || sortBy === undefined) return rows;
  return rows.toSorted((first, second) => {
    const [a, b] = [sortBy(first), sortBy(second)];
    const difference =
      typeof a === 'number' && typeof b === 'number' ? a - b : COLLATOR.compare(`${a}`, `${b}`);
    return difference * order.direction;
  });
}

function headingOf<Row>(
  { heading, kind, sortBy }: Column<Row>,
  order: Order | undefined,
  setOrder: (order: Order) => void,
): Content {
  if (sortBy === undefined)
    return html`<th scope="col" class=${kind}><span class=${kind === 'actions' ? 'unseen' : ''}>${heading}</span></th>`;
  const direction = order?.heading === heading ? order.direction : undefined;
  const sort = (): void => setOrder({ heading, direction: direction === 1 ? -1 : 1 });
  return html`
    <th scope="col" class=${kind} aria-sort=${direction && (direction === 1 ? 'ascending' : 'descending')}>
      <button type="button" onClick=${sort}>${heading}${direction && icon(direction === 1 ? 'up' : 'down')}</button>
    </th>`;
}

function pager(page: number, total: number, setPage: (page: number) => void): Content {
  const last = Math.min(total, (page + 1) * PAGE_ROWS);
  return html`
    <div class="pager row">
      <span class="muted">${numberText(page * PAGE_ROWS + 1)}–${numberText(last)} of ${numberText(total)}</span>
      ${h(Button, { label: 'Previous', isDisabled: page === 0, onClick: () => setPage(page - 1) })}
      ${h(Button, { label: 'Next', isDisabled: last === total, onClick: () => setPage(page + 1) })}
    </div>`;
}
