import { h } from 'preact';
import type { CodeView, CredentialView } from '#proto/api/access.ts';
import { rolesText } from '#proto/text/access.ts';
import { send } from '../../client/api.ts';
import { useProjects } from '../../client/projects.ts';
import { useApi } from '../../client/use-api.ts';
import { login } from '../../client/user.ts';
import { commandLine } from '../../model/format.ts';
import { type GrantValues, mayCreateTokens, revocationChange } from '../../model/lists/access.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { List, ListFilter, withData, withDetail } from '../../parts/list.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { PlanLines } from '../../parts/plan.ts';
import { Empty, Notice } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { creationAction } from './creation.ts';

const CLIENTS: Partial<Record<CredentialView['Kind'], string>> = {
  session: 'browser',
  certificate: 'command line',
  link: 'unused link',
};

const COLUMNS: readonly Column<CredentialView>[] = [
  {
    heading: 'Name',
    cell: (row) =>
      withDetail(
        row.Name,
        [CLIENTS[row.Kind], isInUse(row) && 'you are logged in with it'].filter(Boolean).join(' · '),
      ),
    sortBy: ({ Name }) => Name,
  },
  { heading: 'Roles', cell: rolesText, sortBy: rolesText },
  {
    heading: 'Origin',
    cell: ({ Origin, Address }) => withDetail(Origin, Address && `from ${Address}`),
  },
  {
    heading: 'Created',
    cell: ({ CreatedAt }) => h(Time, { at: CreatedAt }),
    sortBy: ({ CreatedAt }) => CreatedAt,
  },
  {
    heading: 'Expires',
    cell: ({ ExpiresAt }) => h(Time, { at: ExpiresAt }),
    sortBy: ({ ExpiresAt }) => ExpiresAt,
  },
  {
    heading: 'Actions',
    kind: 'actions',
    cell: (row) =>
      h(ActionButton, {
        label: 'Revoke',
        icon: 'trash',
        kind: 'quiet',
        right: 'account',
        action: () => revocation(row),
      }),
  },
];

const AFTER_A_LOGIN =
  'The password, token or single sign-on behind it stays valid, and gives a new login. To lock a user out, remove the user.';

const TOKENS = { id: 'tokens', label: 'Tokens' };
const TABS = [TOKENS, { id: 'logins', label: 'Logins' }, { id: 'invitations', label: 'Invitations' }];

function nounOf({ Kind }: CredentialView): string {
  return Kind === 'token' || Kind === 'invitation' ? Kind : 'login';
}

function isInUse({ ID }: CredentialView): boolean {
  return ID === login.value?.user?.Credential;
}

function revocation(row: CredentialView): Action {
  const change = revocationChange(row);
  const what = row.Kind === 'token' ? row.Name : `this ${nounOf(row)} of ${row.Name}`;
  const lines = [
    `Nobody can use ${what} any more.`,
    ...(row.Kind === 'token' ? ['The logins that were made with it end, too.'] : []),
    ...(nounOf(row) === 'login' ? [AFTER_A_LOGIN] : []),
  ];
  return {
    title: `Revoke ${what}`,
    confirm: 'Revoke',
    isDangerous: true,
    initial: {},
    command: () => change.command,
    plan: () => h(PlanLines, { lines, warnings: isInUse(row) ? ['You will be logged out.'] : [] }),
    run: () => send(change).then(() => `The ${nounOf(row)} is revoked.`),
  };
}

function newToken({ Code, Address, ExpiresAt }: CodeView): Content {
  return html`
    ${h(Notice, { tone: 'warning' }, html`Copy the token now: it is not shown again. It expires ${h(Time, { at: ExpiresAt })}.`)}
    ${h(Command, { text: Code })}
    <section><h3>A script puts it into SHOAL_TOKEN, and runs</h3>${h(Command, { text: commandLine(['shoal', 'login', Address]) })}</section>`;
}

function CreateButton(): Content {
  const projects = useProjects().data?.map(({ Name }) => Name);
  const creator = login.value?.user;
  if (creator === undefined || !mayCreateTokens(creator)) return undefined;
  return h(ActionButton<GrantValues>, {
    label: 'Create a token',
    icon: 'plus',
    kind: 'primary',
    right: 'account',
    isDisabled: projects === undefined,
    action: () => creationAction({ kind: 'token', creator, projects: projects ?? [], show: newToken }),
  });
}

export function Tokens({ query }: ViewProps): Content {
  const result = useApi('GET /shoal/access/credentials', { on: ['credential'] });
  const current = TABS.find(({ id }) => id === query.tab) ?? TOKENS;
  const rowsOf = (all: readonly CredentialView[], id: string): CredentialView[] =>
    all.filter((row) => `${nounOf(row)}s` === id).sort((a, b) => b.CreatedAt.localeCompare(a.CreatedAt));
  const tabs = TABS.map((tab) => ({ ...tab, count: result.data && rowsOf(result.data, tab.id).length }));
  return h(
    Page,
    {
      title: 'Tokens',
      subtitle: 'The credentials of users and scripts.',
      actions: [h(ListFilter, { label: `Filter ${current.id}` }), h(CreateButton, {})],
    },
    h(Tabs, { tabs, current: current.id }),
    h(List<CredentialView>, {
      label: current.label,
      result: withData(result, (all) => rowsOf(all, current.id)),
      columns: COLUMNS,
      keyOf: ({ ID }) => ID,
      textsOf: (row) => [row.Name, row.ID, row.Origin, row.Address, rolesText(row)],
      empty: h(Empty, { icon: 'token', title: `No ${current.id}` }),
    }),
  );
}
