import Table from 'cli-table3';
import { median } from '../statistics.ts';
import type { FigureValues } from '../subject.ts';
import { figureOf, type Group, labelOf, type Row, SCALES } from './rows.ts';

export const RATIO_MAX = 1.2;
const GROWTH_MAX = 12;
const CONSTANT_GROWTH_MAX = 2;
const SILENCE_MS_MAX = 250;

type Figures = ReadonlyMap<string, FigureValues>;

/** The medians of one row by one way. */
export interface Result {
  readonly label: string;
  /** For each size. */
  readonly sizes: readonly { readonly ours: number; readonly theirs: number | undefined }[];
  readonly ratios: readonly number[];
  /** Shoal's time at ten times the size, divided by that at the usual size. */
  readonly growth: number;
  readonly silenceMs: number;
  /** The limits that the row breaks. */
  readonly marks: readonly ('failed' | 'slow' | 'grows' | 'silent')[];
}

/** Returns the results of all rows: failed ones first, then by their worse ratio. */
export function resultsOf(groups: readonly Group[], figures: Figures): Result[] {
  const rank = ({ marks, ratios }: Result): number =>
    marks.includes('failed') ? Number.MAX_VALUE : Math.max(0, ...ratios);
  return groups
    .flatMap((group) =>
      group.rows.flatMap((row) => row.ways.map((way) => resultOf(labelOf(group, row, way), row, figures))),
    )
    .toSorted((a, b) => rank(b) - rank(a));
}

function resultOf(label: string, row: Row, figures: Figures): Result {
  const values = SCALES.map((scale) => figures.get(figureOf(label, scale)) as FigureValues);
  const sizes = values.map(({ ours, theirs }) => ({
    ours: median(ours),
    theirs: theirs.length === 0 ? undefined : median(theirs),
  }));
  const silenceMs = Math.max(...(figures.get(figureOf(label, 'ping')) as FigureValues).ours);
  if (!values.every(({ ours }) => ours.every(Number.isFinite)))
    return { label, sizes, ratios: [], growth: Number.NaN, silenceMs, marks: ['failed'] };
  const ratios = sizes.flatMap(({ ours, theirs }) => (theirs === undefined ? [] : ours / theirs));
  const [usual, large] = sizes.map(({ ours }) => ours) as [number, number];
  const growth = large / usual;
  const marks = [
    ratios.some((ratio) => ratio > RATIO_MAX) && ('slow' as const),
    growth > (row.isConstant ? CONSTANT_GROWTH_MAX : GROWTH_MAX) && ('grows' as const),
    silenceMs > SILENCE_MS_MAX && ('silent' as const),
  ].filter((mark) => mark !== false);
  return { label, sizes, ratios, growth, silenceMs, marks };
}

/** Returns the table of the results, their geometric mean, and how many rows break each limit. */
export function summaryOf(results: readonly Result[]): string {
  const head = ['row', 'ms', 'peer', 'ratio', 'ms at 10x', 'peer', 'ratio', 'growth', 'ping, ms', 'breaks'];
  const table = new Table({
    head,
    style: { head: [], border: [], compact: true },
    colAligns: head.map((_, at) => (at === 0 || at === head.length - 1 ? 'left' : 'right')),
  });
  table.push(...results.map(cellsOf));
  const ratios = results.flatMap((result) => result.ratios);
  const mean = Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / ratios.length);
  const count = (mark: Result['marks'][number]): string =>
    `${mark}: ${results.filter(({ marks }) => marks.includes(mark)).length} of ${results.length} rows`;
  return [
    table.toString(),
    `geometric mean of ${ratios.length} ratios: ${shown(mean, 2)}`,
    `${count('slow')} take more than ${RATIO_MAX} times as long as the peer`,
    `${count('grows')} take more than ${GROWTH_MAX} times as long at ten times the size, or ${CONSTANT_GROWTH_MAX} times with the same output`,
    `${count('silent')} let a ping wait for more than ${SILENCE_MS_MAX} ms`,
    count('failed'),
  ].join('\n');
}

function cellsOf({ label, sizes, growth, silenceMs, marks }: Result): string[] {
  const times = sizes.flatMap(({ ours, theirs = Number.NaN }) => [
    shown(ours, 0),
    shown(theirs, 0),
    shown(ours / theirs, 2),
  ]);
  return [label, ...times, shown(growth, 1), shown(silenceMs, 0), marks.join(' ')];
}

function shown(value: number, digits: number): string {
  return Number.isFinite(value) ? value.toFixed(digits) : '';
}
