import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { address } from '../client/address.ts';
import { useCell } from '../client/cell.ts';
import { useStatus } from '../client/live.ts';
import { logOut } from '../client/session.ts';
import { THEMES, theme } from '../client/theme.ts';
import { login, may } from '../client/user.ts';
import { Button } from '../parts/button.ts';
import { Choice } from '../parts/field.ts';
import { type Content, html } from '../parts/html.ts';
import { icon } from '../parts/icon.ts';
import { Search } from './search.ts';
import { VIEWS, type View } from './views.ts';

/** The side bar; on a narrow screen, a bar at the top with a menu. */
export function Navigation(): Content {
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
        ${h(Button, { label: 'Log out', icon: 'leave', kind: 'quiet', isIconOnly: true, onClick: leave })}
      </div>
    </div>`;
}
