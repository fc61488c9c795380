import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useStatus } from '../client/live.ts';
import { type Loading, useApi } from '../client/use-api.ts';
import { may } from '../client/user.ts';
import { hrefOf, objectHref } from '../model/address.ts';
import { type Findable, search } from '../model/search.ts';
import { Dialog } from '../parts/dialog.ts';
import { type Content, html } from '../parts/html.ts';
import { icon } from '../parts/icon.ts';
import { VIEWS } from './views.ts';

/** The button that opens the search. So do `/` and Ctrl-K, except in a terminal, which needs these keys. */
export function Search(): Content {
  const [isOpen, setOpen] = useState(false);
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      const within = (selector: string): boolean => (event.target as Element).closest(selector) !== null;
      const isChord = event.key === 'k' && (event.ctrlKey || event.metaKey) && !within('.xterm');
      if (!isChord && (event.key !== '/' || within('input, textarea, select'))) return;
      event.preventDefault();
      setOpen(true);
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return html`
    <button type="button" class="search-button" aria-keyshortcuts="/ Control+K" onClick=${() => setOpen(true)}>
      ${icon('search')}Search<kbd aria-hidden="true">/</kbd>
    </button>
    ${isOpen && h(SearchDialog, { onClose: () => setOpen(false) })}`;
}

function namesOf({ data = [] }: Loading<readonly { readonly Name: string }[]>): string[] {
  return data.map(({ Name }) => Name);
}

function useFindables(): Findable[] {
  const { Services = [], Nodes = [] } = useStatus() ?? {};
  const volumes = useApi('GET /shoal/volumes').data ?? [];
  const routes = useApi('GET /shoal/routes').data ?? [];
  const secrets = namesOf(useApi('GET /shoal/secrets'));
  const configs = namesOf(useApi('GET /shoal/configs'));
  const projects = namesOf(useApi('GET /shoal/projects'));
  const users = namesOf(useApi('GET /shoal/access/users', { isWanted: may('administer') }));
  const credentials = useApi('GET /shoal/access/credentials').data ?? [];
  const withPage = (kind: Parameters<typeof objectHref>[0], names: readonly string[]): Findable[] =>
    [...new Set(names)].map((name) => ({ name, kind, href: objectHref(kind, name) }));
  const inList = (kind: string, names: readonly string[]): Findable[] =>
    [...new Set(names)].map((name) => ({ name, kind, href: hrefOf([`${kind}s`], { q: name }) }));
  return [
    ...Object.values(VIEWS)
      .flat()
      .flatMap(({ path, link }) =>
        link && may(link.right ?? 'view') ? [{ name: link.label, kind: 'page', href: `#/${path}` }] : [],
      ),
    ...withPage(
      'stack',
      Services.flatMap(({ Stack }) => Stack ?? []),
    ),
    ...withPage(
      'service',
      Services.map(({ Name }) => Name),
    ),
    ...withPage(
      'node',
      Nodes.map(({ Name }) => Name),
    ),
    ...withPage(
      'volume',
      volumes.map(({ Name }) => Name),
    ),
    ...inList(
      'route',
      routes.flatMap(({ Hosts }) => Hosts.map(({ Host }) => Host)),
    ),
    ...inList('secret', secrets),
    ...inList('config', configs),
    ...inList('project', projects),
    ...inList('user', users),
    ...inList(
      'token',
      credentials.flatMap(({ Kind, Name }) => (Kind === 'token' ? Name : [])),
    ),
  ];
}

function SearchDialog({ onClose }: { readonly onClose: () => void }): Content {
  const [{ text, chosen }, setState] = useState({ text: '', chosen: 0 });
  const found = search(useFindables(), text);
  useEffect(
    () => void document.getElementById(`found-${chosen}`)?.scrollIntoView({ block: 'nearest' }),
    [chosen],
  );
  const go = (entry: Findable | undefined): void => {
    if (entry === undefined) return;
    location.hash = entry.href;
    onClose();
  };
  const onKey = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: found.length - 1 }[event.key];
    if (step === undefined && event.key !== 'Enter') return;
    event.preventDefault();
    if (step === undefined) go(found[chosen]);
    else setState({ text, chosen: (chosen + step) % Math.max(1, found.length) });
  };
  const options = found.map(
    (entry, at) => html`
      <li id="found-${at}" role="option" aria-selected=${at === chosen} onClick=${() => go(entry)}>
        <span>${entry.name}</span><span class="muted small">${entry.kind}</span>
      </li>`,
  );
  const content = html`
    <label>${icon('search')}
      <input role="combobox" aria-label="Search" aria-expanded="true" aria-controls="found" autocomplete="off"
        aria-activedescendant=${found.length > 0 ? `found-${chosen}` : undefined} placeholder="Services, stacks, nodes, routes …"
        onKeyDown=${onKey} onInput=${({ target }: Event) => setState({ text: (target as HTMLInputElement).value, chosen: 0 })} />
      <button type="button" onClick=${onClose} aria-label="Close"><kbd>esc</kbd></button>
    </label>
    <ul id="found" role="listbox" aria-label="Results" tabindex="-1">${options}</ul>
    ${found.length === 0 && html`<p class="muted" role="status">Nothing has this name.</p>`}`;
  return h(Dialog, { label: 'Search', class: 'search', onClose }, content);
}
