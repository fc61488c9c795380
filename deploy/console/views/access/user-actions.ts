import { h } from 'preact';
import type { HoldingView, UserView } from '#proto/api/access.ts';
import { canPass, holdingText, rolesText } from '#proto/text/access.ts';
import { ALL_PROJECTS, ROLES } from '#proto/types/access/rights.ts';
import { request, send } from '../../client/api.ts';
import { login } from '../../client/user.ts';
import { shoalCommand } from '../../model/lists/changes.ts';
import { ADMINISTRATOR, NO_ROLE, type RoleValues, roleChange, roleIn } from '../../model/lists/roles.ts';
import type { Action } from '../../parts/action.ts';
import { Field } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { PlanLines } from '../../parts/plan.ts';
import { Notice } from '../../parts/states.ts';

function holdingsOf(name: string, signal?: AbortSignal): Promise<HoldingView[]> {
  return request('GET /shoal/access/users/{name}/holdings', { name, signal });
}

function listed(heading: string, holdings: readonly HoldingView[]): string[] {
  return holdings.length === 0 ? [] : [heading, ...new Set(holdings.map((each) => `  ${holdingText(each)}`))];
}

function isSelf(name: string): boolean {
  return login.value?.user?.Name === name;
}

export function roleAction(user: UserView, projects: readonly string[]): Action<RoleValues> {
  const { Name, Administrator, Grants } = user;
  const valuesIn = (scope: string): RoleValues => ({ scope, role: roleIn(user, scope) });
  const scopes = [
    ...projects,
    { value: ALL_PROJECTS, label: 'all projects' },
    { value: ADMINISTRATOR, label: 'the whole cluster' },
  ];
  return {
    title: `Change a role of ${Name}`,
    confirm: 'Change',
    initial: valuesIn(Administrator ? ADMINISTRATOR : (Grants[0]?.Project ?? projects[0] ?? ALL_PROJECTS)),
    fields: ({ scope, role }, set) => html`
      <p>Now: ${rolesText(user)}</p>
      <div class="grid list-fields">
        ${h(Field, { label: 'In', options: scopes, value: scope, onChange: (value) => set(valuesIn(value)) })}
        ${h(Field, { label: 'Role', options: [NO_ROLE, ...(scope === ADMINISTRATOR ? ['administrator'] : ROLES)], value: role, onChange: (value) => set({ role: value }) })}
      </div>`,
    lacks: ({ scope, role }) => (role === roleIn(user, scope) ? 'Choose another role.' : undefined),
    command: (values) => roleChange(Name, values).command,
    plan: async ({ scope, role }, signal) => {
      const where =
        { [ADMINISTRATOR]: 'the cluster', [ALL_PROJECTS]: 'all projects' }[scope] ?? `project ${scope}`;
      const lines = [
        `The role of ${Name} in ${where} changes from ${roleIn(user, scope)} to ${role}.`,
        `The open terminals of ${Name} end.`,
        ...listed(
          `These have at most the roles of ${Name}:`,
          (await holdingsOf(Name, signal)).filter(canPass),
        ),
      ];
      return h(PlanLines, { lines, warnings: isSelf(Name) ? ['These are your own roles.'] : [] });
    },
    run: async (values) => roleResult(await send(roleChange(Name, values))),
  };
}

async function roleResult(user: UserView): Promise<Content> {
  // An administrator may have given up the right to read them.
  const holdings = await holdingsOf(user.Name).catch(() => []);
  const limited = holdings.filter((each) => canPass(each) && each.Limited).map(holdingText);
  return [
    h(Notice, { tone: 'good' }, `Roles of ${user.Name}: ${rolesText(user)}.`),
    limited.length > 0 &&
      h(Notice, { tone: 'warning' }, `These have lost roles, too: ${limited.join(', ')}.`),
  ];
}

export interface RemovalValues {
  /** The user who gets the tokens and task sockets; empty if they end. */
  readonly heir: string;
}

export function removalAction(name: string, users: readonly UserView[]): Action<RemovalValues> {
  const others = users.flatMap(({ Name }) => (Name === name ? [] : Name));
  return {
    title: `Remove ${name}`,
    confirm: 'Remove',
    isDangerous: true,
    initial: { heir: '' },
    fields: ({ heir }, set) =>
      h(Field, {
        label: 'Hand tokens and task sockets over to',
        options: [{ value: '', label: 'nobody: they end' }, ...others],
        value: heir,
        onChange: (value) => set({ heir: value }),
      }),
    command: ({ heir }) => shoalCommand(['user', 'rm', name], { 'hand-over-to': heir }),
    plan: async ({ heir }, signal) => {
      const { passed = [], ended = [] } = Object.groupBy(await holdingsOf(name, signal), (each) =>
        heir !== '' && canPass(each) ? 'passed' : 'ended',
      );
      const lines = [
        `${name} can no longer log in. Services keep running.`,
        ...listed(`These end with ${name}:`, ended),
        ...listed(`These pass to ${heir}. Replace each token whose text ${name} knows:`, passed),
      ];
      return h(PlanLines, { lines, warnings: isSelf(name) ? ['You will be logged out.'] : [] });
    },
    run: async ({ heir }) => {
      if (heir !== '')
        await request('POST /shoal/access/users/{name}/hand-over', { name, body: { To: heir } });
      await request('DELETE /shoal/access/users/{name}', { name });
      return `${name} is removed.`;
    },
  };
}
