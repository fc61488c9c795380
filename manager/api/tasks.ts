import { codeOf, invalid } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { type Filters, matchesFilter, matchesLabels, parseFilters } from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, json, type Reply } from '#proto/http/types.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { isScheduled, jobIterationOf } from '#proto/types/job-schedule.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal, TaskState, taskStateName } from '#proto/types/states.ts';
import { findNode, findService, findTask } from '../control/lookup.ts';
import { ServiceState } from '../orchestrator/service-state.ts';
import { isAccepting, isLost } from '../orchestrator/slots.ts';
import type { StoreView } from '../store/view.ts';
import { taskView } from './convert/task-view.ts';
import type { Handlers } from './handlers.ts';

export function taskRoutes({ reads }: Handlers): Route[] {
  return [
    route(
      'GET /tasks',
      'view',
      reads((view, request, { nodeId }) => list(view, request, nodeId)),
    ),
    route('GET /tasks/{id}', 'view', reads(inspect)),
  ];
}

/** Tasks filtered before yielding to the event loop: a few milliseconds of work. */
const SLICE_TASKS = 1_000;

const UP_TO_DATE = '_up-to-date';
const KEYS = [UP_TO_DATE, 'desired-state', 'id', 'label', 'name', 'node', 'runtime', 'service'];
const STATES = Object.values(TaskState).map(taskStateName);

async function list(view: StoreView, { query }: ApiRequest, self: NodeId): Promise<Reply> {
  const filters = parseFilters(query, KEYS);
  for (const state of filters.get('desired-state') ?? [])
    if (!STATES.includes(state)) throw invalid(`Invalid desired-state filter: '${state}'`);
  const services = resolved(filters, 'service', (ref) => findService(view, ref).id);
  const nodes = resolved(filters, 'node', (ref) => nodeIdOf(view, ref, self));
  const isShown = filters.has(UP_TO_DATE) ? upToDate(view) : () => true;
  const pages: unknown[][] = [];
  for (const some of slices(candidates(view, services, nodes))) {
    const chosen = some.filter((task) => isChosen(view, task, filters) && isShown(task));
    if (chosen.length > 0) pages.push(chosen.map((task) => taskView(view, task)));
    await yieldToEventLoop();
  }
  return pages.length > 1 ? await longList(pages) : json(pages[0] ?? []);
}

function* slices(lists: Iterable<readonly Task[]>): Generator<readonly Task[]> {
  for (const list of lists)
    for (let from = 0; from < list.length; from += SLICE_TASKS) yield list.slice(from, from + SLICE_TASKS);
}

/**
 * Writes a list in several pieces, because serializing ten thousand tasks at once would block the event loop for 0.1 s
 * or more.
 */
async function longList(pages: readonly unknown[][]): Promise<Reply> {
  const texts: Buffer[] = [];
  for (const views of pages) {
    texts.push(Buffer.from(`${texts.length === 0 ? '[' : ','}${JSON.stringify(views).slice(1, -1)}`));
    await yieldToEventLoop();
  }
  const body = Buffer.concat([...texts, Buffer.from(']\n')]);
  return { kind: 'bytes', status: 200, contentType: 'application/json', body };
}

function inspect(view: StoreView, request: ApiRequest): Reply {
  return json(taskView(view, findTask(view, request.ref)));
}

/** Returns the ids for the values of a filter, or undefined if the filter is not set. */
function resolved<Id>(filters: Filters, key: string, find: (ref: string) => Id): ReadonlySet<Id> | undefined {
  const refs = filters.get(key) ?? [];
  return refs.length === 0 ? undefined : new Set(refs.map(find));
}

/** Resolves `self` to this node's id, unless a node has that name. */
function nodeIdOf(view: StoreView, ref: string, self: NodeId): NodeId {
  try {
    return findNode(view, ref).id;
  } catch (error) {
    if (ref === 'self' && codeOf(error) === 'NOT_FOUND') return self;
    throw error;
  }
}

