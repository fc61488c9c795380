import { h } from 'preact';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { RouteView } from '#proto/api/ingress.ts';
import type { ServiceLoadView } from '#proto/api/services.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { hrefOf, objectHref } from '../../model/address.ts';
import { bytesText, commandLine, numberText } from '../../model/format.ts';
import { remediesOf } from '../../model/overview/remedies.ts';
import type { OwnProblem } from '../../model/service/summary.ts';
import { modeText, problemsOf, resourcesText, updateState } from '../../model/service/summary.ts';
import { lastFailed, type TaskRow } from '../../model/service/tasks.ts';
import { addressLink } from '../../parts/address-link.ts';
import { Badge } from '../../parts/badge.ts';
import { Card, Facts } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';
import { Empty, loaded, Notice, Skeleton } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { LogLines } from '../logs/lines.ts';
import { useLog } from '../logs/use-log.ts';
import { remedyButtons } from '../overview/remedies.ts';
import { Canary } from './canary.ts';
import { type ServiceProps, useServiceTasks } from './context.ts';

/** What is wrong, then the update, the tasks and the settings. */
export function OverviewTab(props: ServiceProps): Content {
  const { service, project } = props;
  const { rows, explanation, load } = useServiceTasks(service);
  const problems = problemsOf(service.Spec.Name, useStatus()?.Problems ?? []);
  const failed = may('logs', project) ? lastFailed(rows.data ?? []) : undefined;
  const update = updateState(service);
  const routes = useApi('GET /shoal/routes', { query: { service: service.ID }, on: ['service'] }).data ?? [];
  const hasCanaries = explanation?.Canaries !== undefined;
  return html`
    ${problems.map((each, at) => h(Problem, { key: each.problem.Key, ...each, failed: at === 0 && !each.origin ? failed : undefined }))}
    ${update && !hasCanaries && h(Notice, { tone: update.tone }, update.text, ' · ', h(Time, { at: service.UpdateStatus?.StartedAt }))}
    ${hasCanaries && h(Canary, { ...props, tasks: rows.data ?? [] })}
    ${loaded(rows, (all) => taskCards(all, props))}
    ${h(Card, { title: 'Settings' }, settings(props, load, routes))}`;
}

function taskCards(rows: readonly TaskRow[], props: ServiceProps): Content {
  const table = (label: string, shown: readonly TaskRow[], columns: readonly Column<TaskRow>[]): Content => {
    const empty = h(Empty, { icon: 'service', title: 'No tasks' });
    const all = [...TASK_COLUMNS, ...columns, linksColumn(props)];
    return h(
      Card,
      { title: label, isFlush: true },
      h(Table<TaskRow>, { label, columns: all, rows: shown, keyOf: ({ id }) => id, empty }),
    );
  };
  const earlier = rows.filter(({ isCurrent }) => !isCurrent);
  return html`
    <div class="service-tasks">
      ${table(
        'Tasks',
        rows.filter(({ isCurrent }) => isCurrent),
        rows.some(({ load }) => load) ? LOAD_COLUMNS : [],
      )}
      ${earlier.length > 0 && table('Earlier tasks', earlier, [])}
    </div>`;
}

const TASK_COLUMNS: readonly Column<TaskRow>[] = [
  {
    heading: 'Task',
    cell: (row) => html`
      ${row.name} <span class="muted mono" title=${row.id}>${row.id.slice(0, 5)}</span> ${row.isCanary && html`<span class="tag">canary</span>`}
      <div class="muted small service-version">${versionOf(row)}</div>`,
    sortBy: ({ name }) => name,
  },
  { heading: 'State', cell: ({ state }) => h(Badge, state), sortBy: ({ state }) => state.text },
  {
    heading: 'Node',
    cell: ({ node }) => node && html`<a href=${objectHref('node', node)}>${node}</a>`,
    sortBy: ({ node }) => node ?? '',
  },
  { heading: 'Reason', cell: ({ reason }) => reason && html`<div class="muted small">${reason}</div>` },
  { heading: 'Since', cell: ({ since }) => h(Time, { at: since }), sortBy: ({ since }) => Date.parse(since) },
];

/** Built images keep their tag, so only the deployment tells versions apart. */
function versionOf({ image, deployment }: TaskRow): Content {
  if (deployment === undefined) return html`<span class="mono">${image}</span>`;
  const { stack, number } = deployment;
  return html`<a class="nowrap" title=${image} href=${objectHref('stack', stack, { deployment: number })}>deployment ${number}</a>`;
}

const LOAD_COLUMNS: readonly Column<TaskRow>[] = [
  {
    ...{ heading: 'CPU', kind: 'number', sortBy: ({ load }) => load?.NanoCPUs ?? -1 },
    cell: ({ load }) =>
      load?.NanoCPUs === undefined ? '–' : `${numberText(Math.round(load.NanoCPUs / 1e6) / 10)} %`,
  },
  {
    ...{ heading: 'Memory', kind: 'number', sortBy: ({ load }) => load?.MemoryBytes ?? -1 },
    cell: ({ load }) => (load?.MemoryBytes === undefined ? '–' : bytesText(load.MemoryBytes)),
  },
];

