import { h } from 'preact';
import type { ProjectView } from '#proto/api/projects.ts';
import { useProjects } from '../../client/projects.ts';
import { counted, matchesFilter } from '../../model/format.ts';
import { type QuotaRow, quotaRows } from '../../model/lists/access.ts';
import { Card, Facts } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { ListFilter, objectLinks } from '../../parts/list.ts';
import { Meter } from '../../parts/meter.ts';
import { Page, type ViewProps } from '../../parts/page.ts';
import { Empty, loaded } from '../../parts/states.ts';

const LINKS_MAX = 8;

function quota({ label, used, max, text }: QuotaRow): Content {
  return html`<div><div class="muted small">${label}</div><div>${text}</div>${max !== undefined && h(Meter, { label, value: used, max })}</div>`;
}

function projectCard(project: ProjectView): Content {
  const { Name, Stacks, Services, Volumes, Secrets, Configs, Hosts, Ports, Exceptions, FixedStacks } =
    project;
  const facts = {
    Stacks: objectLinks('stack', Stacks, LINKS_MAX),
    'New stacks': FixedStacks ? 'only from an administrator' : 'from its deployers',
    Services: objectLinks('service', Services, LINKS_MAX),
    Volumes: objectLinks('volume', Volumes, LINKS_MAX),
    'Host names': Hosts.join(', ') || undefined,
    Ports: Ports.join(', ') || undefined,
    Exceptions: Exceptions.join(', ') || undefined,
  };
  const note = [
    counted(Services.length, 'service'),
    counted(Secrets.length, 'secret'),
    counted(Configs.length, 'config'),
  ].join(' · ');
  return h(
    Card,
    { key: Name, title: Name, note },
    html`<div class="grid list-quotas">${quotaRows(project).map(quota)}</div>`,
    h(Facts, { facts }),
  );
}

export function Projects({ query }: ViewProps): Content {
  const cards = (all: readonly ProjectView[]): Content => {
    const shown = all.filter(({ Name, Stacks }) => matchesFilter(query.q ?? '', Name, ...Stacks));
    return shown.length === 0
      ? h(Empty, { title: 'Nothing matches the filter' })
      : html`<div class="grid">${shown.map(projectCard)}</div>`;
  };
  return h(
    Page,
    {
      title: 'Projects',
      subtitle: 'What each team owns, and what it uses of its quotas.',
      actions: h(ListFilter, { label: 'Filter projects' }),
    },
    loaded(useProjects(), cards),
  );
}
