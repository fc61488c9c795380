import { h } from 'preact';
import type { CodeView, UserView } from '#proto/api/access.ts';
import { rolesText } from '#proto/text/access.ts';
import { send } from '../../client/api.ts';
import { useProjects } from '../../client/projects.ts';
import { useApi } from '../../client/use-api.ts';
import { hrefOf } from '../../model/address.ts';
import { type GrantValues, invitationChange, invitationTexts } from '../../model/lists/access.ts';
import type { RoleValues } from '../../model/lists/roles.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { Badge } from '../../parts/badge.ts';
import { Command } from '../../parts/command.ts';
import { Checkbox } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { List, ListFilter, withData } from '../../parts/list.ts';
import { Page } from '../../parts/page.ts';
import { PlanLines } from '../../parts/plan.ts';
import { Empty, Notice } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { creationAction } from './creation.ts';
import { type RemovalValues, removalAction, roleAction } from './user-actions.ts';

interface InviteValues {
  readonly resets: boolean;
}

const COLUMNS: readonly Column<UserView>[] = [
  {
    heading: 'Name',
    cell: ({ Name }) => html`<a href=${hrefOf(['audit'], { user: Name })} title="Audit records">${Name}</a>`,
    sortBy: ({ Name }) => Name,
  },
  { heading: 'Roles', cell: rolesText, sortBy: rolesText },
  {
    heading: 'Password',
    cell: ({ HasPassword }) =>
      h(Badge, HasPassword ? { tone: 'good', text: 'set' } : { tone: 'neutral', text: 'not set yet' }),
  },
  {
    heading: 'Created',
    cell: ({ CreatedAt }) => h(Time, { at: CreatedAt }),
    sortBy: ({ CreatedAt }) => CreatedAt,
  },
];

function actionsColumn(users: readonly UserView[], projects: readonly string[]): Column<UserView> {
  const look = { kind: 'quiet', right: 'administer' } as const;
  const cell = (user: UserView): Content => [
    h(ActionButton<RoleValues>, { ...look, label: 'Change role', action: () => roleAction(user, projects) }),
    h(ActionButton<InviteValues>, { ...look, label: 'New invitation', action: () => inviteAgain(user.Name) }),
    h(ActionButton<RemovalValues>, {
      ...look,
      label: 'Remove',
      icon: 'trash',
      action: () => removalAction(user.Name, users),
    }),
  ];
  return { heading: 'Actions', kind: 'actions', cell };
}

function invitation(code: CodeView): Content {
  const { link, command } = invitationTexts(code, location.origin);
  return html`
    ${h(Notice, { tone: 'good' }, html`Send ${code.Name} one of these. The invitation is shown only now, works once, and ends ${h(Time, { at: code.ExpiresAt })}.`)}
    <section><h3>For a browser</h3>${h(Command, { text: link })}</section>
    <section><h3>For a terminal</h3>${h(Command, { text: command })}</section>`;
}

function inviteAgain(name: string): Action<InviteValues> {
  return {
    title: `Invite ${name} again`,
    confirm: 'Invite',
    initial: { resets: false },
    fields: ({ resets }, set) =>
      h(Checkbox, {
        label: 'End the password, logins and tokens now',
        value: resets,
        onChange: (value) => set({ resets: value }),
      }),
    command: ({ resets }) => invitationChange(name, resets).command,
    plan: ({ resets }) =>
      h(PlanLines, {
        lines: [`${name} gets an invitation with which to choose a new password.`],
        warnings: resets ? [`The password, logins and tokens of ${name} stop working at once.`] : [],
      }),
    run: async ({ resets }) => invitation(await send(invitationChange(name, resets))),
  };
}

export function Users(): Content {
  const users = useApi('GET /shoal/access/users', { on: ['user'] });
  const projects = useProjects().data?.map(({ Name }) => Name);
  const taken = users.data?.map(({ Name }) => Name);
  const creator = { Administrator: true, Grants: [] };
  const invite = h(ActionButton<GrantValues>, {
    label: 'Invite a user',
    icon: 'plus',
    kind: 'primary',
    right: 'administer',
    isDisabled: projects === undefined,
    action: () =>
      creationAction({ kind: 'user', creator, projects: projects ?? [], taken, show: invitation }),
  });
  return h(
    Page,
    {
      title: 'Users',
      subtitle: 'Who can log in, and with which roles.',
      actions: [h(ListFilter, { label: 'Filter users' }), invite],
    },
    h(List<UserView>, {
      label: 'Users',
      result: withData(users, (all) => all.toSorted((a, b) => a.Name.localeCompare(b.Name))),
      columns: [...COLUMNS, actionsColumn(users.data ?? [], projects ?? [])],
      keyOf: ({ Name }) => Name,
      textsOf: (user) => [user.Name, rolesText(user)],
      empty: h(Empty, { icon: 'user', title: 'No users' }),
    }),
  );
}
