import { h } from 'preact';
import type { DeploymentStatusView, ServiceProgressView } from '#proto/api/stacks.ts';
import { type Loading, useApi } from '../../client/use-api.ts';
import { objectHref } from '../../model/address.ts';
import { PHASE_STATES, stagesOf } from '../../model/stack/deployments.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';
import { Meter } from '../../parts/meter.ts';
import { loaded } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';

export function useProgress(
  stack: string,
  number: number,
  isRunning: boolean,
): Loading<DeploymentStatusView> {
  return useApi('GET /shoal/stacks/{name}/deployments/{number}', {
    name: stack,
    number,
    on: isRunning ? ['deployment', 'service', 'task'] : [],
  });
}

export function RunningDeployment({
  stack,
  number,
}: {
  readonly stack: string;
  readonly number: number;
}): Content {
  const result = useProgress(stack, number, true);
  const note =
    result.data &&
    html`${result.data.Message && `${result.data.Message} · `}began ${h(Time, { at: result.data.CreatedAt })}`;
  const actions = html`<a class="button" href=${objectHref('stack', stack, { deployment: number })}>Differences</a>`;
  const body = loaded(result, (progress) => h(Progress, { progress }));
  return h(Card, { title: `Deployment ${number}`, note, actions }, body);
}

/** The stages of a running deployment, and how far it is with each service that it changes. */
export function Progress({ progress }: { readonly progress: DeploymentStatusView }): Content {
  const stages = stagesOf(progress.Stage).map(
    ({ label, tone, isCurrent }) =>
      html`<li key=${label} class="tone-${tone}" aria-current=${isCurrent ? 'step' : undefined}>${icon(tone)}${label}</li>`,
  );
  const phases = progress.Services.filter(({ Step }) => Step !== 'unchanged').map(phaseItem);
  return html`
    <ol class="stages" aria-label="Stages">${stages}</ol>
    <p class="muted" role="status">${progress.Summary}</p>
    <ul class="steps" aria-label="Progress of the services">${phases}</ul>`;
}

function phaseItem({ Name, Step, Ready, Desired, Detail }: ServiceProgressView): Content {
  const state = PHASE_STATES[Step];
  const isCounted = Desired > 0 && Step !== 'waiting' && Step !== 'fetching';
  const meter = {
    label: `Ready tasks of ${Name}`,
    value: isCounted ? Ready : 0,
    max: Desired,
    tone: state.tone,
  };
  return html`
    <li key=${Name}>
      <a href=${objectHref('service', Name)}>${Name}</a>
      <span>${h(Badge, state)}</span>
      ${h(Meter, meter)}
      <span class="muted small">${[isCounted && `${Ready} of ${Desired}`, Detail].filter(Boolean).join(' · ')}</span>
    </li>`;
}
