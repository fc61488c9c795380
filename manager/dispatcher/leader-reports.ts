import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { NodeReports, NodeReportsReply } from '#proto/gen/shoal.ts';
import { NotLeaderError } from '#proto/rpc/status.ts';
import type { CallInfo, Implementation } from '#proto/rpc/types.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Consensus } from '../consensus/consensus.ts';
import type { EventBatch, Store } from '../store/view.ts';
import { AppliedVersions } from './applied-versions.ts';
import { isNodeChanged, Liveness, type NodeUpdate } from './liveness.ts';
import type { LivenessClock } from './liveness-clock.ts';
import { type ManagerReport, reportFromWire } from './manager-report.ts';
import { MeasuredLoads } from './measured-loads.ts';
import type { LeaderReply } from './reporter.ts';
import { RequestHistory } from './requests/request-history.ts';
import { StatusWriter } from './status-writer.ts';

export interface LeaderReportsModules {
  readonly store: Pick<Store, 'view' | 'update' | 'subscribe' | 'readBarrier'>;
  readonly consensus: Pick<Consensus, 'leadership' | 'onLeadership'>;
  readonly periodMs: () => number;
  readonly livenessClock: LivenessClock;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

const SWEEP_MS = 500;

/**
 * Receives the reports of all managers on the leader. Task and node states go to the store; the applied versions of the data
 * plane stay in memory, for the release of leaving tasks. Inactive while another manager leads.
 */
export class LeaderReports implements Implementation<'LeaderReports'>, AsyncDisposable {
  /** Data-plane version that each node has applied. */
  readonly appliedVersions = new AppliedVersions();
  /** The measured load of tasks. A new leader has it after one measurement interval. */
  readonly loads: MeasuredLoads;
  readonly requests: RequestHistory;
  readonly #modules: LeaderReportsModules;
  #liveness: Liveness;
  readonly #unfollow: (() => void)[];
  readonly #listeners = new Set<() => void>();
  /** Nodes whose row has changed since the last sweep, or for which a write was started. */
  readonly #toCheck = new Set<NodeId>();
  #statuses: StatusWriter;
  #leading = false;
  #cancelSweep: () => void = () => undefined;

