import { h } from 'preact';
import type { DeploymentSummaryView } from '#proto/api/observing.ts';
import { useApi } from '../../client/use-api.ts';
import { objectHref } from '../../model/address.ts';
import { deploymentState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';

/** Each asks for its progress. */
const SHOWN_MAX = 4;

export function Deployments({
  deployments,
}: {
  readonly deployments: readonly DeploymentSummaryView[];
}): Content {
  const items = deployments
    .slice(0, SHOWN_MAX)
    .map((each) => h(Deployment, { key: `${each.Stack} ${each.Number}`, ...each }));
  const note = deployments.length > SHOWN_MAX && html`<a href="#/stacks">${deployments.length} in all</a>`;
  return h(
    Card,
    { title: 'Running deployments', note, isFlush: true },
    html`<ul class="divided">${items}</ul>`,
  );
}

function Deployment({ Stack, Number: number, Stage }: DeploymentSummaryView): Content {
  const { data } = useApi('GET /shoal/stacks/{name}/deployments/{number}', {
    name: Stack,
    number,
    on: ['deployment', 'task'],
  });
  const sum = (key: 'Ready' | 'Desired'): number =>
    data?.Services.reduce((all, each) => all + each[key], 0) ?? 0;
  const state = deploymentState({ Stage });
  return html`
    <li class="running-deployment">
      <div>
        <div class="row">
          <a href=${objectHref('stack', Stack, { deployment: number })}><b>${Stack}</b> · deployment ${number}</a>
          ${h(Badge, state)}
        </div>
        <p class="muted">${[data?.Message, data?.Summary].filter(Boolean).join(' · ') || '\u00a0'}</p>
      </div>
      <div>
        <p class="muted small">${data && `${sum('Ready')} of ${sum('Desired')} tasks are ready`}</p>
        ${h(Meter, { label: 'Tasks that are ready', value: sum('Ready'), max: sum('Desired'), tone: state.tone })}
      </div>
    </li>`;
}
