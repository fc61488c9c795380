import { useEffect } from 'preact/hooks';
import { address } from '../client/address.ts';
import { hrefOf } from '../model/address.ts';
import { type Content, html } from './html.ts';
import { icon } from './icon.ts';

/** What the shell gives to a view. `name` is the `:name` of its address; empty without one. */
export interface ViewProps {
  readonly name: string;
  readonly query: Readonly<Record<string, string>>;
}

interface PageProps {
  readonly title: string;
  /** The pages above this one, the topmost first. */
  readonly crumbs?: readonly { readonly label: string; readonly href: string }[];
  readonly badge?: Content;
  readonly subtitle?: Content;
  readonly actions?: Content;
  readonly children?: Content;
}

/** The frame of every view. Its children stand below each other, with a gap. */
export function Page({ title, crumbs = [], badge, subtitle, actions, children }: PageProps): Content {
  useEffect(() => {
    document.title = `${title} · Shoal`;
  }, [title]);
  const links = crumbs.map(({ label, href }) => html`<a href=${href}>${label}</a>${icon('right')}`);
  return html`
    <div class="page">
      <header class="page-header">
        <div>
          ${links.length > 0 && html`<nav class="crumbs" aria-label="Pages above">${links}</nav>`}
          <div class="row"><h1>${title}</h1>${badge}</div>
          ${subtitle && html`<div class="muted">${subtitle}</div>`}
        </div>
        ${actions && html`<div class="row">${actions}</div>`}
      </header>
      ${children}
    </div>`;
}

interface TabsProps {
  /** The first is the default. */
  readonly tabs: readonly {
    readonly id: string;
    readonly label: string;
    readonly count?: number | undefined;
  }[];
  readonly current: string;
}

/** Links that set `?tab=`. They keep the time range, and drop the other parameters, which belong to one tab. */
export function Tabs({ tabs, current }: TabsProps): Content {
  const { segments, query } = address.value;
  const links = tabs.map(({ id, label, count }, at) => {
    const href = hrefOf(segments, { tab: at === 0 ? undefined : id, since: query.since });
    return html`<a key=${id} href=${href} aria-current=${id === current ? 'page' : undefined}>
      ${label}${count !== undefined && html`<span class="count">${count}</span>`}</a>`;
  });
  return html`<nav class="tabs" aria-label="Sections">${links}</nav>`;
}
