import type { EventJson } from '#proto/api/docker.ts';
import type { ChartView, LoadView } from '#proto/api/observing.ts';
import type { RevisionView } from '#proto/api/services.ts';
import { bytesText, numberText } from '../format.ts';
import type { Tone } from '../tones.ts';

interface ChartKind {
  readonly title: string;
  /** Labels by the fields of the points. */
  readonly lines: Readonly<Partial<Record<keyof LoadView, string>>>;
  readonly format: (value: number) => string;
  readonly isBytes?: boolean;
}

interface LoadChart extends Omit<ChartKind, 'lines'> {
  readonly timesMs: readonly number[];
  readonly series: readonly {
    readonly label: string;
    readonly values: (number | null)[];
    readonly tone?: Tone;
  }[];
}

interface EventMark {
  readonly atMs: number;
  readonly label: string;
  readonly tone: Tone;
}

const KINDS: readonly ChartKind[] = [
  {
    title: 'CPU (100 % is one core)',
    lines: { CPUPercent: 'Mean', CPUPercentMax: 'Peak' },
    format: (value) => `${numberText(value)} %`,
  },
  {
    title: 'Memory',
    lines: { MemoryBytes: 'Mean', MemoryBytesMax: 'Peak' },
    format: bytesText,
    isBytes: true,
  },
  {
    title: 'Requests a second',
    lines: { RequestsPerSecond: 'All', Errors: 'Status 5xx' },
    format: numberText,
  },
  {
    title: 'Latency',
    lines: { LatencyMs: 'Mean', LatencyP95Ms: 'P95' },
    format: (value) => `${numberText(value)} ms`,
  },
  {
    title: 'Network',
    lines: { ReceivedBytesPerSecond: 'Received', SentBytesPerSecond: 'Sent' },
    format: (value) => `${bytesText(value)}/s`,
    isBytes: true,
  },
  { title: 'Disk', lines: { DiskBytes: 'Used', DiskTotalBytes: 'Size' }, format: bytesText, isBytes: true },
  { title: 'Tasks', lines: { Tasks: 'Running', Restarts: 'Restarts' }, format: numberText },
];

/** Returns the charts for which something was measured. */
export function loadCharts({ Points }: ChartView): LoadChart[] {
  const timesMs = Points.map(({ At }) => Date.parse(At));
  return KINDS.map(({ lines, ...kind }) => {
    const series = Object.entries(lines).map(([field, label]) => ({
      label,
      values: Points.map((point) => shownValue(point, field as keyof LoadView)),
      ...((field === 'Errors' || field === 'Restarts') && { tone: 'error' as const }),
    }));
    return { ...kind, timesMs, series };
  }).filter(({ series }) => series.some(({ values }) => values.some((value) => value !== null)));
}

/** Errors share their axis with requests, so they become a rate. */
function shownValue(point: LoadView, field: keyof LoadView): number | null {
  const value = point[field];
  if (value === undefined) return null;
  if (field !== 'Errors') return value;
  return point.Seconds ? value / point.Seconds : null;
}

/** Returns a mark for each revision and each failed task, in order of time. */
export function marksOf(revisions: readonly RevisionView[], events: readonly EventJson[]): EventMark[] {
  const deployed = revisions.map(
    ({ Revision, CreatedAt, Author }): EventMark => ({
      atMs: Date.parse(CreatedAt),
      label: `revision ${Revision}${Author === undefined ? '' : ` by ${Author}`}`,
      tone: 'neutral',
    }),
  );
  const crashed = events
    .filter(({ Action }) => Action === 'fail' || Action === 'reject')
    .map(({ time, Actor: { Attributes } }): EventMark => {
      const cause = Attributes['oomKilled'] ? 'out of memory' : (Attributes['error'] ?? 'no reason is known');
      return {
        atMs: time * 1_000,
        label: `a task failed on ${Attributes['node.name'] ?? 'a node'}: ${cause}`,
        tone: 'error',
      };
    });
  return [...deployed, ...crashed].sort((a, b) => a.atMs - b.atMs);
}