function linksColumn({ service, project }: ServiceProps): Column<TaskRow> {
  const link = (label: string, { id, name }: TaskRow): Content => {
    const href = objectHref('service', service.Spec.Name, { tab: label.toLowerCase(), task: id });
    return html`<a class="button quiet" href=${href} aria-label="${label} of ${name}">${label}</a>`;
  };
  return {
    ...{ heading: 'Links', kind: 'actions' },
    cell: (row) => [
      row.isRunning && may('exec', project) && link('Terminal', row),
      row.node !== undefined && may('logs', project) && link('Logs', row),
    ],
  };
}

function list<Item>(items: readonly Item[] | undefined, show: (item: Item) => Content): Content {
  return items?.length ? html`<ul>${items.map((item) => html`<li>${show(item)}</li>`)}</ul>` : undefined;
}

function settings(
  { service, project }: ServiceProps,
  load: ServiceLoadView | undefined,
  routes: readonly RouteView[],
): Content {
  const { ContainerSpec, Resources, Placement } = service.Spec.TaskTemplate;
  const { Image, Command = [], Args = [] } = ContainerSpec;
  const code = (text: string): Content => (text === '' ? undefined : html`<code>${text}</code>`);
  const scaling = load?.Scaling;
  const facts = {
    Address: list(
      routes.flatMap(({ Hosts }) => Hosts),
      ({ Address }) => addressLink(Address),
    ),
    Image: code(Image.replace(/(sha256:\w{12})\w+/, '$1')),
    Command: code(commandLine([...Command, ...Args])),
    Mode: modeText(service.Spec),
    Autoscaling: scaling && `${scaling.Min} to ${scaling.Max} tasks`,
    Sleep: load?.Sleep,
    Reserves: resourcesText(Resources?.Reservations),
    Limits: resourcesText(Resources?.Limits),
    Placement: list(Placement?.Constraints, code),
    Project: project,
    Changed: h(Time, { at: service.UpdatedAt }),
  };
  const used = usedObjects(service);
  return html`<div class="grid service-settings">${h(Facts, { facts })}${h(Facts, { facts: used })}</div>`;
}

/** Variables show only their names, because others may see the screen. */
function usedObjects({ Spec }: ServiceJson): Record<string, Content> {
  const { Env, Mounts, Secrets, Configs } = Spec.TaskTemplate.ContainerSpec;
  const link = (page: string, q: string): Content => html`<a href=${hrefOf([page], { q })}>${q}</a>`;
  return {
    Variables: Env?.length
      ? html`<code>${Env.map((entry) => entry.split('=')[0]).join(', ')}</code>`
      : undefined,
    Mounts: list(Mounts, ({ Type, Source, Target }) => [
      Type === 'volume' && Source ? link('volumes', Source) : (Source ?? Type),
      html` at <code>${Target}</code>`,
    ]),
    Secrets: list(Secrets, ({ SecretName }) => link('secrets', SecretName)),
    Configs: list(Configs, ({ ConfigName }) => link('configs', ConfigName)),
  };
}

const LAST_LINES = 10;

/** A problem of a service with its cause, and with the last output of the task `failed`. */
function Problem({
  problem,
  origin,
  failed,
}: OwnProblem & { readonly failed: TaskRow | undefined }): Content {
  const { Level, Summary, Cause, Next, Since, Name } = problem;
  const cause =
    origin?.Type === 'node'
      ? html`<a href=${objectHref('node', origin.Name)}>${origin.Summary}</a>`
      : origin?.Summary;
  return html`
    <section class="card service-problem tone-${Level}" aria-label="Problem">
      ${icon(Level)}
      <div class="column">
        <div>
          <div class="row"><h2>${Summary}</h2>${Since && html`<span class="muted small end">began ${h(Time, { at: Since })}</span>`}</div>
          <p>${Cause}</p>
          ${cause && html`<p class="muted">Because ${cause}.</p>`}
        </div>
        ${failed && h(LastOutput, { service: Name, task: failed })}
        ${remedyButtons(remediesOf(problem).filter(({ kind }) => kind !== 'logs'))}
        ${h(Command, { text: Next })}
      </div>
    </section>`;
}

function LastOutput({ service, task }: { readonly service: string; readonly task: TaskRow }): Content {
  const { log, failure } = useLog({ names: [task.id], tail: LAST_LINES }, false);
  if (log === undefined)
    return failure ? html`<p class="muted">Its output is unknown: ${failure.message}</p>` : h(Skeleton, {});
  const label = `Last output of ${task.name}`;
  return html`
    <div class="service-output">
      <p class="row small muted">
        ${label}<a class="end" href=${objectHref('service', service, { tab: 'logs' })}>All logs</a>
      </p>
      ${log.lines.length > 0 ? h(LogLines, { label, lines: log.lines }) : html`<p>${log.warnings[0] ?? 'It has written nothing.'}</p>`}
    </div>`;
}
