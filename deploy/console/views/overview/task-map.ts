import { h } from 'preact';
import type { ClusterLoadView, LoadView } from '#proto/api/observing.ts';
import { useParameter } from '../../client/address.ts';
import { useLive } from '../../client/live.ts';
import { objectHref } from '../../model/address.ts';
import { counted, matchesFilter } from '../../model/format.ts';
import type { LiveNode } from '../../model/live.ts';
import { type Resource, type Usage, usageOf } from '../../model/node/node.ts';
import {
  isChanging,
  markOf,
  marksText,
  mostTelling,
  newestVersions,
  TASK_MARKS,
  type TaskGroup,
  taskGroups,
} from '../../model/overview/task-map.ts';
import { nodeState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { Filter } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';
import { Empty, Notice } from '../../parts/states.ts';
import { DenseMap } from './dense-map.ts';

/** More nodes are drawn on a canvas, without names. */
const NAMED_NODES_MAX = 24;
const GROUPS_MAX = 12;
const MARKS_MAX = 20;

const LEGEND = html`
  <ul class="row muted small map-legend">${TASK_MARKS.map((mark) => html`<li><i class="mark ${mark}" />${mark}</li>`)}</ul>`;

/** The nodes with their tasks, as they are now. */
export function TaskMap({ load }: { readonly load: ClusterLoadView | undefined }): Content {
  const { nodes, tasks, tasksByNode, status, isPartial } = useLive();
  const [filter, setFilter] = useParameter('q');
  const services = status?.Services ?? [];
  const newest = newestVersions(services, tasks.values());
  const names = new Map(services.map(({ ID, Name }) => [ID, Name]));
  const groupsOn = (id: string, isDown: boolean): TaskGroup[] =>
    taskGroups(tasksByNode.get(id) ?? [], names, (task) => markOf(task, isDown, newest));
  const shown = nodes.filter((node) => matchesFilter(filter, node.Name, node.Role, nodeState(node).text));
  const isDense = shown.length > NAMED_NODES_MAX;
  const tiles = (isDense ? [] : shown).map((node) =>
    nodeTile(
      node,
      groupsOn(node.ID, node.State === 'down'),
      load?.Nodes.find(({ ID }) => ID === node.ID),
    ),
  );
  const waiting = groupsOn('', false);
  const hasFilter = nodes.length > NAMED_NODES_MAX || filter !== '';
  return h(
    Card,
    {
      title: 'Nodes and tasks',
      actions: hasFilter && h(Filter, { label: 'Filter nodes', value: filter, onChange: setFilter }),
    },
    isPartial && h(Notice, { tone: 'neutral' }, 'The cluster has too many tasks to show them all.'),
    shown.length === 0 && h(Empty, { title: 'No node matches' }),
    isDense && h(DenseMap, { nodes: shown, tasksByNode, newest }),
    html`<ul class="node-tiles">${tiles}${waiting.length > 0 && waitingTile(waiting)}</ul>`,
    LEGEND,
  );
}

function nodeTile(node: LiveNode, groups: readonly TaskGroup[], load: LoadView | undefined): Content {
  const state = nodeState(node);
  const meter = (resource: Resource, text: (usage: Usage) => string): Content => {
    const usage = load && usageOf(resource, load);
    const label = `${resource} of ${node.Name}`;
    return html`<div>${usage ? text(usage) : resource}${h(Meter, { label, value: usage?.percent ?? 0, max: 100 })}</div>`;
  };
  const meters = html`
    <div class="node-load muted small">
      ${meter('CPU', ({ used, total }) => `${used} of ${total}`)}${meter('Memory', ({ percent }) => `Memory ${Math.round(percent)} %`)}
    </div>`;
  return html`
    <li key=${node.ID} class="node-tile tone-${state.tone}">
      <div class="row">
        <a href=${objectHref('node', node.Name)}><b>${node.Name}</b></a><span class="muted small">${node.Role}</span>
        <span class="end">${h(Badge, state)}</span>
      </div>
      ${groupList(groups)}
      ${node.State === 'ready' && meters}
    </li>`;
}

function waitingTile(groups: readonly TaskGroup[]): Content {
  return html`<li key="" class="node-tile tone-neutral"><b>Waiting for a node</b>${groupList(groups)}</li>`;
}

function groupList(groups: readonly TaskGroup[]): Content {
  const shown = mostTelling(groups, GROUPS_MAX, ({ tasks }) => tasks.some(({ mark }) => isChanging(mark)));
  const rest = groups.length - shown.length;
  return html`
    <ul class="task-groups">
      ${shown.map(groupItem)}
      ${rest > 0 && html`<li class="muted">and ${counted(rest, 'other service')}</li>`}
      ${groups.length === 0 && html`<li class="muted">no tasks</li>`}
    </ul>`;
}

function groupItem({ service, tasks }: TaskGroup): Content {
  const text = marksText(tasks.map(({ mark }) => mark));
  const marks = mostTelling(tasks, MARKS_MAX, ({ mark }) => isChanging(mark)).map(
    ({ id, mark }) => html`<i key=${id} class="mark ${mark}" />`,
  );
  return html`
    <li key=${service}>
      <a href=${objectHref('service', service)}>${service}</a>
      <span class="marks" role="img" aria-label=${text} title=${text}>${marks}${tasks.length > MARKS_MAX && `+${tasks.length - MARKS_MAX}`}</span>
    </li>`;
}
