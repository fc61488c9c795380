import { h } from 'preact';
import { useMemo } from 'preact/hooks';
import { useParameter } from '../../client/address.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { useLoad } from '../../client/use-load.ts';
import { counted } from '../../model/format.ts';
import {
  isNodeMatch,
  type NodeRow,
  nodeRows,
  RESOURCES,
  type Resource,
  usageOf,
} from '../../model/node/node.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { Filter } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';
import { Page } from '../../parts/page.ts';
import { Empty, loaded } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { joinButton } from './actions.ts';
import { RebootBadge } from './reboot.ts';

const COLUMNS: readonly Column<NodeRow>[] = [
  {
    heading: 'Node',
    cell: ({ name, href, address }) =>
      html`<a href=${href}>${name}</a><div class="node-address muted small">${address}</div>`,
    sortBy: ({ name }) => name,
  },
  { heading: 'State', cell: stateCell, sortBy: ({ state }) => state.text },
  {
    heading: 'Role',
    cell: ({ role }) => html`<span class="tag nowrap">${role}</span>`,
    sortBy: ({ role }) => role,
  },
  {
    heading: 'Tasks',
    kind: 'number',
    cell: ({ load }) => load.Tasks,
    sortBy: ({ load }) => load.Tasks ?? -1,
  },
  ...RESOURCES.map(usageColumn),
  { heading: 'Release', cell: ({ release }) => release, sortBy: ({ release }) => release ?? '' },
];

function stateCell({ id, state, conditions }: NodeRow): Content {
  const badges = conditions.map(({ kind }) => h(Badge, { tone: 'warning', text: kind }));
  return html`<div class="row">${h(Badge, state)}${h(RebootBadge, { id })}${badges}</div>`;
}

function usageColumn(resource: Resource): Column<NodeRow> {
  const cell = ({ name, load }: NodeRow): Content => {
    const usage = usageOf(resource, load);
    if (usage === undefined) return undefined;
    const meter = h(Meter, { label: `${resource} of ${name}`, value: usage.percent, max: 100 });
    return html`<div class="node-usage"><span class="small">${usage.used} of ${usage.total}</span>${meter}</div>`;
  };
  return { heading: resource, cell, sortBy: ({ load }) => usageOf(resource, load)?.percent ?? -1 };
}

export function Nodes(): Content {
  const [filter, setFilter] = useParameter('q');
  const nodes = useApi('GET /nodes', { on: ['node'] });
  const load = useLoad();
  const live = useStatus()?.Nodes;
  const all = useMemo(() => nodeRows(nodes.data ?? [], load?.Nodes ?? [], live), [nodes.data, load, live]);
  const states = [...Map.groupBy(all, ({ state }) => state.text)].map(
    ([text, { length }]) => `${length} ${text}`,
  );
  const table = loaded(nodes, () =>
    h(Table<NodeRow>, {
      label: 'Nodes',
      columns: COLUMNS,
      rows: all.filter((node) => isNodeMatch(filter, node)),
      keyOf: ({ id }) => id,
      empty: h(Empty, { title: 'No node matches the filter' }),
    }),
  );
  return h(
    Page,
    {
      title: 'Nodes',
      subtitle: nodes.data && `${counted(all.length, 'node')}: ${states.join(', ')}`,
      actions: joinButton(),
    },
    html`<div class="row">${h(Filter, { label: 'Filter by name, state or label', value: filter, onChange: setFilter })}</div>`,
    h(Card, { isFlush: true }, table),
  );
}
