import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import type { MeasuredRequests } from '#proto/types/ingress/measured-requests.ts';
import type { MachineLoad, TaskLoad } from '#proto/types/load.ts';
import type { NodeDescription, TaskStatus } from '#proto/types/objects.ts';
import { appliedVersionAfter } from './applied-version.ts';
import { NOTHING_ASSIGNED } from './assigned.ts';
import { type ClusterUpdate, ManagerStream, type OutgoingMessages, type Welcome } from './conversation.ts';
import { ManagerSearch } from './manager-search.ts';
import type { Managers } from './managers.ts';
import { isCertificateFailure } from './reenroll.ts';
import { Reports } from './reports.ts';

export interface SessionModules {
  readonly dialer: RpcDialer;
  readonly managers: Managers;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Receives the node's complete assignments after each change. */
  readonly consumer: { onAssigned(assigned: NodeAssignments): void };
  /** Returns the status of every task on this node. All are sent again if the managers may have missed a report. */
  readonly statuses: () => Iterable<readonly [TaskId, TaskStatus]>;
  /** Returns the version of the newest assignments from which this node has stored a task or a lease. */
  readonly storedVersion?: () => number;
  /** Called with new cluster information; the session itself stores the list of managers. */
  readonly onCluster: (update: ClusterUpdate) => void;
  /** Called when a session failed because this node's certificate or the manager's is not valid any more. */
  readonly onCertificateFailure: () => void;
  /** host:port of the manager on this node, if there is one; it is preferred. */
  readonly localAddr: () => string | undefined;
}

export interface SessionStatus {
  /** The manager of the current session. */
  readonly manager?: string;
  /** Error of the last attempt, if there is no session. */
  readonly error?: string;
  /** Why all managers refuse this node: it was removed from the cluster. */
  readonly refusal?: string;
}

const RETRY = { firstMs: 100, maxMs: 8_000 };
/** Random delay before reconnecting, so that the nodes of a lost manager don't return at the same moment. */
const RETURN_MS_MAX = 100;
/** A session that lasted this long resets the backoff. */
const LASTING_MS = 5_000;
/** If managers have older assignments than this node for so long, the cluster was restored from a backup. */
const BEHIND_MS_MAX = 30_000;
const GOODBYE_MS_MAX = 2_000;
/**
 * Refusals in a row after which the node counts as removed. Fewer may come from a lagging manager that does not know a new
 * node yet.
 */
const REFUSALS_MIN = 3;

/** Keeps one session with any of the managers. Sends the node's reports and stores its assignments. */
export class Session implements AsyncDisposable {
  readonly #modules: SessionModules;
  readonly #out: OutgoingMessages;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  #assigned = NOTHING_ASSIGNED;
  /** The number of dropped reports when all statuses were last sent. */
  #repeatedDrops = 0;
  /** Epoch of the stored assignments, and epoch of the current manager. */
  #epoch = 0;
  #managerEpoch = 0;
  #status: SessionStatus = {};
  /** Refused attempts in a row. */
  #refusals = 0;
  #refusal = '';
  readonly #begun = Promise.withResolvers<void>();
  /** The last manager, avoided at the next attempt. */
  #left: string | undefined;
  /** Runs while the current manager cannot serve this node. */
  #search: ManagerSearch | undefined;
  /** The manager that the search has found, for the next attempt. */
  #found: string | undefined;
  /** Monotonic time since which managers have had older assignments than this node. */
  #behindSinceMs: number | undefined;

  constructor(description: NodeDescription, modules: SessionModules) {
    this.#modules = modules;
    const reports = new Reports(LIMITS.statusReportsWaitingMax);
    this.#out = { description, reports, appliedVersion: 0, changed: new WakeSignal() };
    this.#running = this.#run(this.#stopping.signal);
    void this.#running.finally(() => this.#begun.resolve());
  }

