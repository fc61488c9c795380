import { h } from 'preact';
import type { NodeJson } from '#proto/api/docker.ts';
import { DISK_PART_NAMES, DISK_PARTS, type DiskItem, type DiskUsage } from '#proto/api/node.ts';
import { useApi } from '../../client/use-api.ts';
import { bytesText } from '../../model/format.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';
import { Empty, loaded } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';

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
export function NodeDisk({ node }: { readonly node: NodeJson }): Content {
  const disks = useApi('GET /shoal/disks', { query: { node: node.ID } });
  return loaded(disks, ({ Nodes: [disk], Missing: [missing] }) =>
    disk
      ? [partsCard(disk), largestCard(disk)]
      : h(
          Card,
          {},
          h(Empty, { icon: 'warning', title: 'The node has not answered' }, html`<p>${missing?.Error}</p>`),
        ),
  );
}

function partsCard({ Path, Free, Parts }: DiskUsage): Content {
  const parts = DISK_PARTS.filter((part) => Parts[part] > 0).sort((a, b) => Parts[b] - Parts[a]);
  const used = parts.reduce((sum, part) => sum + Parts[part], 0);
  const bars = parts.map((part) => {
    const meter = h(Meter, { label: DISK_PART_NAMES[part], value: Parts[part], max: used, tone: 'busy' });
    return html`<dt>${DISK_PART_NAMES[part]}</dt><dd>${meter}<span>${bytesText(Parts[part])}</span></dd>`;
  });
  return h(
    Card,
    { title: 'What fills the disk', note: `${bytesText(used)} used, ${bytesText(Free)} free` },
    html`<dl class="node-disk">${bars}</dl>`,
    html`<p class="muted small">The file system of <code>${Path}</code>. “Other” includes the files outside that folder.</p>`,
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
