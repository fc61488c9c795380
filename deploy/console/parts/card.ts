import { type Content, html } from './html.ts';

interface CardProps {
  readonly title?: string;
  /** A quiet text beside the title. */
  readonly note?: Content;
  readonly actions?: Content;
  /** No padding, for a table or a list. */
  readonly isFlush?: boolean;
  readonly children?: Content;
}

export function Card({ title, note, actions, isFlush, children }: CardProps): Content {
  const header = html`
    <header>
      <h2>${title}</h2>${note && html`<span class="muted">${note}</span>`}
      ${actions && html`<div class="row end">${actions}</div>`}
    </header>`;
  return html`
    <section class="card">${title && header}<div class=${isFlush ? 'flush' : 'card-body'}>${children}</div></section>`;
}

/** Names with their values. One whose value is undefined is left out. */
export function Facts({ facts }: { readonly facts: Readonly<Record<string, Content>> }): Content {
  const shown = Object.entries(facts).filter(([, value]) => value !== undefined);
  return html`<dl class="facts">${shown.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`;
}
