import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { NodeJson } from '#proto/api/docker.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { asApiError, request } from '../../client/api.ts';
import type { Loading } from '../../client/use-api.ts';
import { commandLine } from '../../model/format.ts';
import { whatIfCommand } from '../../model/node/commands.ts';
import { type Fate, lossOf } from '../../model/node/loss.ts';
import { summaryOf } from '../../model/node/node.ts';
import { Badge } from '../../parts/badge.ts';
import { Button } from '../../parts/button.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded, Notice } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';

const COLUMNS: readonly Column<Fate>[] = [
  {
    heading: 'Task or volume',
    cell: ({ name, href }) => html`<a class="node-fate" href=${href}>${name}</a>`,
  },
  { heading: 'Effect', cell: ({ state }) => h(Badge, state) },
  { heading: 'Details', cell: ({ detail }) => detail },
];

export function NodeLoss({ node }: { readonly node: NodeJson }): Content {
  if (node.Status.State !== 'down') return h(Forecast, { node });
  return h(Card, {}, h(Empty, { icon: 'node', title: 'This node is down already' }));
}

/** A forecast can cost a manager seconds, so only a click repeats it. */
function Forecast({ node }: { readonly node: NodeJson }): Content {
  const [round, setRound] = useState(0);
  const [plan, setPlan] = useState<Loading<PlanView>>({});
  useEffect(() => {
    const ended = new AbortController();
    setPlan({});
    request('POST /shoal/plan', { body: { NodesDown: [node.ID] }, signal: ended.signal }).then(
      (data) => setPlan({ data: data as PlanView }),
      (error: unknown) => ended.signal.aborted || setPlan({ error: asApiError(error) }),
    );
    return () => ended.abort();
  }, [node.ID, round]);
  const again = h(Button, { label: 'Forecast again', icon: 'restart', onClick: () => setRound(round + 1) });
  const command = h(Command, { text: commandLine(whatIfCommand(summaryOf(node).name)) });
  return html`
    <div class="row"><p class="muted">A forecast on a copy of the cluster’s state. Nothing changes.</p>
      <div class="row end">${command}${again}</div></div>
    ${loaded(plan, effects)}`;
}

function effects(plan: PlanView): Content {
  const { verdicts, fates } = lossOf(plan);
  const table = h(Table<Fate>, {
    label: 'Effects',
    columns: COLUMNS,
    rows: fates,
    keyOf: ({ name }) => name,
  });
  return [
    verdicts.map(({ tone, text }) => h(Notice, { tone }, text)),
    fates.length > 0 && h(Card, { isFlush: true }, table),
  ];
}
