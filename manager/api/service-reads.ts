import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { type Filters, matchesFilter, matchesLabels, parseFilters } from '#proto/http/filters.ts';
import { type ApiRequest, boolQuery, json, type Reply } from '#proto/http/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isScheduled, jobIterationOf } from '#proto/types/job-schedule.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { findService } from '../control/lookup.ts';
import { isLost, isUnconfirmed } from '../orchestrator/slots.ts';
import type { StoreView } from '../store/view.ts';
import { type ServiceViewOpts, serviceView, type TaskCounts } from './convert/service-view.ts';

/** Tasks counted before yielding to the event loop: a few milliseconds of work. */
const SLICE_TASKS = 20_000;

const KEYS = ['id', 'label', 'mode', 'name', 'runtime'];

/** API version that introduced ServiceStatus. */
const STATUS_SINCE_MINOR = 41;

export async function listServices(view: StoreView, { query, version }: ApiRequest): Promise<Reply> {
  const filters = parseFilters(query, KEYS);
  const withCounts = boolQuery(query, 'status') && version.minor >= STATUS_SINCE_MINOR;
  const chosen = [...view.services.all()].filter((service) => isChosen(service, filters));
  const views: ReturnType<typeof serviceView>[] = [];
  // Each task needs its node, and a Map finds it several times faster than the store's tree.
  const nodes = new Map(withCounts ? [...view.nodes.all()].map((node) => [node.id, node]) : []);
  let counted = 0;
  for (const service of chosen) {
    views.push(viewOf(view, service, withCounts ? { counts: taskCounts(view, nodes, service) } : {}));
    counted += withCounts ? view.tasks.serviceTaskCount(service.id) : 0;
    if (counted < SLICE_TASKS) continue;
    counted = 0;
    await yieldToEventLoop();
  }
  return json(views);
}

function isChosen({ id, spec, pendingDelete }: Service, filters: Filters): boolean {
  return (
    !pendingDelete &&
    matchesFilter(filters, 'id', (value) => id.startsWith(value)) &&
    matchesFilter(filters, 'name', (value) => spec.name.startsWith(value)) &&
    matchesFilter(filters, 'mode', (value) => spec.mode.kind === value) &&
    matchesFilter(filters, 'runtime', (value) => value === 'container' || value === '') &&
    matchesLabels(filters, spec.labels)
  );
}

export function inspectService(view: StoreView, request: ApiRequest): Reply {
  const insertDefaults = boolQuery(request.query, 'insertDefaults');
  return json(viewOf(view, findService(view, request.ref), { insertDefaults }));
}

function viewOf(view: StoreView, service: Service, opts: ServiceViewOpts): ReturnType<typeof serviceView> {
  const runStartedAtMs = isScheduled(service.spec)
    ? service.schedule?.runs.at(-1)?.startedAtMs
    : view.revision(service.id, service.specVersion)?.createdAtMs;
  return serviceView(view, service, {
    ...opts,
    ...(runStartedAtMs !== undefined && { runStartedAtMs }),
  });
}

/**
 * Counts the running, desired and completed tasks of a service. A task counts as running only if its node is ready, and as
 * desired only if its node is not down. For a job, only the tasks of its current run count.
 */
export function taskCounts(view: StoreView, nodes: ReadonlyMap<NodeId, Node>, service: Service): TaskCounts {
  const isOfJob = isJob(service.spec.mode);
  const run = jobIterationOf(service);
  let running = 0;
  let wanted = 0;
  let completed = 0;
  for (const task of view.tasks.lazyByService(service.id)) {
    const { state, specVersion } = task;
    if (isOfJob && specVersion !== run) continue;
    if (state === TaskState.Running && !isUnconfirmed(task, nodes)) running++;
    if (isOfJob && state === TaskState.Complete) completed++;
    else if (!isAskedToStop(task) && !isLost(task, nodes)) wanted++;
  }
  return { running, desired: desiredTasks(service, wanted), completed };
}

/** As in Docker, the desired tasks of a replicated job are those that may run at the same time. */
function desiredTasks({ spec: { mode }, asleep }: Service, wanted: number): number {
  if (mode.kind === 'replicated') return asleep ? 0 : mode.replicas;
  return mode.kind === 'replicated-job' ? mode.maxConcurrent : wanted;
}
