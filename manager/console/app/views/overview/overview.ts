import { h } from 'preact';
import type { ServiceStatusView } from '../../../../status/replies.ts';
import { useStatus } from '../../client/live.ts';
import { objectHref } from '../../model/address.ts';
import { serviceState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { Page } from '../../parts/page.ts';
import { loaded } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';

const COLUMNS: readonly Column<ServiceStatusView>[] = [
  {
    heading: 'Service',
    cell: ({ Name }) => html`<a href=${objectHref('service', Name)}>${Name}</a>`,
    sortBy: ({ Name }) => Name,
  },
  { heading: 'State', cell: ({ Health }) => h(Badge, serviceState(Health)) },
  { heading: 'Tasks', kind: 'number', cell: (row) => `${row.RunningTasks} of ${row.DesiredTasks}` },
];

export function Overview(): Content {
  const table = loaded({ data: useStatus() }, ({ Services }) =>
    h(Table<ServiceStatusView>, {
      label: 'Services',
      columns: COLUMNS,
      rows: Services,
      keyOf: ({ ID }) => ID,
    }),
  );
  return h(Page, { title: 'Overview' }, h(Card, { title: 'Services', isFlush: true }, table));
}
