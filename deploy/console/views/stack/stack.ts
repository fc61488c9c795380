import { h } from 'preact';
import type { DriftView } from '#proto/api/releases.ts';
import type { StackView } from '#proto/api/stacks.ts';
import { driftText } from '#proto/text/drift.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { hrefOf } from '../../model/address.ts';
import { counted } from '../../model/format.ts';
import { stackState } from '../../model/stack/deployments.ts';
import { addressLink } from '../../parts/address-link.ts';
import { Badge } from '../../parts/badge.ts';
import type { Content } from '../../parts/html.ts';
import { html } from '../../parts/html.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { Forbidden, loaded, Notice } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';
import { LogViewer } from '../logs/viewer.ts';
import { abortButton, removePreviewButton, rollBackButton } from './actions.ts';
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
  const listed = useApi('GET /shoal/stacks', { on: ['deployment'] }).data?.find(({ Name }) => Name === name);
  const page = {
    title: name,
    crumbs: [{ label: 'Stacks', href: hrefOf(['stacks']) }],
    badge: state && h(Badge, state),
    subtitle:
      project &&
      `Project ${project} · ${counted(services.length, 'service')} · ${counted(tasks, 'running task')}`,
    actions: [
      running.length > 0 ? abortButton(name, project, running) : canGoBack && rollBackButton(name, project),
      listed?.Preview && !listed.Removing && removePreviewButton(name, project),
    ],
  };
  const tab = query.tab ?? (query.deployment === undefined ? 'services' : 'deployments');
  return h(
    Page,
    page,
    listed && lifeNotice(listed),
    driftNotice(status?.Drift?.filter(({ Stack }) => Stack === name) ?? []),
    loaded(history, (deployments) => sections(tab, { stack: name, project, deployments })),
  );
}

/** Tells of a stack that is a preview, or expires. */
function lifeNotice({ Preview, ExpiresAt }: StackView): Content {
  const preview =
    Preview &&
    html`The preview <b>${Preview.Name}</b> of ${Preview.Of}${Preview.Address && html`, at ${addressLink(Preview.Address)}`}. `;
  const expiry =
    ExpiresAt &&
    html`Unless it is deployed again, it is removed with its data ${h(Time, { at: ExpiresAt })}.`;
  return (preview || expiry) && h(Notice, { tone: 'neutral' }, preview, expiry);
}

function driftNotice(drift: readonly DriftView[]): Content {
  const lines = drift.map((each) => html`<p key=${each.Service}>${driftText(each)}.</p>`);
  const advice = html`<p>The next deployment undoes that, unless the Compose file has the same change.</p>`;
  return drift.length > 0 && h(Notice, { tone: 'warning' }, lines, advice);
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

function StackLogs({ stack, project }: StackProps): Content {
  return may('logs', project) ? h(LogViewer, { names: [stack] }) : h(Forbidden, {});
}
