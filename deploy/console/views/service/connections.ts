import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { ClusterRefusal, ConnectionCheck, RefusalsView } from '#proto/api/network.ts';
import {
  endsOf,
  refusalGaps,
  refusalKey,
  resultText,
  ruleCheckText,
  ruleText,
  suggestionLines,
} from '#proto/text/refusals.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { numberText } from '../../model/format.ts';
import { Badge } from '../../parts/badge.ts';
import { Button } from '../../parts/button.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { Field } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded, Notice } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import type { ServiceProps } from './context.ts';

/** Each load asks all nodes. */
const RELOAD_MS = 15_000;

const COLUMNS: readonly Column<ClusterRefusal>[] = [
  { heading: 'Client', cell: (row) => html`<span class="mono">${endsOf(row).client}</span>` },
  { heading: 'Server', cell: (row) => html`<span class="mono">${endsOf(row).server}</span>` },
  { heading: 'Rule', cell: ruleText },
  {
    heading: 'Result',
    cell: (row) =>
      h(Badge, {
        tone: row.AllowedNow ? 'neutral' : row.Passed ? 'warning' : 'error',
        text: resultText(row),
      }),
  },
  { heading: 'Nodes', cell: ({ Nodes }) => Nodes.join(', ') },
  { heading: 'Count', kind: 'number', cell: ({ Count }) => numberText(Count) },
  { heading: 'Last', kind: 'number', cell: ({ LastAt }) => h(Time, { at: LastAt }) },
];

/** What network rules have refused from and to the service, and whether they allow a connection. */
export function ConnectionsTab({ service, project }: ServiceProps): Content {
  const { Name: name } = service.Spec;
  return [may('logs', project) && h(Refusals, { name }), h(Check, { key: name, name })];
}

function Refusals({ name }: { readonly name: string }): Content {
  const query = { service: name };
  return loaded(useApi('GET /shoal/network/refused', { query, everyMs: RELOAD_MS }), refusalCards);
}

function refusalCards(view: RefusalsView): Content {
  const { Refusals: rows, More, Suggestions } = view;
  const label = 'Refused connections';
  const hint = html`<p>The labels <code>shoal.network.allow-from</code> and <code>allow-to</code> limit a service's connections.</p>`;
  const empty = h(Empty, { icon: 'route', title: 'No refusal is recorded' }, hint);
  const note = More > 0 ? `${More} older ones are not listed` : undefined;
  return [
    refusalGaps(view).map((gap) => h(Notice, { tone: 'warning' }, gap)),
    h(
      Card,
      { title: label, note, isFlush: true },
      h(Table<ClusterRefusal>, { label, columns: COLUMNS, rows, keyOf: refusalKey, empty }),
    ),
    Suggestions.length > 0 &&
      h(
        Card,
        { title: 'Labels that would allow them', note: 'Review each entry' },
        h(Command, { text: suggestionLines(Suggestions).join('\n') }),
      ),
  ];
}

function Check({ name }: { readonly name: string }): Content {
  const [typed, setTyped] = useState({ client: name, server: '' });
  const [query, setQuery] = useState(typed);
  const isWanted = query.server !== '';
  const result = useApi('GET /shoal/network/check', { query, isWanted, on: ['service'] });
  const submit = (event: Event): void => {
    event.preventDefault();
    setQuery({ client: typed.client.trim(), server: typed.server.trim() });
  };
  const field = (label: string, end: keyof typeof typed, placeholder: string): Content =>
    h(Field, {
      label,
      placeholder,
      value: typed[end],
      onChange: (value) => setTyped({ ...typed, [end]: value }),
    });
  return h(
    Card,
    { title: 'Check a connection' },
    html`
      <form class="row service-chooser" onSubmit=${submit}>
        ${field('Client', 'client', 'Service or address')}${field('Server', 'server', 'db:5432')}${h(Button, { label: 'Check' })}
      </form>`,
    isWanted && loaded(result, verdict),
  );
}

function verdict({ Allowed, Client, Server, Path, Rules }: ConnectionCheck): Content {
  const state = Allowed
    ? ({ tone: 'good', text: 'allowed' } as const)
    : ({ tone: 'error', text: 'refused' } as const);
  const reasons = [Path.Message, ...Rules.map(ruleCheckText)].map((reason) => html`<li>${reason}</li>`);
  return html`<p>${h(Badge, state)} <span class="mono">${Client} to ${Server}</span></p><ul>${reasons}</ul>`;
}
