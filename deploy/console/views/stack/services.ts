import { h } from 'preact';
import type { LoadView, ServiceStatusView } from '#proto/api/observing.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { useLoad } from '../../client/use-load.ts';
import { objectHref } from '../../model/address.ts';
import { bytesText, numberText } from '../../model/format.ts';
import { tasksText } from '../../model/overview/summary.ts';
import { problemsOf } from '../../model/stack/deployments.ts';
import { graphOf } from '../../model/stack/graph.ts';
import { serviceState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded, Skeleton } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Problems } from '../overview/problems.ts';
import { StackGraph } from './graph.ts';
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
