import { h } from 'preact';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { bytesText, numberText } from '../../model/format.ts';
import { changesBetween } from '../../model/service/revisions.ts';
import type { TaskRow } from '../../model/service/tasks.ts';
import { type Side, sideOf } from '../../model/service/traffic.ts';
import { ActionButton } from '../../parts/action.ts';
import { Card } from '../../parts/card.ts';
import { Differences } from '../../parts/differences.ts';
import { type Content, html } from '../../parts/html.ts';
import { type Column, Table } from '../../parts/table.ts';
import { promote } from './actions.ts';
import type { ServiceProps } from './context.ts';
import { useRequests } from './use-requests.ts';

type Row = Side & { readonly label: string };

const REQUESTS_COMPARED = 1_000;

function figure(
  heading: string,
  value: (side: Side) => number | undefined,
  format: (value: number) => string,
): Column<Row> {
  const cell = (side: Side): string => {
    const known = value(side);
    return known === undefined ? '–' : format(known);
  };
  return { heading, kind: 'number', cell };
}

const percentText = (value: number): string => `${numberText(value)} %`;
const OF_TASKS: readonly Column<Row>[] = [
  { heading: 'Tasks', cell: ({ label }) => label },
  { heading: 'Image', cell: ({ images }) => images },
  { heading: 'Running', cell: ({ running }) => running },
  figure('Mean CPU', ({ cpuPercent }) => cpuPercent, percentText),
  figure('Mean memory', ({ memoryBytes }) => memoryBytes, bytesText),
];
const OF_REQUESTS: readonly Column<Row>[] = [
  figure('Last requests', ({ requests }) => requests, numberText),
  figure('Status 5xx', ({ errorPercent }) => errorPercent, percentText),
  figure(
    'Median time',
    ({ medianMs }) => medianMs,
    (ms) => `${numberText(ms)} ms`,
  ),
];

/** The canaries of an update beside the other tasks, for the decision to promote them. */
export function Canary({
  service,
  project,
  tasks,
}: ServiceProps & { readonly tasks: readonly TaskRow[] }): Content {
  const { Name } = service.Spec;
  const hasRoutes = useApi('GET /shoal/routes', { query: { service: Name } }).data?.length;
  const log = useRequests(hasRoutes && may('logs', project) ? Name : undefined, REQUESTS_COMPARED).data;
  const startedMs = Date.parse(service.UpdateStatus?.StartedAt ?? '');
  const requests = log?.requests.filter(({ time }) => Date.parse(time) >= startedMs) ?? [];
  const current = tasks.filter(({ isCurrent }) => isCurrent);
  const others = current.filter(({ isCanary }) => !isCanary);
  const rows = [
    {
      label: 'Canaries',
      ...sideOf(
        current.filter(({ isCanary }) => isCanary),
        requests,
      ),
    },
    { label: 'Others', ...sideOf(others, requests) },
  ];
  const actions = h(ActionButton<object>, {
    ...{ label: 'Promote', kind: 'primary', right: 'deploy', project },
    action: () => promote(service, others.length),
  });
  const columns = log ? [...OF_TASKS, ...OF_REQUESTS] : OF_TASKS;
  const changes = changesBetween(service.PreviousSpec ?? service.Spec, service.Spec);
  return h(
    Card,
    { title: 'Canary', note: service.UpdateStatus?.Message, actions, isFlush: true },
    h(Table<Row>, { label: 'Canaries and other tasks', columns, rows, keyOf: ({ label }) => label }),
    changes.length > 0 && html`<div class="card-body service-trial">${h(Differences, { changes })}</div>`,
  );
}
