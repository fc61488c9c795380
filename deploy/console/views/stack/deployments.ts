import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { RevisionView } from '#proto/api/services.ts';
import type { DeploymentStatusView, DeploymentView } from '#proto/api/stacks.ts';
import { useParameter } from '../../client/address.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { objectHref } from '../../model/address.ts';
import { momentText } from '../../model/format.ts';
import { revisionChanges } from '../../model/stack/changes.ts';
import { aftermathOf, titleOf, tookText } from '../../model/stack/deployments.ts';
import { deploymentState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card, Facts } from '../../parts/card.ts';
import { Differences } from '../../parts/differences.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded, Notice } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';
import { rollBackButton } from './actions.ts';
import { Progress, useProgress } from './progress.ts';
import type { StackProps } from './props.ts';

interface DetailProps extends StackProps {
  readonly deployment: DeploymentView;
}

/** The differences of each service take a request, so those of further ones wait for a click. */
const OPEN_MAX = 5;

/** The history, and beside it the deployment that the address names, by default the newest. */
export function Deployments(props: StackProps): Content {
  const { stack, deployments } = props;
  const [wanted] = useParameter('deployment', `${deployments.at(-1)?.Deployment}`);
  if (deployments.length === 0)
    return h(Card, {}, h(Empty, { icon: 'stack', title: 'No deployment is kept' }));
  const deployment = deployments.find(({ Deployment }) => `${Deployment}` === wanted);
  const items = deployments.toReversed().map((each) => historyItem(stack, each, each === deployment));
  const detail = deployment
    ? h(Detail, { ...props, deployment, key: wanted })
    : h(Card, {}, h(Empty, { title: `Deployment ${wanted} is not kept` }));
  return html`
    <div class="deployments">
      <nav class="card" aria-label="Deployments"><ol>${items}</ol></nav>
      <div class="column">${detail}</div>
    </div>`;
}

function historyItem(stack: string, deployment: DeploymentView, isCurrent: boolean): Content {
  const { Deployment: number, Authors = [], CreatedAt } = deployment;
  const href = objectHref('stack', stack, { tab: 'deployments', deployment: number });
  return html`
    <li key=${number}>
      <a href=${href} aria-current=${isCurrent ? 'true' : undefined}>
        <b>${titleOf(deployment)}</b>${h(Badge, deploymentState(deployment))}
        <span class="muted small">${[`#${number}`, ...Authors].join(' · ')} · ${h(Time, { at: CreatedAt })}</span>
      </a>
    </li>`;
}

function Detail(props: DetailProps): Content {
  const { stack, project, deployment, deployments } = props;
  const { Deployment: number, Result, Authors = [], GitCommit, Restores, Failure } = deployment;
  // A deployment of `docker stack deploy` has no progress: the reply is then 404.
  const progress = useProgress(stack, number, Result === undefined).data;
  const facts = {
    Result: h(Badge, deploymentState(deployment)),
    Author: Authors.join(', ') || undefined,
    Began: momentText(deployment.CreatedAt),
    Took: tookText(deployment),
    Commit: GitCommit && html`<code>${GitCommit}</code>`,
    Restores:
      Restores &&
      html`<a href=${objectHref('stack', stack, { deployment: Restores })}>deployment ${Restores}</a>`,
    'Jobs run': progress?.JobsRun.join(', ') || undefined,
  };
  const isRestorable = Result === 'succeeded' && deployment !== deployments.at(-1);
  const actions = isRestorable && rollBackButton(stack, project, { number, label: 'Roll back to this' });
  return [
    h(
      Card,
      { title: `Deployment ${number}`, note: titleOf(deployment), actions },
      h(Facts, { facts }),
      progress && Result === undefined && h(Progress, { progress }),
    ),
    Failure !== undefined && h(Cause, { ...props, progress }),
    h(Card, { title: 'Differences', isFlush: true }, changeList(deployment)),
  ];
}

function Cause({
  stack,
  project,
  deployment,
  progress,
}: DetailProps & { readonly progress: DeploymentStatusView | undefined }): Content {
  const { Service, Task, Node } = progress?.Failure ?? {};
  const isReadable = Task !== undefined && may('logs', project);
  const log = useApi('GET /shoal/stacks/{name}/deployments/{number}/log', {
    name: stack,
    number: deployment.Deployment,
    isWanted: isReadable,
    on: ['deployment'],
  });
  const node = Node && html` on <a href=${objectHref('node', Node)}>${Node}</a>`;
  const lines = ({ Lines }: { readonly Lines: readonly string[] }): Content =>
    Lines.length === 0
      ? html`<p class="muted">${Task}${node} has left no log lines.</p>`
      : html`<p class="muted">The last lines of ${Task}${node}</p><pre class="last-lines">${Lines.join('\n')}</pre>`;
  const href = Service && objectHref('service', Service, { tab: 'logs' });
  return h(
    Card,
    {
      title: 'Why it failed',
      actions: isReadable && href && html`<a class="button" href=${href}>All logs</a>`,
    },
    h(
      Notice,
      { tone: 'error' },
      html`<b>${deployment.Failure}</b><p>${progress && aftermathOf(progress).join(' ')}</p>`,
    ),
    isReadable && loaded(log, lines),
  );
}

function changeList({ Changed, Removed = [] }: DeploymentView): Content {
  if (Changed.length + Removed.length === 0)
    return html`<p class="card-body muted">It has changed none of the stack’s present services.</p>`;
  return [
    Changed.map((change, at) => h(Change, { ...change, key: change.Service, isFirst: at < OPEN_MAX })),
    Removed.map((name) => html`<p class="change"><b>${name}</b> <span class="tag">removed</span></p>`),
  ];
}

function Change({
  Service,
  Revision,
  isFirst,
}: DeploymentView['Changed'][number] & { readonly isFirst: boolean }): Content {
  const [isOpen, setOpen] = useState(isFirst);
  const revisions = useApi('GET /shoal/services/{id}/revisions', {
    id: Service,
    isWanted: isOpen && Revision > 1,
  });
  if (Revision === 1) return html`<p class="change"><b>${Service}</b> <span class="tag">new</span></p>`;
  const show = (all: readonly RevisionView[]): Content => {
    const changes = revisionChanges(all, Revision);
    if (changes === undefined) return html`<p class="muted">The settings before it are no longer kept.</p>`;
    return changes.length > 0 ? h(Differences, { changes }) : html`<p class="muted">The same settings.</p>`;
  };
  const toggle = ({ currentTarget }: Event): void => setOpen((currentTarget as HTMLDetailsElement).open);
  return html`
    <details class="change" open=${isOpen} onToggle=${toggle}>
      <summary><b>${Service}</b> <span class="tag">revision ${Revision}</span></summary>
      ${isOpen && loaded(revisions, show)}
    </details>`;
}