  constructor(modules: LeaderReportsModules) {
    this.#modules = modules;
    this.requests = new RequestHistory(modules);
    this.loads = new MeasuredLoads({ ...modules, requests: this.requests });
    this.#statuses = new StatusWriter(modules);
    this.#liveness = this.#newLiveness();
    this.#unfollow = [
      modules.consensus.onLeadership(() => this.#leadershipChanged()),
      modules.store.subscribe((batch) => this.#applied(batch)),
    ];
    this.#leadershipChanged();
  }

  /** Calls `changed` after each change of `appliedVersions`. Returns a function that ends the subscription. */
  onAppliedVersions(changed: () => void): () => void {
    const listener = (): void => changed();
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Handles the RPC. Throws FORBIDDEN if the caller is not the manager named in the report. */
  async report(request: NodeReports, call: CallInfo): Promise<NodeReportsReply> {
    if (call.peer?.nodeId !== request.managerId) {
      throw new ShoalError('FORBIDDEN', `node ${call.peer?.nodeId} may not report for ${request.managerId}`);
    }
    const reply = await this.receive(reportFromWire(request));
    return { ...reply, storeTimeMs: Math.floor(this.#modules.clock.wallMs()) };
  }

  /** Resolves once the reported states are in the log. */
  async receive(report: ManagerReport): Promise<LeaderReply> {
    if (!this.#leading) throw new NotLeaderError(this.#modules.consensus.leadership().leader?.controlAddr);
    const nowMs = this.#modules.livenessClock.nowMs();
    const known = this.#liveness.managerReported(report, nowMs);
    for (const node of report.nodes) this.#liveness.nodeReported(report.managerId, node, nowMs);
    for (const [nodeId, load] of report.loads ?? []) this.loads.report(nodeId, load);
    this.requests.report(report);
    // A restarted manager has lost its sessions, and reports before its agents are back.
    if (!known) this.appliedVersions.forgetManager(report.managerId);
    this.#updateAppliedVersions(report);
    for (const { nodeId, description, addr, reports } of report.nodes) {
      for (const [taskId, status] of reports) this.#statuses.addStatus(nodeId, taskId, status);
      const node = this.#modules.store.view().nodes.get(nodeId);
      if (node)
        this.#updateNode(node, nowMs, { ...(description && { description }), ...(addr !== '' && { addr }) });
    }
    return { version: await this.#statuses.flushed(), resend: !known };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelSweep();
    this.loads[Symbol.dispose]();
    this.#leading = false;
    for (const unfollow of this.#unfollow) unfollow();
  }

  #updateAppliedVersions(report: ManagerReport): void {
    this.appliedVersions.report(report, (nodeId) => {
      const holder = this.#liveness.holderOf(nodeId);
      return holder === undefined || holder === report.managerId;
    });
    for (const changed of [...this.#listeners]) changed();
  }

  /** Schedules a write if the stored node differs from its tracked liveness, or from its reported description or address. */
  #updateNode(node: Node, nowMs: number, reported?: Pick<NodeUpdate, 'description' | 'addr'>): void {
    const { id: nodeId } = node;
    const status = this.#liveness.statusOf(nodeId, nowMs);
    if (status === undefined) return;
    const update = reported ? { ...status, ...reported } : status;
    if (!isNodeChanged(node, update)) return;
    if (node.status.state !== status.state) {
      const { state: to, message } = status;
      this.#modules.log.info('node state changed', {
        node: nodeId,
        hostname: node.description?.hostname,
        from: node.status.state,
        to,
        message,
      });
    }
    this.#toCheck.add(nodeId);
    this.#statuses.addNode(nodeId, update);
  }

  #leadershipChanged(): void {
    const { leading } = this.#modules.consensus.leadership();
    if (leading === this.#leading) return;
    this.#leading = leading;
    this.appliedVersions.clear();
    this.loads.clear();
    this.requests.clear();
    this.#cancelSweep();
    if (!leading) return;
    const { store, livenessClock } = this.#modules;
    this.#statuses = new StatusWriter(this.#modules);
    this.#liveness = this.#newLiveness();
    const up = [...store.view().nodes.all()].filter(({ status }) => status.state !== 'down');
    this.#liveness.inherit(
      up.map(({ id }) => id),
      livenessClock.nowMs(),
    );
    this.#scheduleSweep();
  }

  #newLiveness(): Liveness {
    const { periodMs } = this.#modules;
    return new Liveness(() => ({ periodMs: periodMs(), missesMax: LIMITS.heartbeatMissesMax }));
  }

  #scheduleSweep(): void {
    this.#cancelSweep = this.#modules.clock.timer(SWEEP_MS, () => {
      this.#sweep();
      this.#scheduleSweep();
    });
  }

  /** Applies the timeouts of nodes, and writes each state that differs from the stored one. This also repeats failed writes. */
  #sweep(): void {
    const nowMs = this.#modules.livenessClock.nowMs();
    this.#liveness.sweep(nowMs);
    const { nodes } = this.#modules.store.view();
    const ids = this.#toCheck.union(this.#liveness.silentNodes);
    this.#toCheck.clear();
    for (const id of ids) {
      const node = nodes.get(id);
      if (node !== undefined) this.#updateNode(node, nowMs);
    }
    this.#statuses.flushed().catch((error: unknown) => {
      this.#modules.log.debug('cannot write node states, retrying', { err: error });
    });
  }

  #applied(batch: EventBatch): void {
    for (const event of batch.events) {
      if (event.table === 'node' && this.#leading) this.#toCheck.add(event.id as NodeId);
      if (event.table === 'service' && event.row === undefined)
        this.requests.forgetService(event.id as ServiceId);
      if (event.table !== 'node' || event.row !== undefined) continue;
      this.#liveness.forget(event.id as NodeId);
      this.appliedVersions.forget(event.id as NodeId);
      this.loads.forget(event.id as NodeId);
      this.requests.forgetNode(event.id as NodeId);
    }
  }
}
