import { h } from 'preact';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { objectHref } from '../../model/address.ts';
import { durationText } from '../../model/format.ts';
import { type Run, runRange, runState, runsOf } from '../../model/service/runs.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { type ServiceProps, useTaskList } from './context.ts';

const COLUMNS: readonly Column<Run>[] = [
  { heading: 'Started', cell: ({ Started }) => h(Time, { at: Started }) },
  { heading: 'Result', cell: (run) => html`${h(Badge, runState(run))} ${run.Error}` },
  {
    ...{ heading: 'Duration', kind: 'number' },
    cell: ({ Started, Ended }) => {
      const ms = Date.parse(Ended ?? '') - Date.parse(Started);
      return Number.isNaN(ms) ? '–' : ms < 1_000 ? 'under 1 s' : durationText(ms);
    },
  },
];

export function RunsTab(props: ServiceProps): Content {
  return h(props.service.Spec.Labels?.['shoal.schedule'] === undefined ? RunsOfTasks : ScheduledRuns, props);
}

function ScheduledRuns(props: ServiceProps): Content {
  const result = useApi('GET /shoal/services/{id}/schedule', {
    id: props.service.ID,
    on: ['service', 'task'],
  });
  return loaded(result, ({ Schedule, TimeZone, Suspended, Next, Runs }) => {
    const next = Suspended ? 'suspended' : html`next ${h(Time, { at: Next })}`;
    return runsCard(Runs, html`<code>${Schedule}</code> (${TimeZone}) · ${next}`, props);
  });
}

function RunsOfTasks(props: ServiceProps): Content {
  const isGlobal = props.service.Spec.Mode.GlobalJob !== undefined;
  return loaded(useTaskList(props.service), (tasks) =>
    runsCard(runsOf(tasks, isGlobal), 'Every update runs this job again', props),
  );
}

function runsCard(rows: readonly Run[], note: Content, { service, project }: ServiceProps): Content {
  const logs: Column<Run> = {
    ...{ heading: 'Links', kind: 'actions' },
    cell: (run) =>
      html`<a class="button quiet" href=${objectHref('service', service.Spec.Name, { tab: 'logs', ...runRange(run) })}>Logs</a>`,
  };
  const columns = may('logs', project) ? [...COLUMNS, logs] : COLUMNS;
  const empty = h(Empty, { icon: 'clock', title: 'It has not run yet' });
  return h(
    Card,
    { title: 'Runs', note, isFlush: true },
    h(Table<Run>, { label: 'Runs', columns, rows, keyOf: ({ Started }) => Started, empty }),
  );
}
