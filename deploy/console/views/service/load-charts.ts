import { h } from 'preact';
import type { ChartView } from '#proto/api/observing.ts';
import { useParameter } from '../../client/address.ts';
import { useApi } from '../../client/use-api.ts';
import { loadCharts } from '../../model/service/charts.ts';
import { Card } from '../../parts/card.ts';
import { Chart, type Mark } from '../../parts/chart.ts';
import { Choice } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded, Notice } from '../../parts/states.ts';

interface LoadChartsProps {
  readonly kind: 'service' | 'node';
  readonly id: string;
  readonly marks?: readonly Mark[];
  /** Tells what the marks mean. */
  readonly legend?: Content;
}

export const DEFAULT_RANGE = '1h';
const RANGES = ['15m', DEFAULT_RANGE, '6h', '24h', '7d', '30d'];
/** The history gains a point each minute. */
const RELOAD_MS = 30_000;

/** The past load of a service or a node, in the time range of the address. */
export function LoadCharts({ kind, id, marks = [], legend }: LoadChartsProps): Content {
  const [since, setSince] = useParameter('since', DEFAULT_RANGE);
  const result = useApi(`GET /shoal/history/${kind}s/{id}`, { id, query: { since }, everyMs: RELOAD_MS });
  return html`
    <div class="row">
      ${legend}<span class="end" />
      ${h(Choice, { label: 'Time range', value: since, options: RANGES, onChange: setSince })}
    </div>
    ${loaded(result, (history) => chartCards(history, marks))}`;
}

function chartCards(history: ChartView, all: readonly Mark[]): Content {
  const marks = all.filter(({ atMs }) => atMs >= Date.parse(history.Since));
  // An event of the running minute has no point yet.
  const rangeMs = [
    Date.parse(history.Since),
    Math.max(Date.parse(history.Until), marks.at(-1)?.atMs ?? 0),
  ] as const;
  const cards = loadCharts(history).map((chart) =>
    h(Card, { key: chart.title }, h(Chart, { ...chart, marks, rangeMs })),
  );
  const hint = html`<p>Running tasks are measured, and each minute appears after its end.</p>`;
  return html`
    ${history.Warning !== undefined && h(Notice, { tone: 'warning' }, history.Warning)}
    ${cards.length > 0 ? html`<div class="grid service-charts">${cards}</div>` : h(Card, {}, h(Empty, { icon: 'clock', title: 'No measurements in this time' }, hint))}`;
}
