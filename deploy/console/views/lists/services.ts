import { h } from 'preact';
import { useMemo } from 'preact/hooks';
import type { LoadView, ServiceStatusView } from '#proto/api/observing.ts';
import { useParameter } from '../../client/address.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { useLoad } from '../../client/use-load.ts';
import { objectHref } from '../../model/address.ts';
import { bytesText, matchesFilter, numberText } from '../../model/format.ts';
import { healthRank, tasksText } from '../../model/overview/summary.ts';
import { serviceState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { Choice, Filter } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Page } from '../../parts/page.ts';
import { Empty, Skeleton } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { FirstStack } from '../overview/first-stack.ts';

interface Row extends ServiceStatusView {
  readonly image: string;
  readonly load: LoadView;
}

const SHOWN = [
  { value: 'all', label: 'All' },
  { value: 'problems', label: 'With problems' },
];

function loadColumn(heading: string, key: keyof LoadView, format: (value: number) => string): Column<Row> {
  const cell = ({ load }: Row): Content => (load[key] === undefined ? undefined : format(load[key]));
  return { heading, kind: 'number', cell, sortBy: ({ load }) => load[key] ?? -1 };
}

const COLUMNS: readonly Column<Row>[] = [
  {
    heading: 'Service',
    cell: ({ Name }) => html`<a href=${objectHref('service', Name)}>${Name}</a>`,
    sortBy: ({ Name }) => Name,
  },
  {
    heading: 'State',
    cell: ({ Health }) => h(Badge, serviceState(Health)),
    sortBy: ({ Health }) => healthRank(Health),
  },
  {
    heading: 'Stack',
    cell: ({ Stack }) => Stack && html`<a href=${objectHref('stack', Stack)}>${Stack}</a>`,
    sortBy: ({ Stack = '' }) => Stack,
  },
  {
    heading: 'Image',
    cell: ({ image }) => html`<span class="mono muted">${image}</span>`,
    sortBy: ({ image }) => image,
  },
  { heading: 'Tasks', kind: 'number', cell: tasksText, sortBy: ({ RunningTasks }) => RunningTasks },
  loadColumn('CPU', 'CPUPercent', (percent) => `${percent.toFixed(1)} %`),
  loadColumn('Memory', 'MemoryBytes', bytesText),
  loadColumn('Requests', 'RequestsPerSecond', (rate) => `${numberText(rate)}/s`),
];

function useRows(): readonly Row[] | undefined {
  const services = useStatus()?.Services;
  const specs = useApi('GET /services', { on: ['service'] }).data;
  const load = useLoad();
  return useMemo(() => {
    const images = new Map(
      specs?.map(({ ID, Spec }) => [ID, Spec.TaskTemplate.ContainerSpec.Image.split('@')[0]]),
    );
    const loads = new Map(load?.Services.map((each) => [each.ID, each]));
    return services?.map((each) => ({
      ...each,
      image: images.get(each.ID) ?? '',
      load: (each.RunningTasks > 0 && loads.get(each.ID)) || {},
    }));
  }, [services, specs, load]);
}

export function Services(): Content {
  const all = useRows();
  const [filter, setFilter] = useParameter('q');
  const [shown, setShown] = useParameter('show', 'all');
  if (all === undefined || all.length === 0)
    return h(Page, { title: 'Services' }, all ? h(FirstStack, {}) : h(Skeleton, {}));
  const rows = all
    .filter(({ Health }) => shown !== 'problems' || Health === 'failing' || Health === 'degraded')
    .filter(({ Name, Stack, Project, Health, image }) =>
      matchesFilter(filter, Name, Stack, Project, Health, image),
    );
  const actions = [
    h(Choice, { label: 'Services to show', options: SHOWN, value: shown, onChange: setShown }),
    h(Filter, { label: 'Filter services', value: filter, onChange: setFilter }),
  ];
  const empty = h(Empty, { title: 'No service matches' });
  const table = h(Table<Row>, { label: 'Services', columns: COLUMNS, rows, keyOf: ({ ID }) => ID, empty });
  return h(Page, { title: 'Services', actions }, h(Card, { isFlush: true }, table));
}
