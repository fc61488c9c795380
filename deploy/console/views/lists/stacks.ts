import { h } from 'preact';
import type { StackView } from '#proto/api/stacks.ts';
import { useParameter } from '../../client/address.ts';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { objectHref } from '../../model/address.ts';
import { matchesFilter } from '../../model/format.ts';
import { stacksOf } from '../../model/overview/summary.ts';
import { deploymentState, type State } from '../../model/tones.ts';
import { addressLink } from '../../parts/address-link.ts';
import { Badge } from '../../parts/badge.ts';
import { Card } from '../../parts/card.ts';
import { Filter } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { withDetail } from '../../parts/list.ts';
import { Page } from '../../parts/page.ts';
import { Empty, loaded } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { FirstStack } from '../overview/first-stack.ts';

interface Row extends StackView {
  /** Undefined while the stack has no service. */
  readonly state: State | undefined;
}

function lastDeployment({ Name, Deployment, Stage, Result }: Row): Content {
  if (Deployment === undefined || Stage === undefined) return undefined;
  const href = objectHref('stack', Name, { deployment: Deployment });
  return html`<a class="row" href=${href}>${Deployment} ${h(Badge, deploymentState({ Stage, Result }))}</a>`;
}

const COLUMNS: readonly Column<Row>[] = [
  {
    heading: 'Stack',
    cell: ({ Name, Preview }) =>
      withDetail(
        html`<a href=${objectHref('stack', Name)}>${Name}</a>`,
        Preview && `preview of ${Preview.Of}: ${Preview.Name}`,
      ),
    sortBy: ({ Name }) => Name,
  },
  {
    heading: 'State',
    cell: ({ state }) => state && h(Badge, state),
    sortBy: ({ state }) => state?.text ?? '',
  },
  { heading: 'Deployment', cell: lastDeployment },
  {
    heading: 'Services',
    kind: 'number',
    cell: ({ Services }) => Services,
    sortBy: ({ Services }) => Services,
  },
  {
    heading: 'Tasks',
    kind: 'number',
    cell: (row) => `${row.RunningTasks} of ${row.DesiredTasks}`,
    sortBy: ({ RunningTasks }) => RunningTasks,
  },
  {
    heading: 'Changed',
    kind: 'number',
    cell: ({ UpdatedAt }) => h(Time, { at: UpdatedAt }),
    sortBy: ({ UpdatedAt }) => Date.parse(UpdatedAt),
  },
];

const PREVIEW_COLUMNS: readonly Column<Row>[] = [
  { heading: 'Address', cell: ({ Preview }) => Preview?.Address && addressLink(Preview.Address) },
  {
    heading: 'Expires',
    cell: ({ ExpiresAt, Removing }) => (Removing ? 'being removed' : ExpiresAt && h(Time, { at: ExpiresAt })),
    sortBy: ({ ExpiresAt = 'never' }) => ExpiresAt,
  },
];

export function Stacks(): Content {
  const states = new Map(stacksOf(useStatus()?.Services ?? []).map(({ name, state }) => [name, state]));
  const stacks = useApi('GET /shoal/stacks', { on: ['deployment', 'service', 'task'] });
  const [filter, setFilter] = useParameter('q');
  const list = (all: readonly StackView[]): Content => {
    if (all.length === 0) return h(FirstStack, {});
    const rows = all
      .map((stack) => ({ ...stack, state: states.get(stack.Name) }))
      .filter(({ Name, state, Preview }) => matchesFilter(filter, Name, state?.text, Preview?.Name));
    const expires = all.some(({ ExpiresAt, Removing, Preview }) => ExpiresAt || Removing || Preview);
    const columns = expires ? [...COLUMNS, ...PREVIEW_COLUMNS] : COLUMNS;
    const empty = h(Empty, { title: 'No stack matches' });
    return h(
      Card,
      { isFlush: true },
      h(Table<Row>, { label: 'Stacks', columns, rows, keyOf: ({ Name }) => Name, empty }),
    );
  };
  const actions = h(Filter, { label: 'Filter stacks', value: filter, onChange: setFilter });
  return h(Page, { title: 'Stacks', actions }, loaded(stacks, list));
}
