import { h } from 'preact';
import type { UseView } from '#proto/api/services.ts';
import { send } from '../../client/api.ts';
import { followRotation } from '../../client/following.ts';
import { useProjects } from '../../client/projects.ts';
import { may } from '../../client/user.ts';
import { initialProject, projectLack, projectOptions } from '../../model/lists/project-choice.ts';
import {
  NO_VALUE,
  rotationChange,
  type SecretForm,
  type SecretValue,
  secretCreation,
  valueLack,
} from '../../model/lists/secrets.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { Field } from '../../parts/field.ts';
import { followed } from '../../parts/followed.ts';
import type { Content } from '../../parts/html.ts';
import { ListFilter } from '../../parts/list.ts';
import { Page } from '../../parts/page.ts';
import { forecastOf, PlanLines, planOf } from '../../parts/plan.ts';
import { Notice } from '../../parts/states.ts';
import { Uses } from './uses.ts';
import { ValueField } from './value-field.ts';

interface Rotation {
  readonly value: SecretValue;
}

const BACKUP_WARNING = 'Backups use this secret. A new password must first be added with "restic key add".';

function rotation({ Name, OtherUses }: UseView): Action<Rotation> {
  return {
    title: `Rotate ${Name}`,
    confirm: 'Rotate',
    initial: { value: NO_VALUE },
    fields: ({ value }, set) => [
      OtherUses.includes('backups') && h(Notice, { tone: 'warning' }, BACKUP_WARNING),
      h(ValueField, { label: 'New value', value, onChange: (changed) => set({ value: changed }) }),
    ],
    lacks: ({ value }) => valueLack(value),
    command: ({ value }) => rotationChange(Name, value).command,
    plan: ({ value }, signal) => planOf([rotationChange(Name, value)], signal),
    async run({ value }) {
      const { ID, Services, Warnings } = await send(rotationChange(Name, value));
      return followed(followRotation(Name, ID, Services), Warnings);
    },
  };
}

function rotate(secret: UseView): Content {
  if (secret.VersionOf !== undefined) return undefined;
  return h(ActionButton<Rotation>, {
    label: 'Rotate',
    icon: 'restart',
    kind: 'quiet',
    right: 'deploy',
    project: secret.Project,
    action: () => rotation(secret),
  });
}

function creation(projects: readonly string[]): Action<SecretForm> {
  return {
    title: 'Create a secret',
    confirm: 'Create',
    initial: { name: '', project: initialProject(projects), value: NO_VALUE },
    fields: ({ name, project, value }, set) => [
      h(Field, { label: 'Name', value: name, onChange: (changed) => set({ name: changed }) }),
      h(Field, {
        label: 'Project',
        options: projectOptions(projects),
        value: project,
        onChange: (changed) => set({ project: changed }),
      }),
      h(ValueField, { label: 'Value', value, onChange: (changed) => set({ value: changed }) }),
    ],
    lacks: ({ name, project, value }) =>
      name === '' ? 'Enter a name.' : (projectLack(project) ?? valueLack(value)),
    command: (form) => secretCreation(form).command,
    plan: async (form, signal) => {
      await forecastOf([secretCreation(form)], signal);
      const lines = [
        `The services of project ${form.project} can use ${form.name}. Nobody can read it here.`,
      ];
      return h(PlanLines, { lines });
    },
    run: (form) => send(secretCreation(form)).then(() => `The secret ${form.name} is created.`),
  };
}

function CreateButton(): Content {
  const projects = (useProjects().data ?? []).map(({ Name }) => Name).filter((name) => may('deploy', name));
  return h(ActionButton<SecretForm>, {
    label: 'Create a secret',
    icon: 'plus',
    kind: 'primary',
    right: 'deploy',
    isDisabled: projects.length === 0,
    action: () => creation(projects),
  });
}

export function Secrets(): Content {
  return h(
    Page,
    {
      title: 'Secrets',
      subtitle: 'Only the tasks that use a secret get its value.',
      actions: [h(ListFilter, { label: 'Filter secrets' }), h(CreateButton, {})],
    },
    h(Uses, { kind: 'secret', action: rotate }),
  );
}
