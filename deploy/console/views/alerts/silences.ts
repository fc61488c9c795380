import { h } from 'preact';
import type { ListedAlertView, SilenceView } from '#proto/api/alerts.ts';
import { PROBLEM_KINDS } from '#proto/types/problem.ts';
import { send } from '../../client/api.ts';
import { useApi } from '../../client/use-api.ts';
import {
  type SilenceValues,
  silenceChange,
  silenceLines,
  silenceScopeText,
  unsilenceChange,
} from '../../model/lists/alerts.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { Field } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { List, withDetail } from '../../parts/list.ts';
import { PlanLines } from '../../parts/plan.ts';
import { Empty } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';

const LENGTHS = ['30m', '2h', '8h', '1d', '7d', '30d'];

/** Without an alert, the form begins with all alerts. */
export function silenceAction(
  open: readonly ListedAlertView[],
  alert?: ListedAlertView,
): Action<SilenceValues> {
  return {
    title: 'Silence alerts',
    confirm: 'Silence',
    initial: { name: alert?.Name ?? '', project: '', kind: alert?.Kind ?? '', length: '2h', comment: '' },
    fields: silenceFields,
    command: (values) => silenceChange(values).command,
    plan: (values) => h(PlanLines, { lines: silenceLines(values, open) }),
    async run(values) {
      const silence = await send(silenceChange(values));
      return `Silenced for ${values.length}: ${silenceScopeText(silence)}.`;
    },
  };
}

function silenceFields(values: SilenceValues, set: (changes: Partial<SilenceValues>) => void): Content {
  const bound = (key: keyof SilenceValues) => ({
    value: values[key],
    onChange: (value: string) => set({ [key]: value }),
  });
  return html`
    <div class="grid list-fields">
      ${h(Field, { label: 'Node, stack, service, volume or host', placeholder: 'all', ...bound('name') })}
      ${h(Field, { label: 'Project', placeholder: 'all', ...bound('project') })}
      ${h(Field, { label: 'Kind', options: [{ value: '', label: 'all' }, ...PROBLEM_KINDS], ...bound('kind') })}
      ${h(Field, { label: 'For', options: LENGTHS, ...bound('length') })}
    </div>
    ${h(Field, { label: 'Comment', ...bound('comment') })}`;
}

function ending(silence: SilenceView): Action {
  const change = unsilenceChange(silence.ID);
  return {
    title: 'End the silence',
    confirm: 'End',
    initial: {},
    command: () => change.command,
    plan: () => h(PlanLines, { lines: [`This silence no longer holds back ${silenceScopeText(silence)}.`] }),
    run: () => send(change).then(() => 'The silence has ended.'),
  };
}

const COLUMNS: readonly Column<SilenceView>[] = [
  { heading: 'Holds back', cell: (silence) => withDetail(silenceScopeText(silence), silence.Comment) },
  { heading: 'Author', cell: ({ Author }) => Author },
  { heading: 'Ends', cell: ({ Until }) => h(Time, { at: Until }), sortBy: ({ Until }) => Until },
  {
    heading: 'Actions',
    kind: 'actions',
    cell: (silence) =>
      h(ActionButton, {
        label: 'End',
        icon: 'close',
        kind: 'quiet',
        right: 'administer',
        action: () => ending(silence),
      }),
  },
];

export function Silences(): Content {
  return h(List<SilenceView>, {
    label: 'Silences',
    result: useApi('GET /shoal/alert-silences', { on: ['alertSilence'] }),
    columns: COLUMNS,
    keyOf: ({ ID }) => ID,
    textsOf: (silence) => [silenceScopeText(silence), silence.Author, silence.Comment],
    empty: h(
      Empty,
      { icon: 'alert', title: 'No silences' },
      html`<p>A silence holds back alerts for a time, as during a repair.</p>`,
    ),
  });
}
