import { h } from 'preact';
import type { CodeView, RightsView } from '#proto/api/access.ts';
import { checkName } from '#proto/api/user-names.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import { send } from '../../client/api.ts';
import { creationChange, creationLines, type GrantValues, grantableRoles } from '../../model/lists/access.ts';
import { initialProject, projectLack, projectOptions } from '../../model/lists/project-choice.ts';
import type { Action } from '../../parts/action.ts';
import { Field } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { PlanLines } from '../../parts/plan.ts';

interface Creation {
  readonly kind: 'user' | 'token';
  readonly creator: RightsView;
  readonly projects: readonly string[];
  /** Names that exist, as far as they are known. */
  readonly taken?: readonly string[] | undefined;
  /** Shows the invitation or the token, which no later reply has. */
  readonly show: (code: CodeView) => Content;
}

const LOOKS = {
  user: { title: 'Invite a user', confirm: 'Invite', expires: '3d', lengths: ['12h', '1d', '3d', '7d'] },
  token: {
    title: 'Create a token',
    confirm: 'Create',
    expires: '90d',
    lengths: ['1d', '7d', '30d', '90d', '365d'],
  },
};

export function creationAction(creation: Creation): Action<GrantValues> {
  const { kind, projects, taken = [], show } = creation;
  const { title, confirm, expires } = LOOKS[kind];
  return {
    title,
    confirm,
    initial: { name: '', role: 'viewer', project: initialProject(projects), expires },
    fields: (values, set) => fields(creation, values, set),
    lacks: ({ name, role, project }) => {
      if (name === '') return 'Enter a name.';
      return role === 'administrator' ? undefined : projectLack(project);
    },
    command: (values) => creationChange(kind, values).command,
    plan: (values) => {
      checkName(kind, values.name);
      if (taken.includes(values.name))
        throw new Error(`${kind} ${values.name} already exists: choose another name`);
      return h(PlanLines, { lines: creationLines(kind, values) });
    },
    run: async (values) => show(await send(creationChange(kind, values))),
  };
}

function fields(
  { kind, creator, projects }: Creation,
  values: GrantValues,
  set: (changes: Partial<GrantValues>) => void,
): Content {
  const bound = (key: keyof GrantValues) => ({
    value: values[key],
    onChange: (value: string) => set({ [key]: value }),
  });
  const all =
    grantableRoles(creator, ALL_PROJECTS).length > 0 ? [{ value: ALL_PROJECTS, label: 'all projects' }] : [];
  // A member has no roles to give until a project is chosen.
  const roles = grantableRoles(creator, values.project);
  const setProject = (project: string): void =>
    set({ project, role: grantableRoles(creator, project).includes(values.role) ? values.role : 'viewer' });
  return html`
    <div class="grid list-fields">
      ${h(Field, { label: 'Name', ...bound('name') })}
      ${h(Field, { label: kind === 'user' ? 'Invitation valid for' : 'Valid for', options: LOOKS[kind].lengths, ...bound('expires') })}
      ${h(Field, { label: 'Role', options: roles.length > 0 ? roles : [values.role], ...bound('role') })}
      ${values.role !== 'administrator' && h(Field, { label: 'Project', options: [...projectOptions(projects), ...all], value: values.project, onChange: setProject })}
    </div>`;
}