/** Yields the tasks of the requested services and nodes in batches, without reading the others. */
function* candidates(
  view: StoreView,
  requested: ReadonlySet<ServiceId> | undefined,
  nodes: ReadonlySet<NodeId> | undefined,
): Generator<readonly Task[]> {
  const { tasks } = view;
  // Paging through a scoped view would decode the tasks of all other projects, too.
  const services =
    requested ?? (view.whole && !nodes ? Array.from(view.services.all(), ({ id }) => id) : undefined);
  for (const id of services ?? []) {
    const found = tasks.byService(id);
    yield nodes === undefined
      ? found
      : found.filter(({ nodeId }) => nodeId !== undefined && nodes.has(nodeId));
  }
  if (services !== undefined) return;
  for (const id of nodes ?? []) yield tasks.byNode(id);
  if (nodes !== undefined) return;
  for (let some = tasks.pageAfter(undefined, SLICE_TASKS); some.length > 0;) {
    yield some;
    some = tasks.pageAfter(some.at(-1)?.id, SLICE_TASKS);
  }
}

function isChosen(view: StoreView, task: Task, filters: Filters): boolean {
  return (
    !isLeftOver(view, task) &&
    matchesFilter(filters, 'id', (value) => task.id.startsWith(value)) &&
    matchesFilter(filters, 'desired-state', (value) => taskStateName(task.desired) === value) &&
    matchesFilter(filters, 'runtime', (value) => value === 'container' || value === '') &&
    matchesFilter(filters, 'name', (value) => nameOf(view, task).startsWith(value)) &&
    matchesLabels(filters, labelsOf(view, task))
  );
}

/**
 * Whether a task of a removed service has ended. `docker stack rm --detach=false` counts the replies that have such a task, and
 * waits until that count equals the number of tasks, which may then never happen.
 */
function isLeftOver({ services }: StoreView, { serviceId, status }: Task): boolean {
  if (!isTerminal(status.state)) return false;
  const service = services.get(serviceId);
  return service === undefined || service.pendingDelete === true;
}

/** `web.1.<task id>`, or `web.<node id>.<task id>` for a global service. */
function nameOf(view: StoreView, task: Task): string {
  const service = view.revision(task.serviceId, task.specVersion)?.serviceName ?? task.serviceId;
  return `${service}.${task.slot === 0 ? (task.nodeId ?? '') : task.slot}.${task.id}`;
}

function labelsOf(
  view: StoreView,
  { serviceId, specVersion }: Task,
): Readonly<Record<string, string>> | undefined {
  return view.revision(serviceId, specVersion)?.serviceLabels;
}

/**
 * Returns a function that tells whether a task runs its service's current spec, or belongs to the current run of its job.
 * Results are cached by service and revision. For a global service, Docker's client waits for a running task on the node of
 * every up-to-date task, so tasks whose node can no longer run the service are excluded.
 */
export function upToDate(view: StoreView): (task: Task) => boolean {
  const states = new Map<ServiceId, ServiceState>();
  return (task) => {
    const service = view.services.get(task.serviceId);
    if (service === undefined) return false;
    if (isJob(service.spec.mode)) return isAwaited(service, task);
    const state = states.get(service.id) ?? new ServiceState(view, service);
    states.set(service.id, state);
    return !state.isOutdated(task) && !(state.isGlobal && isWithoutNode(state, task));
  };
}

/**
 * Whether a job's task belongs to a run that a client may be waiting for. Usually that is the current run. For a scheduled
 * replicated job it is any run: a run continues after the next one was forced, and clients filter by run themselves.
 */
function isAwaited(service: Service, { specVersion }: Task): boolean {
  const { spec } = service;
  return (
    (isScheduled(spec) && spec.mode.kind === 'replicated-job') || specVersion === jobIterationOf(service)
  );
}

/**
 * Whether a task's node is down or removed, or the task was asked to stop and its node no longer accepts the service.
 */
function isWithoutNode(state: ServiceState, task: Task): boolean {
  const { nodes } = state.view;
  if (isLost(task, nodes)) return true;
  const node = nodes.get(task.nodeId as NodeId);
  return isAskedToStop(task) && !(isAccepting(node) && state.suits(node));
}
