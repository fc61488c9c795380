import type { ChartView } from '#proto/api/observing.ts';
import { parseDurationOrDays } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { parseMoment } from '#proto/http/filters.ts';
import { timestamp } from '../../api/convert/time.ts';
import { FRAMES_KEPT, type Frames, MINUTE_MS, QUARTER, type Series } from './frames.ts';
import { loadView } from './replies.ts';
import { RollUp, type Values } from './sample.ts';

const POINTS_DEFAULT = 300;
const POINTS_MAX = 1_000;
const RANGE_DEFAULT_MS = 3_600_000;
/** In minutes. From a quarter on, they are whole quarters. */
const STEPS = [
  1, 2, 3, 5, 10, 15, 30, 45, 60, 90, 120, 180, 240, 360, 480, 720, 1_440, 2_880, 10_080, 44_640,
];
const KEPT = 'the history of load is kept for 30 days';

/** Times are minutes since 1970. `from` is a multiple of a frame's length. */
export interface ChartRange {
  readonly from: number;
  readonly until: number;
  readonly step: number;
  readonly isCut: boolean;
}

/** Returns the part of the requested range that is kept, with the smallest step that gives at most `points` points. */
export function chartRangeOf(query: URLSearchParams, nowMs: number): ChartRange {
  const untilMs = momentOf(query.get('until'), nowMs) ?? nowMs;
  const sinceMs = momentOf(query.get('since'), nowMs) ?? untilMs - RANGE_DEFAULT_MS;
  const points = pointsOf(query.get('points'));
  if (sinceMs >= Math.min(untilMs, nowMs)) throw invalid('since must be before until, and in the past');
  const now = Math.floor(nowMs / MINUTE_MS);
  const [since, oldest] = [Math.floor(sinceMs / MINUTE_MS), now - QUARTER * FRAMES_KEPT];
  const first = Math.max(since, oldest);
  const until = Math.max(since + 1, Math.min(now, Math.ceil(untilMs / MINUTE_MS)));
  if (until <= oldest) throw invalid(`${KEPT}: choose a range after ${timestamp(oldest * MINUTE_MS)}`);
  const fromOf = (step: number): number => (step < QUARTER ? first : first - (first % QUARTER));
  const stepMin = first < now - FRAMES_KEPT ? QUARTER : 1;
  const step = STEPS.find((each) => each >= stepMin && until - fromOf(each) <= each * points) ?? stepMin;
  return { from: fromOf(step), until, step, isCut: since < oldest };
}

function momentOf(text: string | null, nowMs: number): number | undefined {
  if (!text) return undefined;
  const agoMs = text.endsWith('d') ? parseDurationOrDays(text) : undefined;
  return agoMs === undefined ? parseMoment(text, nowMs) : nowMs - agoMs;
}

function pointsOf(text: string | null): number {
  if (text === null) return POINTS_DEFAULT;
  if (/^[1-9]\d*$/.test(text) && Number(text) <= POINTS_MAX) return Number(text);
  throw invalid(`invalid points ${JSON.stringify(text)}: expected a number from 1 to ${POINTS_MAX}`);
}

/** Returns the points of a chart. Several series are those of subjects that had one name, one after the other. */
export async function chartOf(
  frames: Pick<Frames, 'read' | 'quartersEnd'>,
  all: readonly Series[],
  { from, until, step, isCut }: ChartRange,
): Promise<Omit<ChartView, 'ID' | 'Name' | 'Removed'>> {
  const points = Array.from({ length: Math.ceil((until - from) / step) }, () => new RollUp());
  const summary = new RollUp();
  const take = (at: number, values: Values): void => {
    points[Math.floor((at - from) / step)]?.addValues(values);
    summary.addValues(values);
  };
  // The newest minutes are in no quarter yet.
  const minutesFrom = step < QUARTER ? from : Math.max(from, frames.quartersEnd(until));
  for (const series of all) {
    await frames.read(series, { minutes: QUARTER, from, until: minutesFrom }, take);
    await frames.read(series, { minutes: 1, from: minutesFrom, until }, take);
  }
  const timeOf = (minute: number): string => timestamp(minute * MINUTE_MS);
  return {
    ...{ Since: timeOf(from), Until: timeOf(until), StepSeconds: step * 60 },
    ...(isCut && { Warning: `${KEPT}: the range begins at ${timeOf(from)}` }),
    Summary: loadView(summary.sample()),
    Points: points.map((point, index) => ({ At: timeOf(from + index * step), ...loadView(point.sample()) })),
  };
}
