import type { MeasuredLoad } from '#proto/gen/shoal.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { UnreportedVersions } from './applied-versions.ts';
import type { ManagerReport, NodeReport } from './manager-report.ts';
import type { Sessions } from './sessions.ts';

/** Limits of one report to the leader; the rest follows in the next one. */
const NODES_MAX = 2_000;
const REPORTS_MAX = 5_000;
const LOAD_BYTES_MAX = 2 * 1024 * 1024;
const REQUESTS_BYTES_MAX = 1024 * 1024;

/** The end of a node's session. */
export interface Departure {
  /** The node's reason for leaving; absent after a lost connection. */
  readonly gone?: string;
  /** Time of the node's last message, on the liveness clock. */
  readonly heardMs: number;
}

/** A report on its way to the leader, with what is needed to restore it to PendingReport after a failure. */
export interface ReportBatch {
  readonly report: ManagerReport;
  readonly changed: ReadonlySet<NodeId>;
  readonly departures: ReadonlyMap<NodeId, Departure>;
  readonly deliveries: readonly (readonly [NodeId, StatusDelivery])[];
}

/** Task statuses of one node, and the callbacks to run once they are in the log. */
export interface StatusDelivery {
  readonly statuses: Map<TaskId, TaskStatus>;
  readonly stored: (() => void)[];
}

export interface PendingReportModules extends Pick<ManagerReport, 'managerId' | 'process'> {
  readonly sessions: Pick<Sessions, 'get' | 'all'>;
  readonly storeVersion: () => number;
  /** Reads the liveness clock. */
  readonly nowMs: () => number;
}

/**
 * Collects what this manager has received from its agents and not yet reported to the leader. Merged: one state per node, and
 * the latest status per task.
 */
export class PendingReport {
  readonly #modules: PendingReportModules;
  #changed = new Set<NodeId>();
  #departures = new Map<NodeId, Departure>();
  readonly #deliveries = new Map<NodeId, StatusDelivery>();
  readonly #loads = new Map<NodeId, MeasuredLoad>();
  readonly #requests = new Map<NodeId, Uint8Array>();
  readonly #wakes = new Set<ServiceId>();
  /** The last report had no room for all measurements. */
  #hasMoreLoads = false;
  readonly #versions: UnreportedVersions;

  constructor(modules: PendingReportModules) {
    this.#modules = modules;
    this.#versions = new UnreportedVersions((nodeId) => modules.sessions.get(nodeId)?.appliedVersion);
  }

  /** Whether there is anything to report. */
  get any(): boolean {
    return this.#hasNodes || this.#versions.due || this.#hasMoreLoads || this.#wakes.size > 0;
  }

  changed(nodeId: NodeId): void {
    this.#departures.delete(nodeId);
    this.#changed.add(nodeId);
  }

  departed(nodeId: NodeId, departure: Departure): void {
    this.#changed.delete(nodeId);
    this.#departures.set(nodeId, departure);
  }

