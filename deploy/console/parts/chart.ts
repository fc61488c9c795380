import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { useCell } from '../client/cell.ts';
import { colourOf, isDark } from '../client/theme.ts';
import { momentText } from '../model/format.ts';
import type { Tone } from '../model/tones.ts';
import { type Content, html } from './html.ts';
import { icon } from './icon.ts';

interface Series {
  readonly label: string;
  /** One for each time; null where it is unknown. */
  readonly values: readonly (number | null)[];
  /** Only for a series with a meaning, such as errors. */
  readonly tone?: Tone;
}

/** An event, drawn as a vertical line: dashed for an error or a warning. */
export interface Mark {
  readonly atMs: number;
  readonly label: string;
  readonly tone: Tone;
}

interface ChartProps {
  readonly title: string;
  /** Ascending. */
  readonly timesMs: readonly number[];
  /** At most three. */
  readonly series: readonly Series[];
  readonly marks?: readonly Mark[];
  /** The time axis; by default from the first to the last time. */
  readonly rangeMs?: readonly [from: number, to: number];
  readonly format: (value: number) => string;
  /** Puts the lines of the grid at powers of two, which are round numbers of KiB or GiB. */
  readonly isBytes?: boolean;
}

const HEIGHT = 160;
const DASHES = [[], [6, 3], [2, 3]];
const POWERS_OF_TWO = Array.from({ length: 53 }, (_, power) => 2 ** power);
const MARKS_LISTED_MAX = 50;

function tokenOf({ tone }: Series, at: number): string {
  return tone === undefined ? `--series-${at + 1}` : `--${tone}`;
}

/** Lines over time. The legend has the newest values, or those at the pointer; the figures are also given as text. */
export function Chart(props: ChartProps): Content {
  const { title, timesMs, series, marks = [], format } = props;
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  const shape = [useCell(isDark), ...series.map(({ label }) => label)].join();
  useEffect(() => {
    const element = holder.current as HTMLDivElement;
    const made = new uPlot(
      optionsOf(() => latest.current, element.clientWidth),
      [[], ...series.map(() => [])],
      element,
    );
    const resizes = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT }));
    resizes.observe(element);
    plot.current = made;
    return () => {
      resizes.disconnect();
      made.destroy();
    };
  }, [shape]);
  useEffect(() => plot.current?.setData([[...timesMs], ...series.map(({ values }) => [...values])]));
  return html`
    <figure class="chart">
      <figcaption>${title}</figcaption>
      <div ref=${holder} aria-hidden="true" />
      <details>
        <summary>Figures<span class="unseen"> of ${title}</span></summary>
        <ul>${series.map((each) => html`<li>${summaryOf(each, format)}</li>`)}${marks.slice(-MARKS_LISTED_MAX).map(markItem)}</ul>
      </details>
    </figure>`;
}

function markItem({ atMs, label, tone }: Mark): Content {
  return html`<li class="tone-${tone}">${icon(tone)} ${momentText(atMs)}: ${label}</li>`;
}

function summaryOf({ label, values }: Series, format: ChartProps['format']): string {
  const known = values.filter((value) => value !== null);
  const newest = known.at(-1);
  if (newest === undefined) return `${label}: no measurements`;
  const mean = known.reduce((sum, value) => sum + value) / known.length;
  return `${label}: newest ${format(newest)}, mean ${format(mean)}, highest ${format(Math.max(...known))}`;
}

function optionsOf(props: () => ChartProps, width: number): uPlot.Options {
  const { series, format, isBytes } = props();
  const axis = {
    stroke: colourOf('--muted'),
    font: `11px ${getComputedStyle(document.body).fontFamily}`,
    ticks: { show: false },
  };
  const time = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' });
  const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });
  const timeText = (ms: number): string => (time.format(ms) === '00:00' ? day : time).format(ms);
  return {
    ...{ width, height: HEIGHT, ms: 1, padding: [10, 14, 0, 0] },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: { range: (_, from, to) => [...(props().rangeMs ?? [from, to])] },
      y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.1 : 1] },
    },
    axes: [
      { ...axis, size: 26, space: 70, grid: { show: false }, values: (_, ticks) => ticks.map(timeText) },
      {
        ...axis,
        ...(isBytes && { incrs: POWERS_OF_TWO }),
        size: 66,
        grid: { stroke: colourOf('--line'), width: 1 },
        values: (_, ticks) => ticks.map(format),
      },
    ],
    series: [
      {
        label: 'Time',
        value: (_, ms: number | null) => (ms === null ? 'newest' : `${day.format(ms)} ${time.format(ms)}`),
      },
      ...series.map((each, at) => lineOf(each, at, props)),
    ],
    hooks: { draw: [(plot) => drawMarks(plot, props().marks ?? [])] },
  };
}

function lineOf(series: Series, at: number, props: () => ChartProps): uPlot.Series {
  const stroke = colourOf(tokenOf(series, at));
  const newest = (): number | null | undefined =>
    props().series[at]?.values.findLast((value) => value !== null);
  return {
    ...{ label: series.label, stroke, width: 1.5, dash: DASHES[at] ?? [], points: { size: 4, fill: stroke } },
    ...(at === 0 && { fill: stroke.replace(')', ', 0.1)') }),
    value: (_plot, value: number | null, _series, index) => {
      const shown = (index === null ? newest() : value) ?? undefined;
      return shown === undefined ? '–' : props().format(shown);
    },
  };
}

function drawMarks(plot: uPlot, marks: readonly Mark[]): void {
  const { ctx, bbox } = plot;
  const unit = devicePixelRatio;
  ctx.save();
  for (const [tone, group] of Map.groupBy(marks, (mark) => mark.tone)) {
    ctx.strokeStyle = ctx.fillStyle = colourOf(`--${tone}`);
    ctx.lineWidth = unit;
    ctx.setLineDash(tone === 'error' || tone === 'warning' ? [3 * unit, 3 * unit] : []);
    for (const { atMs } of group) {
      const x = Math.round(plot.valToPos(atMs, 'x', true));
      if (x < bbox.left || x > bbox.left + bbox.width) continue;
      // Whole lines would hide the curves of a service that is deployed often.
      ctx.stroke(new Path2D(`M${x} ${bbox.top}v${9 * unit}`));
      ctx.fill(new Path2D(`M${x} ${bbox.top}l${-4 * unit} ${-6 * unit}h${8 * unit}z`));
    }
  }
  ctx.restore();
}
