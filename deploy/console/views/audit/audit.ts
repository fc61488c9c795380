import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { AuditView } from '#proto/api/observing.ts';
import { gapsOf } from '#proto/text/audit.ts';
import { address, setQuery } from '../../client/address.ts';
import { useApi } from '../../client/use-api.ts';
import { hrefOf, type Query, queryText } from '../../model/address.ts';
import {
  type AuditFilters,
  type AuditPage,
  auditCommand,
  auditFilters,
  auditPage,
  olderPage,
  PAGE_RECORDS,
  recordsOfPage,
  resultState,
  withoutExecStarts,
} from '../../model/lists/audit.ts';
import { Badge } from '../../parts/badge.ts';
import { Button } from '../../parts/button.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { Choice, Field } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { muted, withDetail } from '../../parts/list.ts';
import { Page, type ViewProps } from '../../parts/page.ts';
import { Empty, loaded, Notice } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';

type Row = AuditView['Records'][number] & { readonly key: string };

/** Records are files of the managers, whose changes are not announced. */
const RELOAD_MS = 30_000;
/** Only longer names are broken over lines. */
const WHOLE_CHARS_MAX = 24;
const PERIODS = [{ value: '', label: 'All' }, '1h', '24h', '7d', '30d'];
const RESULTS = [{ value: '', label: 'all' }, 'ok', 'failed', 'refused'];

const COLUMNS: readonly Column<Row>[] = [
  {
    heading: 'Action',
    cell: ({ Action, Count }) =>
      html`${narrowing('action', Action)}${Count !== undefined && muted(` × ${Count}`)}`,
  },
  { heading: 'Object', cell: (row) => withDetail(narrowing('object', row.Object), row.Roles) },
  { heading: 'Project', cell: ({ Project }) => narrowing('project', Project) },
  { heading: 'User', cell: ({ User }) => narrowing('user', User) },
  { heading: 'Result', cell: (row) => h(Badge, resultState(row)) },
  {
    heading: 'Through',
    cell: ({ Address, Node }) => muted(Address === '' ? Node : `${Node} from ${Address}`),
  },
  { heading: 'Time', cell: (row) => h(Time, { at: row.Time }) },
];

function hrefWith(changes: Query): string {
  return hrefOf(['audit'], { ...address.value.query, skip: undefined, ...changes });
}

/** A link that adds its text to the filters. */
function narrowing(filter: keyof AuditFilters, text: string): Content {
  return text === ''
    ? muted('–')
    : html`<a class=${text.length <= WHOLE_CHARS_MAX ? 'nowrap' : ''} href=${hrefWith({ [filter]: text })}>${text}</a>`;
}

/** The filters apply when the form is sent, because each search reads the files of all managers. */
function FilterForm({ filters }: { readonly filters: AuditFilters }): Content {
  const [draft, setDraft] = useState<Partial<AuditFilters>>({});
  const bound = (key: keyof AuditFilters) => ({
    value: draft[key] ?? filters[key],
    onChange: (value: string) => setDraft((old) => ({ ...old, [key]: value })),
  });
  const apply = (event: Event): void => {
    event.preventDefault();
    setQuery({ ...draft, until: undefined });
  };
  return html`
    <form class="list-filters" aria-label="Filters" onSubmit=${apply}>
      ${h(Field, { label: 'Action', placeholder: 'such as remove', ...bound('action') })}
      ${h(Field, { label: 'Object', ...bound('object') })}
      ${h(Field, { label: 'Project', ...bound('project') })}
      ${h(Field, { label: 'User', ...bound('user') })}
      ${h(Field, { label: 'Result', options: RESULTS, ...bound('result') })}
      ${h(Button, { label: 'Filter', icon: 'search' })}
    </form>`;
}

function records(view: AuditView, filters: AuditFilters, page: AuditPage): Content {
  const { Records, More } = view;
  const rows = withoutExecStarts(recordsOfPage(Records, page))
    .map((record, at) => ({ ...record, key: `${at} ${record.Time}` }))
    .reverse();
  const empty = h(Empty, { icon: 'audit', title: 'No record matches' });
  return html`
    ${gapsOf(view).map(({ text, isWarning }) => h(Notice, { tone: isWarning ? 'warning' : 'neutral' }, text.replace(/^t/, 'T')))}
    ${h(Card, { isFlush: true }, h(Table<Row>, { label: 'Audit records', columns: COLUMNS, rows, keyOf: ({ key }) => key, empty }))}
    <div class="row">
      ${filters.until !== '' && html`<a class="button" href=${hrefWith({ until: undefined })}>Newest records</a>`}
      ${More && html`<a class="button" href=${hrefWith({ ...olderPage(Records) })}>Older records</a>`}
      <div class="end">${h(Command, { text: auditCommand(filters) })}</div>
    </div>`;
}

export function Audit({ query }: ViewProps): Content {
  const filters = auditFilters(query);
  const search = queryText(filters);
  const page = auditPage(query);
  const limit = `${PAGE_RECORDS + page.skip}`;
  const result = useApi('GET /shoal/audit', { query: { ...filters, limit }, everyMs: RELOAD_MS });
  const actions = html`
    ${search !== '' && html`<a class="button quiet" href=${hrefOf(['audit'])}>Clear filters</a>`}
    ${h(Choice, { label: 'Period', options: PERIODS, value: query.since ?? '', onChange: (since) => setQuery({ since, until: undefined }) })}`;
  return h(
    Page,
    { title: 'Audit', subtitle: 'Who has changed what, logged in, or been refused.', actions },
    h(FilterForm, { key: search, filters }),
    loaded(result, (view) => records(view, filters, page)),
  );
}
