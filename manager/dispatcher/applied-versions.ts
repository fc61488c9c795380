import type { NodeId } from '#proto/types/ids.ts';
import type { ManagerReport } from './manager-report.ts';

/*
 * Drain acknowledgement, manager side. A node has applied version V when its data plane reflects every change that concerns
 * it up to store version V. A task that leaves may stop once every node that balances to it has applied the version at which
 * the task began to leave (manager/orchestrator/release.ts).
 *
 * - UnacknowledgedVersions: the applied version of one node, on the manager that holds its session.
 * - UnreportedVersions: applied versions that this manager still has to report to the leader.
 * - AppliedVersions: the applied version of every node, on the leader.
 *
 * The node side is agent/session/applied-version.ts.
 */

/** Limit on the unacknowledged messages that are tracked separately. Further ones are merged into the last entry. */
const TRACKED_MAX = 64;

interface SentMessage {
  /** The message is acknowledged once the node acknowledges this version or a later one. */
  version: number;
  /** Version of the oldest change in the message. */
  readonly since: number;
}

/** Derives the applied version of one node from the messages it was sent and has not acknowledged. */
export class UnacknowledgedVersions {
  readonly #sent: SentMessage[] = [];
  #acknowledged = 0;

  /** Records a sent message. It contains the changes from store version `since` up to `version`. */
  sent(version: number, since: number): void {
    if (version <= this.#acknowledged) return;
    const last = this.#sent.at(-1);
    if (last !== undefined && this.#sent.length >= TRACKED_MAX) last.version = version;
    else this.#sent.push({ version, since });
  }

  acknowledged(version: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, version);
    while ((this.#sent[0]?.version ?? Number.POSITIVE_INFINITY) <= version) this.#sent.shift();
  }

  /**
   * Returns the version that the node has applied; undefined if no change is outstanding. `dirtySince` is the version of the
   * oldest change that was not sent yet.
   */
  appliedVersion(dirtySince: number | undefined): number | undefined {
    const since = this.#sent[0]?.since ?? dirtySince;
    return since === undefined ? undefined : since - 1;
  }
}

/**
 * Selects the applied versions for the next report to the leader. A report has one common version for all up-to-date
 * nodes and lists only the other nodes. Versions are reported only while a task waits for permission to stop.
 */
export class UnreportedVersions {
  /** Returns the current applied version of a node; undefined if no change is outstanding. */
  readonly #current: (nodeId: NodeId) => number | undefined;
  /** Nodes whose applied version may differ from the reported one. */
  readonly #changed = new Set<NodeId>();
  #common = 0;
  /** Reported versions of nodes with an outstanding change. */
  readonly #reported = new Map<NodeId, number>();
  #awaited = 0;

  constructor(current: (nodeId: NodeId) => number | undefined) {
    this.#current = current;
  }

  /** The applied version that the last report gave for all nodes that it did not list individually. */
  get common(): number {
    return this.#common;
  }

  /** Whether the leader waits for a version that was not reported yet. */
  get due(): boolean {
    return this.#awaited > this.#common || [...this.#reported.keys()].some((id) => this.#changed.has(id));
  }

  changed(nodeId: NodeId): void {
    this.#changed.add(nodeId);
  }

  /** Records that the leader waits until nodes have applied this version. */
  await(version: number): void {
    this.#awaited = Math.max(this.#awaited, version);
  }

  /** Marks these nodes to be reported again, because the leader is new or has dropped their versions. */
  reset(nodeIds: Iterable<NodeId>, storeVersion: number): void {
    this.#common = 0;
    this.#reported.clear();
    for (const nodeId of nodeIds) this.#changed.add(nodeId);
    this.await(storeVersion);
  }

  /** Raises the common version to `storeVersion` and returns the nodes that the report must name. */
  take(storeVersion: number): NodeId[] {
    if (this.#awaited <= this.#common && this.#reported.size === 0) return [];
    this.#common = storeVersion;
    const differing = [...this.#changed].filter((id) => this.#current(id) !== this.#reported.get(id));
    this.#changed.clear();
    return differing;
  }

  /** Returns the version to report for a node: the current version if `refresh` is set, else the last reported version. */
  report(nodeId: NodeId, refresh: boolean): { readonly appliedVersion?: number } {
    const appliedVersion = refresh ? this.#current(nodeId) : this.#reported.get(nodeId);
    if (appliedVersion === undefined) this.#reported.delete(nodeId);
    else this.#reported.set(nodeId, appliedVersion);
    return appliedVersion === undefined ? {} : { appliedVersion };
  }
}

interface ReportingManager {
  common: number;
  /** The applied version of each node that has its session with this manager; undefined for the common version. */
  readonly nodes: Map<NodeId, number | undefined>;
}

/** The applied version of every node, collected from the reports of all managers. */
export class AppliedVersions implements ReadonlyMap<NodeId, number> {
  readonly #managers = new Map<NodeId, ReportingManager>();
  readonly #holders = new Map<NodeId, ReportingManager>();

  /** Adds a manager's report. `isHolder` tells whether that manager has the node's newest session. */
  report(report: Omit<ManagerReport, 'process'>, isHolder: (nodeId: NodeId) => boolean): void {
    const manager = this.#managers.get(report.managerId) ?? { common: 0, nodes: new Map() };
    this.#managers.set(report.managerId, manager);
    manager.common = report.appliedVersion;
    for (const { nodeId, alive, appliedVersion } of report.nodes) {
      if (!isHolder(nodeId)) continue;
      this.forget(nodeId);
      if (!alive) continue;
      manager.nodes.set(nodeId, appliedVersion);
      this.#holders.set(nodeId, manager);
    }
  }

  forget(nodeId: NodeId): void {
    this.#holders.get(nodeId)?.nodes.delete(nodeId);
    this.#holders.delete(nodeId);
  }

  /** Forgets the nodes of a manager. The common version of its next report holds only for nodes that it names again. */
  forgetManager(managerId: NodeId): void {
    for (const nodeId of this.#managers.get(managerId)?.nodes.keys() ?? []) this.forget(nodeId);
  }

  clear(): void {
    this.#managers.clear();
    this.#holders.clear();
  }

  get size(): number {
    return this.#holders.size;
  }

  get(nodeId: NodeId): number | undefined {
    const manager = this.#holders.get(nodeId);
    return manager && (manager.nodes.get(nodeId) ?? manager.common);
  }

  has(nodeId: NodeId): boolean {
    return this.#holders.has(nodeId);
  }

  keys(): MapIterator<NodeId> {
    return this.#holders.keys();
  }

  values(): MapIterator<number> {
    return this.#all().values();
  }

  entries(): MapIterator<[NodeId, number]> {
    return this.#all().entries();
  }

  [Symbol.iterator](): MapIterator<[NodeId, number]> {
    return this.entries();
  }

  forEach(visit: (version: number, nodeId: NodeId, map: ReadonlyMap<NodeId, number>) => void): void {
    for (const [nodeId, version] of this.#all()) visit(version, nodeId, this);
  }

  #all(): Map<NodeId, number> {
    return new Map([...this.#holders.keys()].map((nodeId) => [nodeId, this.get(nodeId) as number]));
  }
}
