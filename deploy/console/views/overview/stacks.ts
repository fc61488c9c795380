import { h } from 'preact';
import type { ServiceStatusView } from '#proto/api/observing.ts';
import { hrefOf, objectHref } from '../../model/address.ts';
import { counted } from '../../model/format.ts';
import { healthRank, type StackSummary, stacksOf, tasksText } from '../../model/overview/summary.ts';
import { mostTelling } from '../../model/overview/task-map.ts';
import { serviceState } from '../../model/tones.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';

const STACKS_MAX = 6;
const SERVICES_MAX = 8;

export function Stacks({ services }: { readonly services: readonly ServiceStatusView[] }): Content {
  const stacks = stacksOf(services);
  const note = stacks.length > STACKS_MAX && html`<a href="#/stacks">Show all</a>`;
  const list = html`<ul class="divided">${stacks.slice(0, STACKS_MAX).map(stackItem)}</ul>`;
  return h(Card, { title: 'Stacks', note, isFlush: true }, list);
}

function stackItem({ name, state, services }: StackSummary): Content {
  const href = name === undefined ? hrefOf(['services']) : objectHref('stack', name);
  const shown = mostTelling(
    services,
    SERVICES_MAX,
    ({ Health }) => healthRank(Health) < healthRank('running'),
  );
  const rest = services.length - shown.length;
  return html`
    <li key=${href} class="stack-summary">
      <div class="row"><a href=${href}><b>${name ?? 'Without a stack'}</b></a><span class="end">${h(Badge, state)}</span></div>
      <ul>${shown.map(serviceItem)}</ul>
      ${rest > 0 && html`<p class="muted small"><a href=${href}>and ${counted(rest, 'other service')}</a></p>`}
    </li>`;
}

function serviceItem(service: ServiceStatusView): Content {
  const { tone, text } = serviceState(service.Health);
  const tasks = tasksText(service);
  const words = service.Health === 'running' ? tasks : tasks === '–' ? text : `${text}, ${tasks}`;
  return html`
    <li key=${service.ID} class="tone-${tone}">
      ${icon(tone)}<a href=${objectHref('service', service.Name)}>${service.Name}</a>
      <span class="end muted small nowrap">${words}</span>
    </li>`;
}
