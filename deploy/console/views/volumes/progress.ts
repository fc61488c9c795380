import { h } from 'preact';
import type { OperationView, StartedView, VolumeView } from '#proto/api/volumes.ts';
import { operationText } from '#proto/text/volumes.ts';
import { type Loading, useApi } from '../../client/use-api.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';
import { loaded, Notice } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';

const DONE = {
  move: 'has moved to',
  backup: 'was backed up on',
  restore: 'is restored on',
  reset: 'is empty on',
  remove: 'is removed from',
};

export function useVolume(name: string): Loading<VolumeView> {
  return useApi('GET /shoal/volumes/{name}', { name, on: ['volume', 'node', 'cluster'] });
}

export function Progress({ operation }: { readonly operation: OperationView }): Content {
  const { CopiedBytes: value, TotalBytes: max, Reason, StartedAt } = operation;
  const content = html`
    <div class="column">
      <b class="list-sentence">${operationText(operation)}</b>
      ${max > 0 && h(Meter, { label: 'Copied', value, max, tone: 'busy' })}
      <span class="muted small">Started ${h(Time, { at: StartedAt })}: ${Reason}</span>
    </div>`;
  return h(Notice, { tone: 'busy' }, content);
}

/** Follows an operation that a dialog has begun, until its outcome. */
export function Followed({ started }: { readonly started: StartedView }): Content {
  return loaded(useVolume(started.Volume), ({ Name, Operation, Outcomes }) => {
    const outcome = Outcomes.find(({ ID }) => ID === started.OperationID);
    if (outcome?.Error !== undefined)
      return h(Notice, { tone: 'error' }, `The ${outcome.Kind} was not completed: ${outcome.Error}`);
    if (outcome) return h(Notice, { tone: 'good' }, `Volume ${Name} ${DONE[outcome.Kind]} ${outcome.Node}.`);
    return html`${Operation && h(Progress, { operation: Operation })}<p class="muted">It continues if you close this dialog.</p>`;
  });
}
