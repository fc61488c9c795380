import type { ChartView, ClusterLoadView, LoadView } from '#proto/api/observing.ts';
import { implement } from '#proto/api/routes.ts';
import { MINUTE_MS, parseDurationOrDays } from '#proto/base/duration.ts';
import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import { parseMoment } from '#proto/http/filters.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { isOfProject, projectIdOf, projectNameOf } from '#proto/types/access/project-id.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { timestamp } from '../../api/convert/time.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ClusterApiModules, ManagerApiModules } from '../../api/manager.ts';
import { findNode, findService } from '../../control/lookup.ts';
import { idlenessOf } from '../../orchestrator/explain/service-health.ts';
import { taskCounts } from '../../orchestrator/explain/task-counts.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import type { Frames, Series } from './frames.ts';
import { FRAMES_KEPT, QUARTER } from './frames.ts';
import type { History } from './history.ts';
import { nodeSubject, serviceSubject } from './measure.ts';
import type { CurrentLoad } from './recorder.ts';
import { loadView } from './replies.ts';
import type { Subject, Values } from './sample.ts';
import { RollUp } from './sample.ts';

/** A simulation has no history. */
export type HistoryManager = ManagerApiModules & { readonly history?: Pick<History, 'current' | 'frames'> };

/** A chart has at most this many of the subjects that had one name, the newest. */
const SERIES_MAX = 200;

/** Returns the routes of the current load, which the leader has, and of its history, which every manager has. */
export function historyRoutes(
  { reads, writes }: Handlers<HistoryManager>,
  { clock }: Pick<ClusterApiModules<HistoryManager>, 'clock'>,
): Route[] {
  const chart = (kind: Subject['kind']) =>
    reads(async (view, request, { history }) => {
      if (history === undefined) throw new ShoalError('UNAVAILABLE', 'this manager keeps no history');
      const range = chartRangeOf(request.query, clock.wallMs());
      const { series, ...subject } = findSeries(view, history.frames, kind, request);
      return json({ ...subject, ...(await chartOf(history.frames, series, range)) });
    });
  return [
    implement(
      'GET /shoal/load',
      writes(({ store, history }) => Promise.resolve(json(clusterLoad(store.view(), history?.current())))),
    ),
    implement('GET /shoal/history/services/{id}', chart('service')),
    implement('GET /shoal/history/nodes/{id}', chart('node')),
  ];
}

function clusterLoad(view: StoreView, current: CurrentLoad | undefined): ClusterLoadView {
  const named = ({ id, name }: Subject) => ({
    ID: id,
    Name: name,
    ...loadView(current?.samples.get(id) ?? {}),
  });
  const services = [...view.services.all()].filter(({ pendingDelete }) => !pendingDelete);
  return {
    ...(current && { At: timestamp(current.atMs) }),
    Services: services
      .map((service) => {
        const subject = serviceSubject(wholeOf(view), service);
        const counts = taskCounts(view, view.nodes, service);
        const Idle = idlenessOf(view, service, counts);
        const tasks = { Tasks: counts.running, DesiredTasks: counts.desired, ...(Idle && { Idle }) };
        return { ...named(subject), Project: projectNameOf(subject.project), ...tasks };
      })
      .sort(byLoad),
    Nodes: [...view.nodes.all()]
      .map((node) => ({ ...named(nodeSubject(node)), State: node.status.state }))
      .sort(byLoad),
  };
}

function byLoad(a: LoadView & { Name: string }, b: LoadView & { Name: string }): number {
  return (b.CPUPercent ?? -1) - (a.CPUPercent ?? -1) || (a.Name < b.Name ? -1 : 1);
}

/** A name includes the earlier subjects of that name in the same project, so that a stack that is deployed anew keeps its chart. */
function findSeries(
  view: StoreView,
  frames: Pick<Frames, 'seriesOf'>,
  kind: Subject['kind'],
  { ref, caller }: ApiRequest,
): Pick<ChartView, 'ID' | 'Name' | 'Removed'> & { readonly series: readonly Series[] } {
  const whole = wholeOf(view);
  const isOf = (projectId: string, { project, first }: Series): boolean =>
    isOfProject(projectId, project, first * MINUTE_MS);
  const isVisible = (series: Series): boolean => {
    if (kind === 'node' || mayTake(caller, 'view', ALL_PROJECTS)) return true;
    // A service that exists belongs to its present project, whichever was recorded.
    const service = whole.services.get(series.id as ServiceId);
    if (service !== undefined) return mayTake(caller, 'view', projectOf(whole, 'service', service));
    const name = projectNameOf(series.project);
    return mayTake(caller, 'view', name) && isOf(projectIdOf(whole, name), series);
  };
  const recorded = frames.seriesOf(kind, ref).filter(isVisible);
  const present = findPresent(view, kind, ref);
  const isExact = present?.id === ref || present?.name === ref;
  const subject = isExact ? present : (recorded[0] ?? present);
  if (subject === undefined)
    throw new ShoalError('NOT_FOUND', `${kind} ${ref} not found, nor any history of it`);
  const earlier = recorded.filter((each) => each.id !== subject.id && isOf(subject.project, each));
  const own = frames.seriesOf(kind, subject.id).filter(({ id }) => id === subject.id);
  const series = [...own, ...earlier].slice(0, SERIES_MAX);
  return { ID: subject.id, Name: subject.name, Removed: subject !== present, series };
}

function findPresent(view: StoreView, kind: Subject['kind'], ref: string): Subject | undefined {
  try {
    return kind === 'node'
      ? nodeSubject(findNode(view, ref))
      : serviceSubject(wholeOf(view), findService(view, ref));
  } catch (error) {
    if (codeOf(error) !== 'NOT_FOUND') throw error;
    return undefined;
  }
}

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

export function momentOf(text: string | null, nowMs: number): number | undefined {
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
