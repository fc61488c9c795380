import { h } from 'preact';
import type { ServiceJson } from '#proto/api/docker.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { counted } from '../../model/format.ts';
import { awaitedRun, changeState, tellingTasks } from '../../model/service/progress.ts';
import { runState } from '../../model/service/runs.ts';
import { isJob, updateState } from '../../model/service/summary.ts';
import { Badge } from '../../parts/badge.ts';
import { type Content, html } from '../../parts/html.ts';
import { loaded, Notice } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';
import { useServiceTasks } from './context.ts';

interface ProgressProps {
  readonly id: string;
  readonly warnings?: readonly string[];
}

/** The manager answers when it has stored a change. This shows what then comes of it. */
export function Progress({ id, warnings = [] }: ProgressProps): Content {
  const result = useApi('GET /services/{id}', { id, on: ['service'] });
  return html`
    <p>The change is stored. The cluster carries it out, also if you close this.</p>
    ${warnings.map((warning) => h(Notice, { tone: 'warning' }, warning))}
    ${loaded(result, (service) => h(Effects, { service }))}`;
}

function Effects({ service }: { readonly service: ServiceJson }): Content {
  const status = useStatus()?.Services.find(({ ID }) => ID === service.ID);
  const { tasks = [], rows } = useServiceTasks(service);
  const update = updateState(service);
  const run = isJob(service.Spec) && awaitedRun(service, tasks);
  const rollout = useApi('GET /shoal/services/{id}/rollout', { id: service.ID, on: ['service', 'task'] });
  const reasons = tellingTasks(rollout.data ?? {}, rows.data ?? []).map(
    ({ name, state, reason }) => html`<p>${name} ${h(Badge, state)} <span class="muted">${reason}</span></p>`,
  );
  const count = status && `${status.RunningTasks} of ${counted(status.DesiredTasks, 'task')} running`;
  return html`
    ${run && html`<p>Last run: ${h(Badge, runState(run))} started ${h(Time, { at: run.Started })} ${run.Error}</p>`}
    ${status && !isJob(service.Spec) && html`<p class="row">Now: ${h(Badge, changeState(service, status.Health))} ${count}</p>`}
    ${update && h(Notice, { tone: update.tone }, `Last update: ${update.text}`)}
    ${reasons}`;
}
