import { h } from 'preact';
import { useParameter } from '../client/address.ts';
import type { Loading } from '../client/use-api.ts';
import { objectHref } from '../model/address.ts';
import { matchesFilter } from '../model/format.ts';
import { Card } from './card.ts';
import { Filter } from './field.ts';
import { type Content, html } from './html.ts';
import { Empty, loaded } from './states.ts';
import { type Column, Table } from './table.ts';

interface ListProps<Row> {
  readonly label: string;
  readonly result: Loading<readonly Row[]>;
  readonly columns: readonly Column<Row>[];
  readonly keyOf: (row: Row) => string;
  /** Returns the texts in which the filter looks. */
  readonly textsOf: (row: Row) => readonly (string | undefined)[];
  /** Shown if there are no rows, whatever the filter. */
  readonly empty: Content;
}

const NAMES_MAX = 3;

/** A card with the table of the rows that match `?q=`. */
export function List<Row>({ result, textsOf, empty, ...table }: ListProps<Row>): Content {
  const [filter] = useParameter('q');
  const show = (all: readonly Row[]): Content =>
    h(Table<Row>, {
      ...table,
      rows: all.filter((row) => matchesFilter(filter, ...textsOf(row))),
      empty: all.length === 0 ? empty : h(Empty, { title: 'Nothing matches the filter' }),
    });
  return h(Card, { isFlush: true }, loaded(result, show));
}

/** The input of `?q=`. */
export function ListFilter({ label }: { readonly label: string }): Content {
  const [value, onChange] = useParameter('q');
  return h(Filter, { label, value, onChange });
}

/** Returns the result with other data, such as rows made from the reply. */
export function withData<T, U>({ data, error }: Loading<T>, convert: (data: T) => U): Loading<U> {
  return { error, data: data === undefined ? undefined : convert(data) };
}

export function muted(text: string): Content {
  return html`<span class="muted">${text}</span>`;
}

/** A cell with a quiet second line. */
export function withDetail(main: Content, detail: Content): Content {
  return html`${main}${detail && html`<div class="list-detail muted small">${detail}</div>`}`;
}

/** Links to objects; beyond `max`, only their number. */
export function objectLinks(
  type: Parameters<typeof objectHref>[0],
  names: readonly string[],
  max = NAMES_MAX,
): Content {
  if (names.length === 0) return muted('–');
  const links = names
    .slice(0, max)
    .map((name, at) => html`${at > 0 && ', '}<a href=${objectHref(type, name)}>${name}</a>`);
  return html`${links}${names.length > max && muted(` and ${names.length - max} more`)}`;
}
