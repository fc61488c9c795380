import { h } from 'preact';
import type { UseView } from '#proto/api/services.ts';
import { send } from '../../client/api.ts';
import { counted } from '../../model/format.ts';
import { rotationChange } from '../../model/lists/secrets.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { Checkbox, Field } from '../../parts/field.ts';
import type { Content } from '../../parts/html.ts';
import { ListFilter } from '../../parts/list.ts';
import { Page } from '../../parts/page.ts';
import { planOf } from '../../parts/plan.ts';
import { Notice } from '../../parts/states.ts';
import { Uses } from './uses.ts';

interface Values {
  readonly value: string;
  readonly hasLines: boolean;
}

const BACKUP_WARNING = 'Backups use this secret. A new password must first be added with "restic key add".';
const HINT = 'Nobody can read it here afterwards. The command takes it from a file.';

function rotation({ Name, OtherUses }: UseView): Action<Values> {
  return {
    title: `Rotate ${Name}`,
    confirm: 'Rotate',
    initial: { value: '', hasLines: false },
    fields: ({ value, hasLines }, set) => [
      OtherUses.includes('backups') && h(Notice, { tone: 'warning' }, BACKUP_WARNING),
      h(Field, {
        label: 'New value',
        type: hasLines ? 'lines' : 'password',
        hint: HINT,
        value,
        onChange: (text) => set({ value: text }),
      }),
      h(Checkbox, {
        label: 'It has several lines, which are shown as you type',
        value: hasLines,
        // A password field would hide the line breaks that the value still has.
        onChange: (wanted) => set({ hasLines: wanted, value: '' }),
      }),
    ],
    lacks: ({ value }) => (value === '' ? 'Enter the new value.' : undefined),
    command: ({ value }) => rotationChange(Name, value).command,
    plan: ({ value }, signal) => planOf([rotationChange(Name, value)], signal),
    async run({ value }) {
      const { Services } = await send(rotationChange(Name, value));
      const updates =
        Services.length === 0 ? '' : ` The update of ${counted(Services.length, 'service')} has begun.`;
      return `${Name} has the new value.${updates}`;
    },
  };
}

function rotate(secret: UseView): Content {
  if (secret.VersionOf !== undefined) return undefined;
  return h(ActionButton<Values>, {
    label: 'Rotate',
    icon: 'restart',
    kind: 'quiet',
    right: 'deploy',
    project: secret.Project,
    action: () => rotation(secret),
  });
}

export function Secrets(): Content {
  return h(
    Page,
    {
      title: 'Secrets',
      subtitle: 'Only the tasks that use a secret get its value.',
      actions: h(ListFilter, { label: 'Filter secrets' }),
    },
    h(Uses, { kind: 'secret', action: rotate }),
  );
}
