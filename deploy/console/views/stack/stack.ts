import { h } from 'preact';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { hrefOf } from '../../model/address.ts';
import { counted } from '../../model/format.ts';
import { stackState } from '../../model/stack/deployments.ts';
import { Badge } from '../../parts/badge.ts';
import type { Content } from '../../parts/html.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { loaded } from '../../parts/states.ts';
import { LogViewer } from '../logs/viewer.ts';
import { abortButton, rollBackButton } from './actions.ts';
import { Deployments } from './deployments.ts';
import type { StackProps } from './props.ts';
import { Services } from './services.ts';

export function Stack({ name, query }: ViewProps): Content {
  const status = useStatus();
  const history = useApi('GET /shoal/stacks/{name}/deployments', { name, on: ['deployment', 'service'] });
  const services = status?.Services.filter(({ Stack }) => Stack === name) ?? [];
  const project = services[0]?.Project;
  const state = status && stackState(name, status);
  const tasks = services.reduce((sum, { RunningTasks }) => sum + RunningTasks, 0);
  const running = status?.Deployments.filter(({ Stack }) => Stack === name).map((each) => each.Number) ?? [];
  const canGoBack = (history.data?.length ?? 0) > 1;
  const page = {
    title: name,
    crumbs: [{ label: 'Stacks', href: hrefOf(['stacks']) }],
    badge: state && h(Badge, state),
    subtitle:
      project &&
      `Project ${project} · ${counted(services.length, 'service')} · ${counted(tasks, 'running task')}`,
    actions:
      running.length > 0 ? abortButton(name, project, running) : canGoBack && rollBackButton(name, project),
  };
  const tab = query.tab ?? (query.deployment === undefined ? 'services' : 'deployments');
  return h(
    Page,
    page,
    loaded(history, (deployments) => sections(tab, { stack: name, project, deployments })),
  );
}

function sections(wanted: string, props: StackProps): Content {
  const views = { services: Services, deployments: Deployments, logs: StackLogs };
  const current = wanted === 'deployments' || wanted === 'logs' ? wanted : 'services';
  const tabs = [
    { id: 'services', label: 'Services' },
    { id: 'deployments', label: 'Deployments', count: props.deployments.length },
    ...(may('logs', props.project) ? [{ id: 'logs', label: 'Logs' }] : []),
  ];
  return [h(Tabs, { tabs, current }), h(views[current], props)];
}

function StackLogs({ stack }: StackProps): Content {
  return h(LogViewer, { names: [stack] });
}
