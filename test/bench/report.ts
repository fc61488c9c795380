import Table from 'cli-table3';
import type { Outcome } from './runner.ts';
import { median, rangeOf } from './statistics.ts';
import type { Bench, Figure, FigureValues } from './subject.ts';

/** One figure as printed by `--json`: medians, and the ratio Shoal / peer. */
export interface FigureLine {
  readonly bench: string;
  readonly figure: string;
  /** Infinite, and null in JSON, if the figure was not reached. */
  readonly value: number;
  readonly unit: Figure['unit'];
  readonly peer: string;
  /** Absent, like the ratio, for a figure that only Shoal has. */
  readonly peerValue?: number;
  readonly ratio?: number;
  /** Number of values behind each median (the smaller of both sides). */
  readonly runs: number;
}

/** Returns the measured figures in the benchmark's order. */
export function linesOf(name: string, bench: Bench, { figures }: Outcome): FigureLine[] {
  return bench.figures.flatMap((figure) => {
    const measured = figures.get(figure.name);
    return measured === undefined ? [] : [lineOf(name, bench, figure, measured)];
  });
}

function lineOf(name: string, bench: Bench, figure: Figure, { ours, theirs }: FigureValues): FigureLine {
  const value = median(ours);
  const line = {
    bench: name,
    figure: figure.name,
    value: rounded(value),
    unit: figure.unit,
    peer: figure.peer ?? bench.peer.name,
  };
  if (theirs.length === 0) return { ...line, runs: ours.length };
  const peerValue = median(theirs);
  return {
    ...line,
    peerValue: rounded(peerValue),
    ratio: value === peerValue ? 1 : rounded(value / peerValue),
    runs: Math.min(ours.length, theirs.length),
  };
}

/** Three digits: further ones differ between runs on a shared machine. */
function rounded(value: number): number {
  return Number(value.toPrecision(value >= 100 ? Math.ceil(Math.log10(value)) : 3));
}

/** Returns a table with median and range of both sides, their ratio, and the goal. */
export function tableOf(name: string, bench: Bench, outcome: Outcome): string {
  const table = new Table({
    head: ['figure', 'unit', 'Shoal', bench.peer.name, 'ratio', 'goal', 'what it is'],
    style: { head: [], border: [] },
    colAligns: ['left', 'left', 'right', 'right', 'right', 'right', 'left'],
  });
  for (const line of linesOf(name, bench, outcome)) {
    const figure = bench.figures.find((one) => one.name === line.figure) as Figure;
    const { ours, theirs } = outcome.figures.get(line.figure) as FigureValues;
    table.push([
      line.figure,
      line.unit,
      withRange(line.value, ours),
      withRange(line.peerValue, theirs),
      Number.isFinite(line.ratio) ? `${line.ratio?.toFixed(2)}x` : '',
      figure.goal === undefined ? '' : `${figure.goal}x`,
      figure.meaning,
    ]);
  }
  return table.toString();
}

function withRange(value: number | undefined, values: readonly number[]): string {
  if (value === undefined) return '';
  if (value === Number.POSITIVE_INFINITY) return 'not reached';
  const [least, most] = rangeOf(values).map(rounded);
  return `${value} (${least} to ${most}, ${values.length})`;
}
