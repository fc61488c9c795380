import { h } from 'preact';
import type { StatusView } from '#proto/api/observing.ts';
import {
  anyNodeAnswer,
  LOSS_HEADINGS,
  lossRow,
  type NodeLoss,
  UNHARMED,
} from '#proto/text/plans/node-loss.ts';
import { useAnyNode } from '../../client/use-any-node.ts';
import { objectHref } from '../../model/address.ts';
import { counted } from '../../model/format.ts';
import { HARM_TONES, harmful, isSmall, shapeOf } from '../../model/overview/any-node.ts';
import { Button } from '../../parts/button.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { Notice } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';

const COLUMNS = LOSS_HEADINGS.map(
  (heading, at): Column<NodeLoss> => ({
    heading,
    cell: (loss) => {
      const text = lossRow(loss)[at];
      if (at === 0) return html`<a href=${objectHref('node', loss.Node, { tab: 'loss' })}>${text}</a>`;
      return html`<span class=${text === UNHARMED ? 'muted' : ''}>${text}</span>`;
    },
  }),
);

/** The answer of `shoal what-if`. */
export function AnyNode({ status }: { readonly status: StatusView }): Content {
  const { result, current, begin } = useAnyNode(status);
  const changed = result?.shape === shapeOf(status) ? '' : ', before the last changes';
  const age = result && html`last forecast: ${h(Time, { at: result.atMs })}${changed}`;
  const note = current === undefined ? age : `forecasting the failure of ${current}`;
  const label = result ? 'Forecast again' : 'Forecast';
  const actions = [
    h(Command, { text: 'shoal what-if' }),
    h(Button, { label, icon: 'restart', isDisabled: current !== undefined, onClick: begin }),
  ];
  const wait = isSmall(status) ? 'No forecast yet.' : 'A cluster of this size is forecast only on request.';
  const body = result?.losses
    ? answer(result.losses)
    : html`<div class="card-body">${h(Notice, { tone: 'neutral' }, result ? `No forecast: ${result.error}` : wait)}</div>`;
  return h(Card, { title: 'Can any one node fail?', note, actions, isFlush: true }, body);
}

function answer(losses: readonly NodeLoss[]): Content {
  const { harm, text } = anyNodeAnswer(losses);
  const rows = harmful(losses);
  const others = losses.length - rows.length;
  const rest =
    rows.length > 0 && others > 0 ? ` ${counted(others, 'other node')} can fail without harm.` : '';
  const label = 'Effects of the failure of each node';
  return [
    html`<div class="card-body">${h(Notice, { tone: HARM_TONES[harm] }, `${text}${rest}`)}</div>`,
    rows.length > 0 && h(Table<NodeLoss>, { label, columns: COLUMNS, rows, keyOf: ({ Node }) => Node }),
  ];
}