  status(): SessionStatus {
    const refusal = this.#refusals < REFUSALS_MIN ? {} : { refusal: this.#refusal };
    return { ...this.#status, ...refusal };
  }

  /** Resolves when a manager has accepted this node for the first time, or the session was closed. */
  get begun(): Promise<void> {
    return this.#begun.promise;
  }

  /** The latest assignments of this node. */
  assigned(): NodeAssignments {
    return this.#assigned;
  }

  /** Reports a task's status. The latest one of each task is kept until the managers have stored it. */
  report(taskId: TaskId, status: TaskStatus): void {
    this.#out.reports.add(taskId, status);
    this.#out.changed.up();
  }

  /**
   * Sends the loads with the next heartbeat. If the previous measurement is still unsent, sends a heartbeat with the
   * new one at once.
   */
  reportLoads(tasks: readonly TaskLoad[], machine?: MachineLoad): void {
    if (tasks.length === 0 && machine === undefined) return;
    this.#out.areLoadsOverdue = this.#out.loads !== undefined;
    this.#out.loads = { tasks, machine };
    if (this.#out.areLoadsOverdue) this.#out.changed.up();
  }

  /** Sends the requests of an ingress node with a heartbeat, at once. Replaces a measurement that is still unsent. */
  reportRequests(requests: MeasuredRequests): void {
    this.#out.requests = requests;
    this.#out.changed.up();
  }

  /** Tells the leader at once that a request waits for a service. The message can be lost: repeat it while the request waits. */
  wakeService(serviceId: ServiceId): void {
    this.#out.wakes ??= new Set();
    this.#out.wakes.add(serviceId);
    this.#out.changed.up();
  }

  /** The data plane reflects the assignments of this version: tells the manager. */
  setAppliedVersion(version: number): void {
    if (version <= this.#out.appliedVersion) return;
    this.#out.appliedVersion = version;
    this.#out.changed.up();
  }

  /** Sends the node's new description: resources, labels or address. */
  describe(description: NodeDescription): void {
    if (JSON.stringify(description) === JSON.stringify(this.#out.description)) return;
    this.#out.description = description;
    this.#out.changed.up();
  }

  /** Leaves for good: managers move this node's tasks at once. Waiting reports are sent first, for GOODBYE_MS_MAX at most. */
  async goodbye(reason: string): Promise<void> {
    this.#out.goodbye = reason;
    this.#out.changed.up();
    const cancel = this.#modules.clock.timer(GOODBYE_MS_MAX, () => this.#stopping.abort(new Error(reason)));
    await this.#running;
    cancel();
  }

  /** Closes the session without a goodbye, because the node will return. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('stopping'));
    this.#endSearch();
    await this.#running;
    // Wait for writes of the manager list: a node that leaves the swarm deletes their folder next.
    await this.#modules.managers.settled();
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    const isOver = (): boolean => signal.aborted || this.#out.goodbye !== undefined;
    for (let attempt = 0; !isOver();) {
      const startedMs = clock.monotonicMs();
      const welcomed = await this.#runOneSession(signal);
      attempt = welcomed && clock.monotonicMs() - startedMs >= LASTING_MS ? 0 : attempt + 1;
      const waitMs = attempt === 0 ? random.next() * RETURN_MS_MAX : backoffMs(RETRY, attempt - 1, random);
      if (!isOver()) await clock.sleep(waitMs, signal).catch(() => undefined);
    }
  }

  /** Runs one session with one manager. Returns whether the manager accepted the node. */
  async #runOneSession(signal: AbortSignal): Promise<boolean> {
    const { managers, dialer, log } = this.#modules;
    const addr = this.#choose();
    if (addr === undefined) {
      this.#status = { error: 'no manager is known' };
      return false;
    }
    let welcomed = false;
    const stream: ManagerStream = new ManagerStream(this.#out, {
      ...this.#modules,
      welcomed: (welcome) => {
        welcomed = true;
        this.#welcomed(addr, welcome);
      },
      onCluster: (update) => this.#learn(update),
      assigned: () => this.#assigned,
      epoch: () => this.#epoch,
      onAssigned: (assigned, complete) => this.#take(assigned, complete),
      onCannotServe: (reason) => this.#cannotServe(addr, reason, stream),
    });
    try {
      await stream.run(dialer.client('Dispatcher', addr, 'manager'), signal);
      this.#status = {};
    } catch (error) {
      this.#status = { error: messageOf(error) };
      this.#countRefusal(error);
      if (!signal.aborted) {
        managers.failed(addr);
        log.warn('the session with this manager has ended', { addr, err: error });
        if (isCertificateFailure(error)) this.#modules.onCertificateFailure();
      }
    }
    this.#endSearch();
    this.#left = addr;
    return welcomed;
  }

  /** An unresponsive manager does not count as a refusal. */
  #countRefusal(error: unknown): void {
    if (!['FORBIDDEN', 'UNAUTHENTICATED'].includes(codeOf(error))) return;
    this.#refusals += 1;
    this.#refusal = messageOf(error);
  }

  #choose(): string | undefined {
    const found = this.#found;
    this.#found = undefined;
    if (found !== undefined) return found;
    const local = this.#modules.localAddr();
    if (local !== undefined && local !== this.#left) return local;
    return this.#modules.managers.pick(this.#left);
  }

  /** Starts a search for another manager, and ends the session when one is found. An empty `reason` stops the search. */
  async #cannotServe(addr: string, reason: string, stream: ManagerStream): Promise<void> {
    if (reason === '') return this.#endSearch();
    if (this.#search !== undefined) return;
    this.#modules.log.warn('this manager cannot serve this node, looking for another', { addr, reason });
    const found = (other: string): void => {
      this.#found = other;
      stream.end(new ShoalError('UNAVAILABLE', `${reason}: moving to ${other}`));
    };
    this.#search = new ManagerSearch(addr, { ...this.#modules, found });
    await this.#search.firstRound;
  }

  #endSearch(): void {
    this.#search?.[Symbol.dispose]();
    this.#search = undefined;
  }

  #welcomed(addr: string, { epoch, resumed }: Welcome): void {
    const { managers, log } = this.#modules;
    this.#managerEpoch = epoch;
    managers.succeeded(addr);
    log.info('a session with a manager has begun', { addr });
    this.#status = { manager: addr };
    this.#refusals = 0;
    this.#begun.resolve();
    if (!resumed || this.#out.reports.dropped > this.#repeatedDrops) this.#repeatStatuses();
  }

  #repeatStatuses(): void {
    const { reports, changed } = this.#out;
    this.#repeatedDrops = reports.dropped;
    for (const [taskId, status] of this.#modules.statuses()) reports.add(taskId, status);
    changed.up();
  }

  #learn(update: ClusterUpdate): void {
    const { managers, log, onCluster } = this.#modules;
    managers.learn(update.managers).catch((error: unknown) => {
      log.warn('the list of managers could not be written', { err: error });
    });
    onCluster(update);
  }

