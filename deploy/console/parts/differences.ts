import type { FieldChange } from '#proto/api/stacks.ts';
import { RESTART_FIELD } from '../model/service/revisions.ts';
import { type Content, html } from './html.ts';

/** The old and the new values of fields. */
export function Differences({ changes }: { readonly changes: readonly FieldChange[] }): Content {
  const fields = changes.map(({ Field, Removed, Added }) =>
    Field === RESTART_FIELD
      ? html`<dt>Restart</dt><dd>All tasks are replaced.</dd>`
      : html`
      <dt>${Field.replace(/^(TaskTemplate\.(ContainerSpec\.)?|Mode\.Replicated\.)/, '')}</dt>
      <dd>
        ${Removed.map((value) => html`<del><b>−</b>${value}</del>`)}
        ${Added.map((value) => html`<ins><b>+</b>${value}</ins>`)}
      </dd>`,
  );
  return html`<dl class="differences">${fields}</dl>`;
}
