import { type ComponentType, h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { EventJson, ServiceJson } from '#proto/api/docker.ts';
import type { ServiceStatusView } from '#proto/api/observing.ts';
import { useParameter } from '../../client/address.ts';
import { asApiError, jsonLines } from '../../client/api.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { hrefOf, objectHref } from '../../model/address.ts';
import { counted, durationText } from '../../model/format.ts';
import { unixSeconds } from '../../model/logs.ts';
import { marksOf } from '../../model/service/charts.ts';
import type { RevisionRow } from '../../model/service/revisions.ts';
import { outcomeState, revisionRows } from '../../model/service/revisions.ts';
import type { Run } from '../../model/service/runs.ts';
import { runRange, runState, runsOf } from '../../model/service/runs.ts';
import { imageText, isJob } from '../../model/service/summary.ts';
import { serviceState } from '../../model/tones.ts';
import { ActionButton } from '../../parts/action.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { Differences } from '../../parts/differences.ts';
import { type Content, html } from '../../parts/html.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { Empty, loaded, Notice, Skeleton } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { LogViewer } from '../logs/viewer.ts';
import { restore, ServiceActions } from './actions.ts';
import { ConnectionsTab } from './connections.ts';
import type { ServiceProps } from './context.ts';
import { useTaskList } from './context.ts';
import { DEFAULT_RANGE, LoadCharts } from './load-charts.ts';
import { OverviewTab } from './overview.ts';
import { RequestsTab } from './requests.ts';
import { TerminalTab } from './terminal.ts';

interface Tab {
  readonly id: string;
  readonly label: string;
  readonly view: ComponentType<ServiceProps>;
  readonly isShown?: (props: ServiceProps) => boolean;
}

const OVERVIEW: Tab = { id: 'overview', label: 'Overview', view: OverviewTab };
const TABS: readonly Tab[] = [
  OVERVIEW,
  { id: 'runs', label: 'Runs', view: RunsTab, isShown: ({ service }) => isJob(service.Spec) },
  {
    ...{ id: 'logs', label: 'Logs', isShown: ({ project }) => may('logs', project) },
    view: ({ service }) => h(LogViewer, { names: [service.Spec.Name] }),
  },
  { id: 'charts', label: 'Charts', view: ({ service }) => h(ChartsTab, { name: service.Spec.Name }) },
  { id: 'requests', label: 'Requests', view: RequestsTab, isShown: ({ service }) => !isJob(service.Spec) },
  { id: 'connections', label: 'Connections', view: ConnectionsTab },
  { id: 'revisions', label: 'Revisions', view: RevisionsTab },
  { id: 'terminal', label: 'Terminal', view: TerminalTab, isShown: ({ project }) => may('exec', project) },
];
const SERVICES = { label: 'Services', href: hrefOf(['services']) };

export function Service({ name, query }: ViewProps): Content {
  const result = useApi('GET /services/{id}', { id: name, on: ['service'] });
  const status = useStatus()?.Services.find(({ ID }) => ID === result.data?.ID);
  if (result.error?.status === 404) return h(Removed, { name, query });
  if (result.data !== undefined && status !== undefined) return existing(result.data, status, query['tab']);
  return h(
    Page,
    { title: name, crumbs: [SERVICES] },
    loaded(result, () => h(Skeleton, {})),
  );
}

function existing(service: ServiceJson, status: ServiceStatusView, wanted: string | undefined): Content {
  const { Name, Stack, Project, Health, RunningTasks, DesiredTasks } = status;
  const props = { service, project: Project };
  const tabs = TABS.filter(({ isShown }) => isShown?.(props) ?? true);
  const tab = tabs.find(({ id }) => id === wanted) ?? OVERVIEW;
  const count = isJob(service.Spec) ? 'job' : `${RunningTasks} of ${counted(DesiredTasks, 'task')} running`;
  const header = {
    title: Name,
    crumbs: [SERVICES, ...(Stack === undefined ? [] : [{ label: Stack, href: objectHref('stack', Stack) }])],
    badge: h(Badge, serviceState(Health)),
    subtitle: html`${count} · <span class="mono">${imageText(service.Spec.TaskTemplate.ContainerSpec.Image)}</span>`,
    actions: h(ServiceActions, props),
  };
  return h(Page, header, h(Tabs, { tabs, current: tab.id }), h(tab.view, props));
}

/** Logs and load outlast their service. */
function Removed({ name, query }: ViewProps): Content {
  const tabs = [...(may('logs') ? [{ id: 'logs', label: 'Logs' }] : []), { id: 'charts', label: 'Charts' }];
  const current = may('logs') && query['tab'] !== 'charts' ? 'logs' : 'charts';
  return h(
    Page,
    { title: name, crumbs: [SERVICES], badge: h(Badge, { tone: 'neutral', text: 'not found' }) },
    h(
      Notice,
      { tone: 'neutral' },
      'None of your services has this name. If one was removed, here is what is kept of it.',
    ),
    h(Tabs, { tabs, current }),
    current === 'logs' ? h(LogViewer, { names: [name] }) : h(ChartsTab, { name }),
  );
}

/** `error` tells why newer events are missing. */
interface TaskEvents {
  readonly events: readonly EventJson[];
  readonly error?: string;
}

/** More marks than this would only fill the chart. The line of restarts counts all. */
const EVENTS_MAX = 200;

/** The load of a service, also of a removed one, with its deployments and crashes. */
function ChartsTab({ name }: { readonly name: string }): Content {
  const [since] = useParameter('since', DEFAULT_RANGE);
  const revisions = useApi('GET /shoal/services/{id}/revisions', { id: name, on: ['service'] });
  const { events, error } = useFailures(name, since);
  const legend = html`
    <span class="service-mark tone-neutral">Deployment</span>
    <span class="service-mark tone-error">Failed task${error !== undefined && ` (incomplete: ${error})`}</span>`;
  return h(LoadCharts, {
    kind: 'service',
    id: name,
    marks: marksOf(revisions.data ?? [], events),
    legend,
  });
}

function useFailures(name: string, since: string): TaskEvents {
  const [state, setState] = useState<TaskEvents>({ events: [] });
  useEffect(() => {
    const ended = new AbortController();
    const filters = { type: ['task'], service: [name], event: ['fail', 'reject'] };
    const query = { since: unixSeconds(since, Date.now()), filters };
    const follow = async (): Promise<void> => {
      for await (const more of jsonLines('GET /events', { query, signal: ended.signal }))
        setState(({ events }) => ({ events: [...events, ...more].slice(-EVENTS_MAX) }));
    };
    setState({ events: [] });
    follow().catch((error: unknown) => {
      if (!ended.signal.aborted) setState((old) => ({ ...old, error: asApiError(error).message }));
    });
    return () => ended.abort();
  }, [name, since]);
  return state;
}

/** The specs that the service has had, each with what it has changed. */
function RevisionsTab(props: ServiceProps): Content {
  const result = useApi('GET /shoal/services/{id}/revisions', { id: props.service.ID, on: ['service'] });
  return loaded(result, (revisions) => revisionRows(revisions).map((row) => revisionCard(row, props)));
}

function revisionCard(row: RevisionRow, { service, project }: ServiceProps): Content {
  const { Revision, Author, CreatedAt, Outcome, Cause, isCurrent, changes } = row;
  const outcome = outcomeState(row);
  const note = html`${h(Time, { at: CreatedAt })}${Author !== undefined && ` by ${Author}`}`;
  const actions = html`
    ${outcome && h(Badge, outcome)}
    ${
      isCurrent
        ? html`<span class="tag">current</span>`
        : h(ActionButton<object>, {
            label: 'Restore',
            icon: 'undo',
            right: 'deploy',
            project,
            action: () => restore(service, row),
          })
    }`;
  const oldest = Revision === 1 ? 'The service was created.' : 'Older revisions are not kept.';
  return h(
    Card,
    { key: Revision, title: `Revision ${Revision}`, note, actions },
    (Cause || !outcome) && (Outcome ?? Cause) && html`<p>${Outcome ?? Cause?.Message}</p>`,
    changes?.length
      ? h(Differences, { changes })
      : html`<p class="muted">${changes ? 'No setting has changed.' : oldest}</p>`,
  );
}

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

function RunsTab(props: ServiceProps): Content {
  return h(props.service.Spec.Labels?.['shoal.schedule'] === undefined ? RunsOfTasks : ScheduledRuns, props);
}

function ScheduledRuns(props: ServiceProps): Content {
  const result = useApi('GET /shoal/services/{id}/schedule', {
    id: props.service.ID,
    on: ['service', 'task'],
  });
  return loaded(result, ({ Schedule, TimeZone, Suspended, Next, Runs }) => {
    const next = Suspended ? 'suspended' : Next ? html`next ${h(Time, { at: Next })}` : 'started by hand';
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
