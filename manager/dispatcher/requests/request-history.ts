import { decodeRequests } from '#proto/convert/measured-requests.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import {
  LATENCY_BUCKETS,
  type MeasuredRequests,
  REQUESTS_EVERY_MS,
  type ServiceRequests,
  type TaskRequests,
} from '#proto/types/ingress/measured-requests.ts';
import { findNamedBy } from '#proto/types/ingress/references.ts';
import type { Service } from '#proto/types/objects.ts';
import { idleMsOf } from '../../orchestrator/autoscale/settings.ts';
import type { MeasuredSpan, RecentRequests, RouteRequests } from '../../orchestrator/controller.ts';
import type { Comparison } from '../../orchestrator/rollout/requests.ts';
import { isBeingDeployed } from '../../orchestrator/stacks.ts';
import { hasOpenCanaries, isCanary } from '../../orchestrator/updates/canaries.ts';
import type { Store, StoreView } from '../../store/view.ts';
import type { LivenessClock } from '../liveness-clock.ts';
import type { ManagerReport } from '../manager-report.ts';
import { CanaryTrial } from './canary-trial.ts';
import { RequestPeriods } from './recent-requests.ts';

export interface RequestHistoryModules {
  readonly store: Pick<Store, 'view'>;
  readonly livenessClock: Pick<LivenessClock, 'nowMs'>;
}

/** The newest measurement of a node, and the time that its measurements cover without a gap. */
interface NodeEntry extends MeasuredSpan {
  readonly measured: MeasuredRequests;
}

type Services = ReadonlySet<ServiceId>;
type MeasurementListener = (nodeId: NodeId, services: readonly ServiceRequests[]) => void;

/** After this time, the next measurement of a node is overdue. Managers forward measurements within 2 seconds. */
const VALID_MS = REQUESTS_EVERY_MS + 3_000;
/** Nodes repeat each second that a request waits. */
const AWAITED_MS = 3_000;

/** What the ingress nodes have told this leader of their requests. Kept in memory. Times are those of the liveness clock. */
export class RequestHistory implements RouteRequests {
  readonly #modules: RequestHistoryModules;
  readonly #nodes = new Map<NodeId, NodeEntry>();
  /** These two have only services that may sleep. */
  readonly #lastRequestMs = new Map<ServiceId, number>();
  readonly #awaitedMs = new Map<ServiceId, number>();
  readonly #trials = new Map<ServiceId, CanaryTrial>();
  readonly #recent = new Map<ServiceId, RequestPeriods>();
  readonly #listeners = new Set<(services: Services) => void>();
  readonly #measurementListeners = new Set<MeasurementListener>();
  /** Added up when a rate is first read after a measurement. */
  #rates: { readonly atMs: number; readonly ofTasks: ReadonlyMap<TaskId, number> | undefined } | undefined;

  constructor(modules: RequestHistoryModules) {
    this.#modules = modules;
  }

  /** Calls `changed` with the services for which a request waits, or whose requests are being judged. */
  subscribe(changed: (services: Services) => void): () => void {
    this.#listeners.add(changed);
    return () => void this.#listeners.delete(changed);
  }

  /** Calls `take` with the requests of each measurement. */
  onMeasured(take: MeasurementListener): () => void {
    this.#measurementListeners.add(take);
    return () => void this.#measurementListeners.delete(take);
  }

