import { type ComponentType, h } from 'preact';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { ServiceStatusView } from '#proto/api/observing.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { hrefOf, objectHref } from '../../model/address.ts';
import { counted } from '../../model/format.ts';
import { imageText, isJob } from '../../model/service/summary.ts';
import { serviceState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { type Content, html } from '../../parts/html.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { loaded, Notice, Skeleton } from '../../parts/states.ts';
import { LogViewer } from '../logs/viewer.ts';
import { ServiceActions } from './actions.ts';
import { ChartsTab } from './charts.ts';
import type { ServiceProps } from './context.ts';
import { OverviewTab } from './overview.ts';
import { RequestsTab } from './requests.ts';
import { RevisionsTab } from './revisions.ts';
import { RunsTab } from './runs.ts';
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
