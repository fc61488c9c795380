import { h } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { LoadView, ServiceStatusView } from '#proto/api/observing.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { useLoad } from '../../client/use-load.ts';
import { objectHref } from '../../model/address.ts';
import { bytesText, numberText } from '../../model/format.ts';
import { tasksText } from '../../model/overview/summary.ts';
import { problemsOf } from '../../model/stack/deployments.ts';
import type { Box, Graph } from '../../model/stack/graph.ts';
import { graphOf } from '../../model/stack/graph.ts';
import type { Layout } from '../../model/stack/layout.ts';
import { layOut, pathText } from '../../model/stack/layout.ts';
import { serviceState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';
import { Empty, loaded, Skeleton } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Problems } from '../overview/problems.ts';
import { RunningDeployment } from './progress.ts';
import type { StackProps } from './props.ts';

interface Row extends ServiceStatusView {
  readonly image: string | undefined;
  readonly load: LoadView;
}

/** The state of a route also follows from its tasks, which change too often to reload it each time. */
const ROUTES_EVERY_MS = 10_000;

const COLUMNS: readonly Column<Row>[] = [
  {
    heading: 'Service',
    cell: ({ Name }) => html`<a href=${objectHref('service', Name)}>${Name}</a>`,
    sortBy: ({ Name }) => Name,
  },
  { heading: 'State', cell: ({ Health }) => h(Badge, serviceState(Health)) },
  { heading: 'Tasks', kind: 'number', cell: tasksText },
  { heading: 'Image', cell: ({ image }) => html`<code title=${image}>${image?.split('@')[0]}</code>` },
  loadColumn('CPU', 'CPUPercent', (percent) => `${numberText(percent)} %`),
  loadColumn('Memory', 'MemoryBytes', bytesText),
  loadColumn('Requests', 'RequestsPerSecond', (rate) => `${numberText(rate)}/s`),
];

function loadColumn(heading: string, field: keyof LoadView, format: (value: number) => string): Column<Row> {
  const cell = ({ load: { [field]: value }, RunningTasks }: Row): Content =>
    value !== undefined && RunningTasks > 0 && format(value);
  return { heading, kind: 'number', cell, sortBy: ({ load }) => load[field] ?? -1 };
}

/** What is wrong, what is being deployed, and what the stack consists of. */
export function Services({ stack }: StackProps): Content {
  const status = useStatus();
  const filters = { label: [`${STACK_LABEL}=${stack}`] };
  const services = useApi('GET /services', { query: { filters }, on: ['service'] });
  const routes = useApi('GET /shoal/routes', {
    query: { stack },
    on: ['service', 'node'],
    everyMs: ROUTES_EVERY_MS,
  });
  const volumes = useApi('GET /shoal/volumes', { on: ['volume', 'service', 'node'] });
  const load = useLoad();
  if (status === undefined || [routes, volumes].some(({ data, error }) => !data && !error))
    return h(Skeleton, {});
  const facts = { stack, states: status.Services, routes: routes.data ?? [], volumes: volumes.data ?? [] };
  const parts = loaded(services, (own) => {
    if (own.length === 0)
      return h(Card, {}, h(Empty, { icon: 'service', title: 'The stack has no services' }));
    const rows = status.Services.filter(({ Stack }) => Stack === stack).map((state) => ({
      ...state,
      image: own.find(({ Spec }) => Spec.Name === state.Name)?.Spec.TaskTemplate.ContainerSpec?.Image,
      load: load?.Services.find(({ ID }) => ID === state.ID) ?? {},
    }));
    const table = h(Table<Row>, { label: 'Services', columns: COLUMNS, rows, keyOf: ({ ID }) => ID });
    const graph = h(StackGraph, { graph: graphOf({ ...facts, services: own }) });
    return [
      h(Card, { title: 'What needs what', note: 'Routes, services and volumes', isFlush: true }, graph),
      h(Card, { title: 'Services', isFlush: true }, table),
    ];
  });
  const problems = problemsOf(stack, status.Problems);
  const running = status.Deployments.filter(({ Stack }) => Stack === stack);
  return [
    problems.length > 0 && h(Problems, { problems }),
    running.map(({ Number: number }) => h(RunningDeployment, { key: number, stack, number })),
    parts,
  ];
}

/** The part of a column that a box fills. The rest is for the edges. */
const BOX_WIDTH = 0.8;
/** More lines are too many to follow. Such a stack is shown as on a phone: each box says what it needs. */
const EDGES_MAX = 120;

/** Boxes that are links, joined by lines. Those without a line stand below. Screen readers get the lines as words. */
function StackGraph({ graph: { boxes, needs } }: { readonly graph: Graph }): Content {
  const [pointed, setPointed] = useState<string>();
  const isDrawn = needs.length <= EDGES_MAX;
  const entries = new Set(boxes.filter(({ kind }) => kind === 'route').map(({ id }) => id));
  const layout = useMemo(() => layOut(isDrawn ? needs : [], entries), [JSON.stringify(needs)]);
  const textsOf = Map.groupBy(needs, ({ from }) => from);
  const targets = new Set(layout.paths.map(({ to }) => to));
  const itemOf = (box: Box, style?: object): Content => {
    const [enter, leave] = [() => setPointed(box.id), () => setPointed(undefined)];
    return html`
      <li key=${box.id} style=${style} class=${targets.has(box.id) ? 'needed' : ''}
        onMouseEnter=${enter} onMouseLeave=${leave} onFocusIn=${enter} onFocusOut=${leave}>
        ${boxLink(
          box,
          (textsOf.get(box.id) ?? []).map(({ text }) => text),
        )}
      </li>`;
  };
  const placed = [...layout.places].map(([id, { column, y }]) =>
    itemOf(boxes.find((box) => box.id === id) as Box, { '--column': column, '--y': y }),
  );
  const loose = boxes.filter(({ id }) => !layout.places.has(id)).map((box) => itemOf(box));
  const size = { '--columns': layout.columns - 1 + BOX_WIDTH, '--rows': layout.height, '--box': BOX_WIDTH };
  const drawing = html`
    <div class="graph-drawing" style=${size}>${lines(layout, pointed)}<ul aria-label="Connected parts">${placed}</ul></div>`;
  return html`
    <div class="graph">
      ${placed.length > 0 && drawing}
      ${loose.length > 0 && html`<ul class="graph-loose" aria-label="Parts">${loose}</ul>`}
    </div>`;
}

function boxLink({ kind, name, href, state, detail }: Box, needs: readonly string[]): Content {
  return html`
    <a class="graph-box graph-${kind} tone-${state.tone}" href=${href} title=${[name, ...needs].join('\n')}>
      <span class="graph-name">${icon(kind)}<span class="unseen">${kind} </span><b>${name}</b></span>
      <span class="graph-state">${h(Badge, state)}<span class="muted small">${detail}</span></span>
      ${needs.map((text) => html`<span class="graph-need muted small">${text}</span>`)}
    </a>`;
}

function lines({ columns, height, paths }: Layout, pointed: string | undefined): Content {
  const drawn = paths.map(
    ({ from, to, places }) =>
      html`<path class=${from === pointed || to === pointed ? 'pointed' : ''} d=${pathText(places, BOX_WIDTH)} />`,
  );
  return html`<svg viewBox="0 0 ${columns - 1 + BOX_WIDTH} ${height}" preserveAspectRatio="none" aria-hidden="true">${drawn}</svg>`;
}
