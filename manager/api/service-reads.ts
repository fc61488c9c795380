import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { type Filters, matchesFilter, matchesLabels, parseFilters } from '#proto/http/filters.ts';
import { type ApiRequest, boolQuery, json, type Reply } from '#proto/http/types.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { findService } from '../control/lookup.ts';
import { idlenessOf } from '../orchestrator/explain/service-health.ts';
import { taskCounts } from '../orchestrator/explain/task-counts.ts';
import type { StoreView } from '../store/view.ts';
import { type ServiceViewOpts, serviceView } from './convert/service-view.ts';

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
    const counts = withCounts ? taskCounts(view, nodes, service) : undefined;
    views.push(viewOf(view, service, counts ? { counts, idleness: idlenessOf(view, service, counts) } : {}));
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
