import type { EventJson } from '#proto/api/docker.ts';
import type { ChartView, LoadView } from '#proto/api/observing.ts';
import { humanSize, minuteOf, tableLines } from '../output.ts';
import { printable } from '../printable.ts';
import { bytesPerSecond, cell, decimal, milliseconds, partOf, percent } from './cells.ts';

interface Row {
  readonly name: string;
  readonly field: keyof LoadView;
  readonly format: (value: number) => string;
  /** Has the highest values, if these are not those of `field`. */
  readonly peak?: keyof LoadView;
  /** Has the value of a full bar, if that is not the highest. */
  readonly limit?: keyof LoadView;
  /** What the summary of `field` is, if not a mean. */
  readonly summary?: 'sum' | 'max';
}

const ROWS: readonly Row[] = [
  { name: 'CPU', field: 'CPUPercent', format: percent, peak: 'CPUPercentMax' },
  {
    name: 'MEMORY',
    field: 'MemoryBytes',
    format: humanSize,
    peak: 'MemoryBytesMax',
    limit: 'MemoryTotalBytes',
  },
  { name: 'DISK', field: 'DiskBytes', format: humanSize, limit: 'DiskTotalBytes', summary: 'max' },
  { name: 'NET IN', field: 'ReceivedBytesPerSecond', format: bytesPerSecond },
  { name: 'NET OUT', field: 'SentBytesPerSecond', format: bytesPerSecond },
  { name: 'TASKS', field: 'Tasks', format: decimal },
  { name: 'RESTARTS', field: 'Restarts', format: String, summary: 'sum' },
  { name: 'REQ/S', field: 'RequestsPerSecond', format: decimal },
  { name: '5XX', field: 'Errors', format: String, summary: 'sum' },
  { name: 'LATENCY', field: 'LatencyMs', format: milliseconds },
  { name: 'P95', field: 'LatencyP95Ms', format: milliseconds, summary: 'max' },
];
const BARS = '▁▂▃▄▅▆▇█';
const GAP = '·';

/** Returns one line of bars for each value that was measured. */
export function chartLines(chart: ChartView): string[] {
  const { Name, Removed, Since, Until, StepSeconds, Summary, Points } = chart;
  const rows = rowsOf(chart).map((row) => {
    const values = Points.map((point) => point[row.field]);
    return [row.name, sparkline(values, row.limit && Summary[row.limit]), summaryOf(row, chart)];
  });
  const title = `${printable(Name)}${Removed ? ' (removed)' : ''}, ${minuteOf(Since)} to ${minuteOf(Until)}`;
  if (rows.length === 0) return [`${title}: nothing was measured. A minute is recorded after its end.`];
  const step = StepSeconds % 3_600 === 0 ? `${StepSeconds / 3_600} h` : `${StepSeconds / 60} min`;
  const legend = `${step} a bar, ${GAP} not measured`;
  return [`${title}; ${legend}`, ...tableLines([], rows)];
}

/** Returns the headings of a table of points, and the function for its rows. */
export function pointsForm(chart: ChartView): {
  readonly headings: string[];
  readonly row: (point: ChartView['Points'][number]) => string[];
} {
  const rows = rowsOf(chart);
  return {
    headings: ['TIME', ...rows.map(({ name }) => name)],
    row: (point) => [minuteOf(point.At), ...rows.map(({ field, format }) => cell(point[field], format))],
  };
}

export function eventLine({ Type, Action, Actor, time }: EventJson): string {
  const { name = '', error, 'node.name': node, ...others } = Actor.Attributes;
  const changes = Object.entries(others).filter(([key]) => /\.new$|^reason$/.test(key));
  const details = [
    node && `on ${node}`,
    error,
    ...changes.map(([key, value]) => `${key.split('.')[0]}=${value}`),
  ];
  const at = minuteOf(new Date(time * 1_000).toISOString());
  return printable(
    `${at}  ${[`${Type} ${Action} ${name}`.trimEnd(), ...details.filter(Boolean)].join(', ')}`,
  );
}

function rowsOf({ Summary }: ChartView): Row[] {
  return ROWS.filter(({ field }) => Summary[field] !== undefined);
}

/** The lowest bar stands only for zero, so that a single error shows. */
function sparkline(values: readonly (number | undefined)[], limit: number | undefined): string {
  const top = Math.max(limit ?? 0, ...values.map((value) => value ?? 0)) || 1;
  return values.map((value) => (value === undefined ? GAP : BARS[Math.ceil((value / top) * 7)])).join('');
}

function summaryOf(
  { field, format, peak = field, limit, summary }: Row,
  { Summary, Points }: ChartView,
): string {
  if (summary === 'sum') return `total ${cell(Summary[field], format)}`;
  const max = Math.max(...Points.map((point) => point[peak] ?? 0));
  const total = limit && Summary[limit];
  const highest = `max ${total === undefined ? format(max) : partOf(max, total, format)}`;
  const cores =
    field === 'CPUPercent' && Summary.Cores !== undefined ? ` (all cores are ${Summary.Cores * 100}%)` : '';
  return summary === 'max' ? highest : `mean ${cell(Summary[field], format)}, ${highest}${cores}`;
}
