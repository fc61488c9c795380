import type { ChartView, ClusterLoadView, LoadView } from '#proto/api/observing.ts';
import { implement } from '#proto/api/routes.ts';
import { codeOf, ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { timestamp } from '../../api/convert/time.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ClusterApiModules, ManagerApiModules } from '../../api/manager.ts';
import { findNode, findService } from '../../control/lookup.ts';
import { idlenessOf } from '../../orchestrator/explain/service-health.ts';
import { taskCounts } from '../../orchestrator/explain/task-counts.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { chartOf, chartRangeOf } from './chart.ts';
import type { Frames, Series } from './frames.ts';
import type { History } from './history.ts';
import { nodeSubject, serviceSubject } from './measure.ts';
import type { CurrentLoad } from './recorder.ts';
import { loadView } from './replies.ts';
import type { Subject } from './sample.ts';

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
        return { ...named(subject), Project: subject.project, ...tasks };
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
  // A service that exists belongs to its present project, whichever was recorded.
  const isVisible = ({ id, project }: Series): boolean => {
    const service = wholeOf(view).services.get(id as ServiceId);
    return (
      kind === 'node' ||
      mayTake(caller, 'view', service ? serviceSubject(wholeOf(view), service).project : project)
    );
  };
  const recorded = frames.seriesOf(kind, ref).filter(isVisible);
  const present = findPresent(view, kind, ref);
  const isExact = present?.id === ref || present?.name === ref;
  const subject = isExact ? present : (recorded[0] ?? present);
  if (subject === undefined)
    throw new ShoalError('NOT_FOUND', `${kind} ${ref} not found, nor any history of it`);
  const earlier = recorded.filter(({ id, project }) => id !== subject.id && project === subject.project);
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