  /** Stores and passes on new assignments. Throws if they are older than this node's, so that another manager is tried. */
  #take(assigned: NodeAssignments, complete: boolean): void {
    const known = this.#assigned;
    // A manager without a leader may be any time behind, and would take running tasks and their fences away.
    const needed = complete && this.#search !== undefined ? (this.#modules.storedVersion?.() ?? 0) : 0;
    if (assigned.version < needed || (complete && this.#isBehind(assigned.version) && !this.#isRestored())) {
      const found = `it is at version ${assigned.version}, this node at ${Math.max(needed, known.version)}`;
      throw new ShoalError('UNAVAILABLE', `the manager is behind: ${found}`);
    }
    this.#behindSinceMs = undefined;
    this.#epoch = this.#managerEpoch;
    this.#assigned = assigned;
    this.#out.appliedVersion = appliedVersionAfter(known, assigned, this.#out.appliedVersion);
    this.#modules.consumer.onAssigned(assigned);
  }

  #isBehind(version: number): boolean {
    if (this.#managerEpoch !== this.#epoch) return this.#managerEpoch < this.#epoch;
    return version < this.#assigned.version;
  }

  #isRestored(): boolean {
    const nowMs = this.#modules.clock.monotonicMs();
    this.#behindSinceMs ??= nowMs;
    return nowMs - this.#behindSinceMs >= BEHIND_MS_MAX;
  }
}