  report({ requests = [], wakes = [] }: Pick<ManagerReport, 'requests' | 'wakes'>): void {
    if (requests.length + wakes.length === 0) return;
    const view = this.#modules.store.view();
    const nowMs = this.#modules.livenessClock.nowMs();
    const judged = requests.flatMap(([nodeId, bytes]) => this.#record(view, nodeId, bytes, nowMs));
    const awaited = wakes.flatMap((id) => sleepersBehind(view, id));
    for (const id of awaited) {
      this.#awaitedMs.set(id, nowMs);
      this.#lastRequestMs.set(id, nowMs);
    }
    const due = new Set([...judged, ...awaited]);
    if (due.size > 0) for (const changed of [...this.#listeners]) changed(due);
  }

  measuredSpanOf(nodeId: NodeId): MeasuredSpan | undefined {
    const entry = this.#nodes.get(nodeId);
    return entry && this.#isValid(entry) ? entry : undefined;
  }

  lastRequestMsOf(serviceId: ServiceId): number | undefined {
    return this.#lastRequestMs.get(serviceId);
  }

  isAwaited(serviceId: ServiceId): boolean {
    const atMs = this.#awaitedMs.get(serviceId);
    return atMs !== undefined && this.#modules.livenessClock.nowMs() - atMs < AWAITED_MS;
  }

  comparisonsOf(service: Service): readonly Comparison[] {
    return this.#trialOf(service)?.comparisons ?? [];
  }

  recentOf(serviceId: ServiceId): RecentRequests | undefined {
    return this.#recent.get(serviceId);
  }

  /** Returns the requests per second that all nodes send to a task; undefined if no node has a recent measurement. */
  rateOf(taskId: TaskId): number | undefined {
    const atMs = this.#modules.livenessClock.nowMs();
    if (this.#rates === undefined || atMs - this.#rates.atMs >= REQUESTS_EVERY_MS)
      this.#rates = {
        atMs,
        ofTasks: ratesOf([...this.#nodes.values()].filter((each) => this.#isValid(each))),
      };
    const { ofTasks } = this.#rates;
    return ofTasks && (ofTasks.get(taskId) ?? 0);
  }

  forgetNode(nodeId: NodeId): void {
    this.#nodes.delete(nodeId);
  }

  forgetService(serviceId: ServiceId): void {
    for (const map of [this.#lastRequestMs, this.#awaitedMs, this.#trials, this.#recent])
      map.delete(serviceId);
  }

  clear(): void {
    for (const map of [this.#nodes, this.#lastRequestMs, this.#awaitedMs, this.#trials, this.#recent])
      map.clear();
    this.#rates = undefined;
  }

  /** Records a node's measurement, and returns the services whose requests are being judged. */
  #record(view: StoreView, nodeId: NodeId, bytes: Uint8Array, nowMs: number): ServiceId[] {
    const measured = decoded(bytes);
    if (measured === undefined) return [];
    const known = this.#nodes.get(nodeId);
    const fromMs = known?.measured.serial === measured.serial - 1 ? known.fromMs : nowMs;
    this.#nodes.set(nodeId, { measured, fromMs, untilMs: nowMs });
    this.#rates = undefined;
    const counted = measured.services
      .filter(({ serviceId }) => view.services.get(serviceId))
      .map((each) => ({ ...each, tasks: each.tasks.filter(isConsistent) }));
    for (const take of this.#measurementListeners) take(nodeId, counted);
    for (const { serviceId, tasks } of counted) {
      for (const id of sleepersBehind(view, serviceId)) this.#lastRequestMs.set(id, nowMs);
      this.#count(view, serviceId, tasks);
    }
    return measured.services.flatMap(({ serviceId, tasks }) =>
      this.#maybeCompare(view, serviceId, tasks, nowMs) || isDeployed(view, serviceId) ? serviceId : [],
    );
  }

  #count(view: StoreView, id: ServiceId, tasks: readonly TaskRequests[]): void {
    const recent = this.#recent.getOrInsertComputed(
      id,
      () => new RequestPeriods(() => this.#modules.livenessClock.nowMs()),
    );
    for (const counts of tasks) recent.add(view.tasks.get(counts.taskId)?.specVersion ?? 0, counts);
  }

  /** The other tasks count only in periods in which canaries had requests, so that a fault of all tasks shows in both. */
  #maybeCompare(view: StoreView, id: ServiceId, tasks: readonly TaskRequests[], nowMs: number): boolean {
    const service = view.services.get(id);
    if (service?.update === undefined || !hasOpenCanaries(service)) return false;
    const { canary, other = [] } = Object.groupBy(tasks.filter(isConsistent), ({ taskId }) => {
      const task = view.tasks.get(taskId);
      if (task?.serviceId !== id) return 'unknown';
      return isCanary(view, service, task) ? 'canary' : 'other';
    });
    if (canary === undefined) return false;
    const trial = this.#trialOf(service) ?? new CanaryTrial(service.update.startedAtMs);
    this.#trials.set(id, trial);
    trial.add(canary, other, nowMs);
    return true;
  }

  #trialOf({ id, update }: Service): CanaryTrial | undefined {
    const trial = this.#trials.get(id);
    return trial?.startedAtMs === update?.startedAtMs ? trial : undefined;
  }

  #isValid({ untilMs }: NodeEntry): boolean {
    return this.#modules.livenessClock.nowMs() - untilMs < VALID_MS;
  }
}

function isDeployed(view: StoreView, id: ServiceId): boolean {
  const service = view.services.get(id);
  return service !== undefined && isBeingDeployed(view, service);
}

/** Returns the services that may sleep among a service and those that authenticate its requests. */
function sleepersBehind({ services }: StoreView, id: ServiceId): ServiceId[] {
  const service = services.get(id);
  if (service === undefined) return [];
  const authenticators = routesOf(service.spec).flatMap(
    ({ forwardAuth }) => findNamedBy(services, service.spec, forwardAuth?.service) ?? [],
  );
  return [service, ...authenticators].flatMap((each) => (idleMsOf(each.spec) === undefined ? [] : each.id));
}

function ratesOf(entries: readonly NodeEntry[]): ReadonlyMap<TaskId, number> | undefined {
  if (entries.length === 0) return undefined;
  const rates = new Map<TaskId, number>();
  for (const { measured } of entries) {
    const seconds = Math.max(1, measured.periodMs / 1_000);
    for (const { taskId, requests } of measured.services.flatMap(({ tasks }) => tasks))
      rates.set(taskId, (rates.get(taskId) ?? 0) + requests / seconds);
  }
  return rates;
}

function isConsistent({ requests, serverErrors, latencies }: TaskRequests): boolean {
  return requests > 0 && serverErrors <= requests && latencies.length <= LATENCY_BUCKETS;
}

/** A message that cannot be read counts as missing: one faulty node must not stop the reports of the others. */
function decoded(bytes: Uint8Array): MeasuredRequests | undefined {
  try {
    return decodeRequests(bytes);
  } catch {
    return undefined;
  }
}
