import { h } from 'preact';
import { useApi } from '../../client/use-api.ts';
import { outcomeState, type RevisionRow, revisionRows } from '../../model/service/revisions.ts';
import { ActionButton } from '../../parts/action.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { Differences } from '../../parts/differences.ts';
import { type Content, html } from '../../parts/html.ts';
import { loaded } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';
import { restore } from './actions.ts';
import type { ServiceProps } from './context.ts';

/** The specs that the service has had, each with what it has changed. */
export function RevisionsTab(props: ServiceProps): Content {
  const result = useApi('GET /shoal/services/{id}/revisions', { id: props.service.ID, on: ['service'] });
  return loaded(result, (revisions) => revisionRows(revisions).map((row) => revisionCard(row, props)));
}

function revisionCard(row: RevisionRow, { service, project }: ServiceProps): Content {
  const { Revision, Author, CreatedAt, Outcome, Cause, isCurrent, changes } = row;
  const outcome = outcomeState(row);
  const note = html`${h(Time, { at: CreatedAt })}${Author !== undefined && ` by ${Author}`}`;
  const actions = html`
    ${outcome && h(Badge, outcome)}
    ${
      isCurrent
        ? html`<span class="tag">current</span>`
        : h(ActionButton<object>, {
            label: 'Restore',
            icon: 'undo',
            right: 'deploy',
            project,
            action: () => restore(service, row),
          })
    }`;
  const oldest = Revision === 1 ? 'The service was created.' : 'Older revisions are not kept.';
  return h(
    Card,
    { key: Revision, title: `Revision ${Revision}`, note, actions },
    (Cause || !outcome) && (Outcome ?? Cause) && html`<p>${Outcome ?? Cause?.Message}</p>`,
    changes?.length
      ? h(Differences, { changes })
      : html`<p class="muted">${changes ? 'No setting has changed.' : oldest}</p>`,
  );
}
