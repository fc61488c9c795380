import { type ComponentType, h } from 'preact';
import { useEffect, useErrorBoundary, useRef, useState } from 'preact/hooks';
import { address } from '../client/address.ts';
import { useCell } from '../client/cell.ts';
import { useConnection, useStatus } from '../client/live.ts';
import { logOut } from '../client/session.ts';
import { THEMES, theme } from '../client/theme.ts';
import { loadUser, login, may } from '../client/user.ts';
import { type Address, matchedName } from '../model/address.ts';
import { OpenAction } from '../parts/action.ts';
import { Button } from '../parts/button.ts';
import { Choice } from '../parts/field.ts';
import { type Content, html } from '../parts/html.ts';
import { icon } from '../parts/icon.ts';
import { Page, type ViewProps } from '../parts/page.ts';
import { Empty, Failure, Forbidden, Notice, Skeleton } from '../parts/states.ts';
import { LoginPage } from './login.ts';
import { passwordButton } from './password.ts';
import { Search } from './search.ts';
import { VIEWS, type View } from './views.ts';

const BANNERS: Readonly<Record<string, string>> = {
  lost: 'No connection to this manager. You see the last known state, until it responds again.',
  'no-leader':
    'This manager has no leader. Tasks keep running, but nothing can be changed, and you see the last known state.',
};

const NEW_ROLES = 'Your roles have changed. This page was loaded again, and your open terminals have ended.';

export function App(): Content {
  const known = useCell(login);
  // A dialog outlasts a change of the user's own roles or password, so that it can show the result.
  if (known?.user !== undefined)
    return [h(Shell, { key: JSON.stringify(known.user) }), h(OpenAction, { key: known.user.Name })];
  if (known === undefined) return undefined;
  return html`<main class="entrance">${known.error ? h(Failure, { error: known.error }) : h(LoginPage, { ...known.arrival, key: known.arrival?.Invitation })}</main>`;
}

function Shell(): Content {
  const current = useCell(address);
  const connection = useConnection();
  const [isNew, setNew] = useState(login.value?.hasNewRoles ?? false);
  const banner = BANNERS[connection] ?? (isNew ? NEW_ROLES : undefined);
  const main = useRef<HTMLElement>(null);
  const path = current.segments.join('/');
  // The feed is closed when the user's login ends or its roles change.
  useEffect(() => void (connection !== 'connecting' && loadUser()), [connection]);
  useEffect(() => {
    scrollTo(0, 0);
    main.current?.focus({ preventScroll: true });
    return () => setNew(false);
  }, [path]);
  return html`
    <div class="shell">
      ${h(Navigation, {})}
      <main ref=${main} tabindex="-1">
        <div class="banner" role="status">${banner && h(Notice, { tone: 'warning' }, banner)}</div>
        ${h(CurrentView, { key: path, current })}
      </main>
    </div>`;
}

function CurrentView({ current }: { readonly current: Address }): Content {
  const view = Object.values(VIEWS)
    .flat()
    .find(({ path }) => matchedName(path, current) !== undefined);
  if (view === undefined) {
    const back = html`<a href="#/">Go to the overview</a>`;
    return h(
      Page,
      { title: 'Not found' },
      h(Empty, { title: 'The console has no page at this address' }, back),
    );
  }
  if (may(view.link?.right ?? 'view'))
    return h(LoadedView, { view, name: matchedName(view.path, current) ?? '', query: current.query });
  return h(Page, { title: view.link?.label ?? 'Forbidden' }, h(Forbidden, {}));
}

function LoadedView({ view, ...props }: ViewProps & { readonly view: View }): Content {
  const [module, setModule] = useState<{
    readonly component?: ComponentType<ViewProps>;
    readonly error?: unknown;
  }>({});
  const [thrown] = useErrorBoundary(reportError) as readonly [unknown, unknown];
  useEffect(() => {
    view.load().then(
      (component) => setModule({ component }),
      (error: unknown) => setModule({ error }),
    );
  }, [view]);
  const error = thrown ?? module.error;
  if (error === undefined)
    return module.component ? h(module.component, props) : html`<div class="page">${h(Skeleton, {})}</div>`;
  const reload = h(Button, { label: 'Reload', onClick: () => location.reload() });
  return h(
    Page,
    { title: 'Error' },
    h(Empty, { icon: 'error', title: 'This page cannot be shown' }, html`<p>${`${error}`}</p>`, reload),
  );
}

/** The side bar; on a narrow screen, a bar at the top with a menu. */
function Navigation(): Content {
  const current = useCell(address);
  const [isOpen, setOpen] = useState(false);
  useEffect(() => setOpen(false), [current]);
  const groups = Object.entries(VIEWS).map(([name, views], at) => {
    const links = views.filter(({ link }) => link !== undefined && may(link.right ?? 'view'));
    const items = links.map((view) => linkTo(view, view.path === (current.segments[0] ?? '')));
    return links.length > 0 && html`${at > 0 && html`<p class="group">${name}</p>`}${items}`;
  });
  return html`
    <header class="side ${isOpen ? 'open' : ''}">
      <a class="brand" href="#/"><img src="/assets/icon.svg" alt="" />Shoal</a>
      ${h(Search, {})}
      <button type="button" class="button quiet square menu" aria-label="Menu" aria-expanded=${isOpen}
        onClick=${() => setOpen(!isOpen)}>${icon(isOpen ? 'close' : 'menu')}</button>
      <nav aria-label="Pages">${groups}</nav>
      ${h(UserMenu, {})}
    </header>`;
}

function linkTo({ path, link }: View, isCurrent: boolean): Content {
  return html`
    <a href="#/${path}" aria-current=${isCurrent ? 'page' : undefined}>
      ${link && icon(link.icon)}${link?.label}${path === '' && h(ProblemCount, {})}
    </a>`;
}

function ProblemCount(): Content {
  const status = useStatus();
  if (status === undefined || status.Level === 'ok') return undefined;
  return html`<span class="badge tone-${status.Level}">${icon(status.Level)}${status.Problems.length}<span class="unseen"> problems</span></span>`;
}

/** The page is loaded again, so that nothing of this user stays in it. */
function leave(): void {
  void logOut().finally(() => location.reload());
}

function UserMenu(): Content {
  const user = useCell(login)?.user;
  const roles = user?.Grants.map(
    ({ Role, Project }) => `${Role} of ${Project === '*' ? 'all projects' : Project}`,
  );
  const onChange = (name: string): void => theme.set(THEMES.find((each) => each === name) ?? 'system');
  return html`
    <div class="user">
      ${h(Choice, { label: 'Theme', options: THEMES, value: useCell(theme), onChange })}
      <div class="user-name">
        <div><b>${user?.Name}</b><p class="muted small">${user?.Administrator ? 'administrator' : roles?.join(', ') || 'no role'}</p></div>
        <div class="user-buttons">
          ${passwordButton()}
          ${h(Button, { label: 'Log out', icon: 'leave', kind: 'quiet', isIconOnly: true, onClick: leave })}
        </div>
      </div>
    </div>`;
}
