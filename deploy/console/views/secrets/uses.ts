import { h } from 'preact';
import type { UseView } from '#proto/api/services.ts';
import { useApi } from '../../client/use-api.ts';
import { Command } from '../../parts/command.ts';
import type { Content } from '../../parts/html.ts';
import { List, muted, objectLinks, withDetail } from '../../parts/list.ts';
import { Empty } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';

const COLUMNS: readonly Column<UseView>[] = [
  {
    heading: 'Name',
    cell: ({ Name, VersionOf }) => withDetail(Name, VersionOf && `earlier version of ${VersionOf}`),
    sortBy: ({ Name }) => Name,
  },
  { heading: 'Used by', cell: users },
  { heading: 'Project', cell: ({ Project }) => Project, sortBy: ({ Project }) => Project },
  {
    heading: 'Set',
    cell: ({ CreatedAt }) => h(Time, { at: CreatedAt }),
    sortBy: ({ CreatedAt }) => CreatedAt,
  },
];

function users({ Services, OtherUses }: UseView): Content {
  const others = OtherUses.join(', ');
  return Services.length > 0
    ? withDetail(objectLinks('service', Services), others)
    : others || muted('nothing');
}

interface UsesProps {
  readonly kind: 'secret' | 'config';
  readonly action: (row: UseView) => Content;
}

/** The list of secrets, or of configs. */
export function Uses({ kind, action }: UsesProps): Content {
  return h(List<UseView>, {
    label: kind === 'secret' ? 'Secrets' : 'Configs',
    result: useApi(`GET /shoal/${kind}s`, { on: [kind, 'service'] }),
    columns: [...COLUMNS, { heading: 'Actions', kind: 'actions', cell: action }],
    keyOf: ({ ID }) => ID,
    textsOf: ({ Name, Project, Services }) => [Name, Project, ...Services],
    empty: h(
      Empty,
      { icon: kind, title: `No ${kind}s` },
      h(Command, { text: `shoal ${kind} create NAME FILE` }),
    ),
  });
}
