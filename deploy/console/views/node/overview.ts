import { h } from 'preact';
import type { NodeJson } from '#proto/api/docker.ts';
import type { LoadView } from '#proto/api/observing.ts';
import type { SizeView, VolumeView } from '#proto/api/volumes.ts';
import { useParameter } from '../../client/address.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { useLoad } from '../../client/use-load.ts';
import { objectHref } from '../../model/address.ts';
import { volumeState } from '../../model/lists/volumes.ts';
import { RESOURCES, type Resource, summaryOf, usageOf } from '../../model/node/node.ts';
import { type TaskRow, taskRows } from '../../model/node/tasks.ts';
import { Badge } from '../../parts/badge.ts';
import { Card, Facts } from '../../parts/card.ts';
import { Choice } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';
import { measuredSize } from '../../parts/size.ts';
import { Empty, loaded } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { Problems } from '../overview/problems.ts';

const TASK_COLUMNS: readonly Column<TaskRow>[] = [
  {
    heading: 'Task',
    cell: ({ name, service }) =>
      service ? html`<a href=${objectHref('service', service)}>${name}</a>` : name,
    sortBy: ({ name }) => name,
  },
  {
    heading: 'State',
    cell: ({ state, reason }) =>
      html`${h(Badge, state)}${reason && html`<div class="muted small">${reason}</div>`}`,
    sortBy: ({ state }) => state.text,
  },
  { heading: 'Image', cell: ({ image }) => html`<code>${image}</code>` },
  { heading: 'Since', cell: ({ since }) => h(Time, { at: since }), sortBy: ({ since }) => since },
];

const TASK_CHOICES = [
  { value: 'current', label: 'Current' },
  { value: 'all', label: 'Also ended' },
];

export function NodeOverview({ node }: { readonly node: NodeJson }): Content {
  const { name } = summaryOf(node);
  const problems = useStatus()?.Problems.filter(({ Type, Name }) => Type === 'node' && Name === name) ?? [];
  const load = useLoad()?.Nodes.find(({ ID }) => ID === node.ID) ?? {};
  const gauges = RESOURCES.map((resource) => gauge(resource, load));
  return html`
    ${problems.length > 0 && h(Problems, { problems })}
    ${node.Status.State !== 'down' && html`<div class="grid node-gauges">${gauges}</div>`}
    <div class="node-columns">
      ${h(Tasks, { node })}
      <div class="column">${h(Volumes, { node })}${h(Card, { title: 'Machine' }, h(Facts, { facts: factsOf(node) }))}</div>
    </div>`;
}

function gauge(resource: Resource, load: LoadView): Content {
  const usage = usageOf(resource, load);
  return html`
    <div class="card card-body">
      <h2>${resource}</h2>
      <p><b class="node-used">${usage?.used ?? '–'}</b> <span class="muted">${usage ? `of ${usage.total}` : 'not measured yet'}</span></p>
      ${h(Meter, { label: resource, value: usage?.percent ?? 0, max: 100 })}
    </div>`;
}

function factsOf(node: NodeJson): Record<string, Content> {
  const { id, release, labels, conditions } = summaryOf(node);
  const { OS, Architecture } = node.Description.Platform;
  const tags = labels.map((label) => html`<span class="tag">${label}</span>`);
  return {
    ID: html`<code>${id}</code>`,
    Platform: OS && `${OS}/${Architecture}`,
    Release: release,
    Joined: h(Time, { at: node.CreatedAt }),
    Labels: tags.length > 0 ? html`<div class="row">${tags}</div>` : 'none',
    Conditions: conditions.map(({ kind }) => kind).join(', ') || undefined,
  };
}

function Tasks({ node }: { readonly node: NodeJson }): Content {
  const [shown, setShown] = useParameter('tasks', 'current');
  const services = useStatus()?.Services;
  const filters = { node: [node.ID] };
  const tasks = useApi('GET /tasks', { query: { filters }, on: ['task'] });
  const table = loaded(services ? tasks : {}, (all) =>
    h(Table<TaskRow>, {
      label: 'Tasks',
      columns: TASK_COLUMNS,
      rows: taskRows(all, services ?? [], node.Status.State === 'down').filter(
        ({ hasEnded }) => shown === 'all' || !hasEnded,
      ),
      keyOf: ({ id }) => id,
      empty: h(Empty, { icon: 'service', title: 'No task runs here' }),
    }),
  );
  const actions = h(Choice, {
    label: 'Which tasks',
    value: shown,
    onChange: setShown,
    options: TASK_CHOICES,
  });
  return h(Card, { title: 'Tasks', actions, isFlush: true }, table);
}

function Volumes({ node }: { readonly node: NodeJson }): Content {
  const { name } = summaryOf(node);
  const volumes = useApi('GET /shoal/volumes', { on: ['volume', 'node'] });
  const itemsOf = (volume: VolumeView): Content[] => {
    const item = (mark: Content, size: SizeView): Content => html`
      <li class="row">
        <a href=${objectHref('volume', volume.Name)}><b>${volume.Name}</b></a>${mark}
        <span class="muted end">${measuredSize(size)}</span>
      </li>`;
    const copies = volume.Copies.filter(({ Node }) => Node === name).map((copy) =>
      item(html`<span class="tag">${copy.Kind}</span>`, copy),
    );
    return volume.NodeID === node.ID ? [item(h(Badge, volumeState(volume)), volume), ...copies] : copies;
  };
  const list = loaded(volumes, (all) => {
    const items = all.flatMap(itemsOf);
    return items.length > 0
      ? html`<ul class="column">${items}</ul>`
      : html`<p class="muted">No volume is here.</p>`;
  });
  return h(Card, { title: 'Volumes' }, list);
}
