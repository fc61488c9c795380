import { h } from 'preact';
import type { NodeJson } from '#proto/api/docker.ts';
import type { DiskItem, DiskUsage } from '#proto/api/node.ts';
import { DISK_PART_NAMES, DISK_PARTS } from '#proto/api/node.ts';
import { inodeWarningOf } from '#proto/text/inodes.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { hrefOf } from '../../model/address.ts';
import { bytesText } from '../../model/format.ts';
import { summaryOf } from '../../model/node/node.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import type { Content } from '../../parts/html.ts';
import { html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { Empty, Forbidden, loaded } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Table } from '../../parts/table.ts';
import { LoadCharts } from '../service/load-charts.ts';
import { availabilityButtons } from './actions.ts';
import { NodeLoss } from './loss.ts';
import { NodeOverview } from './overview.ts';
import { RebootBadge } from './reboot.ts';

const TABS = [
  { id: 'overview', label: 'Overview', view: NodeOverview, right: 'view' },
  { id: 'charts', label: 'Charts', view: NodeCharts, right: 'view' },
  { id: 'disk', label: 'Disk', view: NodeDisk, right: 'administer' },
  { id: 'loss', label: 'If it went down', view: NodeLoss, right: 'deploy' },
] as const;

/** `name` is a node's name or its id. */
export function NodePage({ name, query }: ViewProps): Content {
  const result = useApi('GET /nodes/{id}', { id: name, on: ['node'] });
  const live = useStatus()?.Nodes;
  const summary = result.data && summaryOf(result.data, live);
  const page = {
    title: summary?.name ?? name,
    crumbs: [{ label: 'Nodes', href: hrefOf(['nodes']) }],
    badge: summary && [h(Badge, summary.state), h(RebootBadge, { id: summary.id })],
    subtitle: [summary?.role, summary?.address].filter(Boolean).join(' · '),
    actions: result.data && availabilityButtons(result.data, name),
  };
  const { id: current, view, right } = TABS.find(({ id }) => id === query.tab) ?? TABS[0];
  const tabs = TABS.filter((tab) => may(tab.right));
  return h(
    Page,
    page,
    loaded(result, (node) => [h(Tabs, { tabs, current }), may(right) ? h(view, { node }) : h(Forbidden, {})]),
  );
}

function NodeCharts({ node }: { readonly node: NodeJson }): Content {
  return h(LoadCharts, { kind: 'node', id: node.ID });
}

const COLUMNS: readonly Column<DiskItem>[] = [
  {
    heading: 'Item',
    cell: ({ Name, Part }) => html`${Name} <span class="tag nowrap">${DISK_PART_NAMES[Part]}</span>`,
  },
  { heading: 'Size', kind: 'number', cell: ({ Size }) => bytesText(Size) },
  {
    heading: 'To free it',
    cell: ({ Command: text }) =>
      text ? h(Command, { text }) : html`<span class="muted">A container uses it.</span>`,
  },
];

/** The node walks through its files for this, so it is asked only once. */
function NodeDisk({ node }: { readonly node: NodeJson }): Content {
  const disks = useApi('GET /shoal/disks', { query: { node: node.ID } });
  return loaded(disks, ({ Nodes: [disk], Missing: [missing] }) =>
    disk
      ? [partsCard(disk), largestCard(disk)]
      : h(
          Card,
          {},
          h(Empty, { icon: 'warning', title: 'The node has not responded' }, html`<p>${missing?.Error}</p>`),
        ),
  );
}

function partsCard(disk: DiskUsage): Content {
  const { Path, Free, Parts } = disk;
  const warning = inodeWarningOf(disk);
  const parts = DISK_PARTS.filter((part) => Parts[part] > 0).sort((a, b) => Parts[b] - Parts[a]);
  const used = parts.reduce((sum, part) => sum + Parts[part], 0);
  const bars = parts.map((part) => {
    const meter = h(Meter, { label: DISK_PART_NAMES[part], value: Parts[part], max: used, tone: 'busy' });
    return html`<dt>${DISK_PART_NAMES[part]}</dt><dd>${meter}<span>${bytesText(Parts[part])}</span></dd>`;
  });
  return h(
    Card,
    { title: 'What fills the disk', note: `${bytesText(used)} used, ${bytesText(Free)} free` },
    warning && html`<p><strong>${warning}</strong></p>`,
    html`<dl class="node-disk">${bars}</dl>`,
    html`<p class="muted small">The file system of <code>${Path}</code>. “Other” includes the files outside that directory.</p>`,
  );
}

function largestCard({ Largest }: DiskUsage): Content {
  const note = 'The commands delete data. Run them on the node, and “docker service” on a manager.';
  const table = h(Table<DiskItem>, {
    label: 'Largest items',
    columns: COLUMNS,
    rows: Largest,
    keyOf: ({ Part, Name }) => `${Part} ${Name}`,
  });
  return Largest.length > 0 && h(Card, { title: 'Largest items', note, isFlush: true }, table);
}