  /** Adds task statuses of a node. The `stored` callbacks run once the statuses are in the log. */
  deliver(nodeId: NodeId, reports: Iterable<readonly [TaskId, TaskStatus]>, ...stored: (() => void)[]): void {
    const delivery: StatusDelivery = this.#deliveries.getOrInsertComputed(nodeId, () => ({
      statuses: new Map(),
      stored: [],
    }));
    for (const [taskId, status] of reports) merge(delivery.statuses, taskId, status);
    delivery.stored.push(...stored);
  }

  /** Adds a node's load measurement to the next report. A measurement alone does not trigger a report. */
  measured(nodeId: NodeId, load: MeasuredLoad): void {
    this.#loads.set(nodeId, load);
  }

  /** Like `measured`, for the encoded requests of an ingress node. */
  measuredRequests(nodeId: NodeId, requests: Uint8Array): void {
    this.#requests.set(nodeId, requests);
  }

  wakeService(serviceId: ServiceId): void {
    this.#wakes.add(serviceId);
  }

  appliedVersionChanged(nodeId: NodeId): void {
    this.#versions.changed(nodeId);
  }

  /** Records that the leader waits until nodes have applied this version of the data plane. */
  awaitVersion(version: number): void {
    this.#versions.await(version);
  }

  /** Marks every node to be reported again: the leader is new or has missed a report, so it may not know their state. */
  resendAll(): void {
    const nodeIds = [...this.#modules.sessions.all()].map(({ opts }) => opts.nodeId);
    for (const nodeId of nodeIds) this.#changed.add(nodeId);
    this.#versions.reset(nodeIds, this.#modules.storeVersion());
  }

  /** Removes and returns the next report. If it does not reach the leader, pass it to `failed`. */
  take(): ReportBatch {
    const changed = new Set(take(this.#changed, NODES_MAX));
    const departures = new Map(take(this.#departures, NODES_MAX - changed.size));
    const deliveries = this.#nextDeliveries(NODES_MAX - changed.size - departures.size);
    for (const id of changed) this.#changed.delete(id);
    for (const id of departures.keys()) this.#departures.delete(id);
    for (const [id] of deliveries) this.#deliveries.delete(id);
    // The common version holds for every node that a report omits, so it may rise only if no node is left for a later report.
    const differing = this.#hasNodes ? [] : this.#versions.take(this.#modules.storeVersion());
    const refreshed = new Set([...changed, ...differing]);
    const statuses = new Map(deliveries.map(([id, delivery]) => [id, delivery.statuses]));
    const nodes = [...new Set([...refreshed, ...departures.keys(), ...statuses.keys()])].map((nodeId) => ({
      ...this.#nodeReport(nodeId, departures.get(nodeId), changed.has(nodeId)),
      ...this.#versions.report(nodeId, refreshed.has(nodeId)),
      reports: [...(statuses.get(nodeId) ?? [])],
    }));
    const { managerId, process } = this.#modules;
    const appliedVersion = this.#versions.common;
    const report = { managerId, process, appliedVersion, nodes, ...this.#nextMeasurements() };
    return { report, changed, departures, deliveries };
  }

  /** Requeues the content of a report that did not reach the leader, unless newer data is pending. Measurements are dropped. */
  failed({ changed, departures, deliveries }: ReportBatch): void {
    for (const id of changed) if (!this.#departures.has(id)) this.#changed.add(id);
    for (const [id, departure] of departures) {
      if (!this.#changed.has(id) && !this.#departures.has(id)) this.#departures.set(id, departure);
    }
    for (const [id, { statuses, stored }] of deliveries) {
      // The last status counts if two have the same state.
      const newer = this.#deliveries.get(id)?.statuses ?? [];
      this.deliver(id, [...statuses, ...newer], ...stored);
    }
    this.resendAll();
  }

  get #hasNodes(): boolean {
    return this.#changed.size + this.#departures.size + this.#deliveries.size > 0;
  }

  #nextDeliveries(nodesMax: number): [NodeId, StatusDelivery][] {
    const taken: [NodeId, StatusDelivery][] = [];
    let reports = 0;
    for (const entry of this.#deliveries) {
      if (taken.length >= nodesMax || reports >= REPORTS_MAX) break;
      taken.push(entry);
      reports += entry[1].statuses.size;
    }
    return taken;
  }

  #nextMeasurements(): Pick<Required<ManagerReport>, 'loads' | 'requests' | 'wakes'> {
    const loads = takeBytes(this.#loads, LOAD_BYTES_MAX, ({ tasks }) => tasks.length);
    const requests = takeBytes(this.#requests, REQUESTS_BYTES_MAX, ({ length }) => length);
    const wakes = [...this.#wakes];
    this.#wakes.clear();
    this.#hasMoreLoads = this.#loads.size + this.#requests.size > 0;
    return { loads, requests, wakes };
  }

  #nodeReport(
    nodeId: NodeId,
    departure: Departure | undefined,
    described: boolean,
  ): Omit<NodeReport, 'reports' | 'appliedVersion'> {
    const nowMs = this.#modules.nowMs();
    const session = this.#modules.sessions.get(nodeId);
    if (session !== undefined) {
      const description = described ? { description: session.description } : {};
      const silentMs = nowMs - session.heardMs;
      return { nodeId, alive: true, silentMs, addr: session.opts.addr, ...description };
    }
    const departureReason = departure?.gone === undefined ? {} : { gone: departure.gone };
    return {
      nodeId,
      alive: false,
      silentMs: nowMs - (departure?.heardMs ?? nowMs),
      addr: '',
      ...departureReason,
    };
  }
}

function merge(statuses: Map<TaskId, TaskStatus>, taskId: TaskId, status: TaskStatus): void {
  const known = statuses.get(taskId);
  if (known === undefined || known.state <= status.state) statuses.set(taskId, status);
}

/** Removes and returns entries until they have `bytesMax` together. */
function takeBytes<T>(all: Map<NodeId, T>, bytesMax: number, bytesOf: (value: T) => number): [NodeId, T][] {
  const taken: [NodeId, T][] = [];
  let freeBytes = bytesMax;
  for (const [nodeId, value] of all) {
    if (freeBytes <= 0) break;
    taken.push([nodeId, value]);
    freeBytes -= bytesOf(value);
    all.delete(nodeId);
  }
  return taken;
}

function take<T>(all: Iterable<T>, max: number): T[] {
  return Iterator.from(all).take(Math.max(0, max)).toArray();
}
