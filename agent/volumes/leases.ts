import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import { LATE, unlessLate } from '#proto/base/wake.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { ASK_MS_MAX, type AskForLeases, LeaseGrants } from './lease-grants.ts';
import type { KeeperOrders } from './lease-keeper.ts';
import type { PhaseRunner } from './phase-runner.ts';
import { keepsAnything, type LeaseTerms, NO_TERMS, nextTerms } from './plan/lease-terms.ts';

export interface LeasesModules {
  /** `write` has stored the terms on disk when it returns. */
  readonly storage: { read(): LeaseTerms | undefined; write(terms: LeaseTerms): void };
  readonly ask: AskForLeases;
  /** Lets the packets of a task pass for `leftMs()`; without it, for ever. Does nothing unless the task has a process. */
  readonly fence: (taskId: TaskId, leftMs: (() => number) | undefined) => Promise<void>;
  /** Resolves when the lease keeper follows these orders, or none runs. Calls do not overlap. */
  readonly instructKeeper: (orders: KeeperOrders) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

const RENEW_EVERY_MS = 5_000;
/** For clocks that run at different rates, and packets that are on their way. */
const MARGIN_MS = 2_000;
/** A node that is down has usually missed its renewals for this long. One that is up, or still asks, has renewed to the last. */
const MARGIN_IF_ALIVE_MS = 15_000;

/**
 * Keeps the old task of a volume from answering once a failover has started a new one.
 *
 * The tasks' packets pass only for LIMITS.volumeLeaseMs from before a request that was granted. A manager grants it after a read
 * barrier, and so does the node of the standby copy, so that a lost quorum stops no database. Both refuse from the start of a
 * failover on. The node of the copy learns of that last, stores its refusal, and then waits out the lease. While the daemon
 * is away, the lease keeper (lease-keeper.ts) asks in its place.
 */
export class Leases implements AsyncDisposable {
  readonly #modules: LeasesModules;
  readonly #renewals = new Coalescer(() => this.#renew());
  readonly #stopping = new AbortController();
  readonly #instructions = new Coalescer(() => this.#instructKeeper());
  /** Empty after a restart of the daemon; the fences then keep their time. */
  readonly #grants: LeaseGrants;
  /** Monotonic: the last request of each node whose standby copies this one has had. */
  readonly #askedAtMs = new Map<NodeId, number>();
  readonly #applying = new Set<TaskId>();
  #terms: LeaseTerms;
  #peers: NodeAssignments['peers'] | undefined;
  #isStored = true;
  /** Why the last renewal has not reached all tasks. */
  #failure: string | undefined;
  #keeperFailure: string | undefined;
  #renewedAtMs: number | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(modules: LeasesModules) {
    this.#modules = modules;
    this.#terms = modules.storage.read() ?? NO_TERMS;
    this.#grants = new LeaseGrants(modules);
    void this.#instructions.run();
    void this.#renewals.run();
  }

  /** Call this before volumes and tasks get the same assignments. */
  assign(assigned: NodeAssignments): void {
    this.#peers = assigned.peers;
    const next = { ...this.#terms, ...nextTerms(this.#terms, assigned) };
    // Also if the terms stay: a task may have got its process.
    if (keepsAnything(next) || keepsAnything(this.#terms)) void this.#instructions.run();
    if (sameValue(next, this.#terms)) return;
    this.#change({ ...next, version: assigned.version });
    void this.#renewals.run();
  }

  /** Returns the volumes whose leases this node renews for another. */
  grantedTo(peer: NodeId): string[] {
    return this.#terms.granted.filter(({ holder }) => holder === peer).map(({ name }) => name);
  }

  /** Answers the request of another node's daemon or lease keeper. */
  renewFor(peer: NodeId): string[] {
    this.#askedAtMs.set(peer, this.#modules.clock.monotonicMs());
    return this.grantedTo(peer);
  }

  /** See LeaseTerms. */
  get version(): number {
    return this.#terms.version ?? 0;
  }

  /** Whether a task would fall silent without this daemon. */
  get hasFences(): boolean {
    return this.#terms.held.length + this.#terms.released.length > 0;
  }

  /** Returns how long a task's packets may pass; undefined if it needs no lease. */
  leaseOf(taskId: TaskId): (() => number) | undefined {
    return this.#grants.leaseOf(this.#terms.held, taskId);
  }

  /** Returns the phase `pause` with a check: a standby copy permits a failover only once the tasks have their fences. */
  confirming(finish: PhaseRunner): PhaseRunner {
    return async (job) => {
      const result = await finish(job);
      if (!job.operation.standby?.isFenced) return result;
      await this.#renewals.run();
      this.#requireStored();
      // With older orders, the keeper could ask the node of a former copy, which a failover to this one does not wait for.
      const ofKeeper = await this.#instructions.run();
      const failure =
        this.#grants.leftMs(job.volume.id) > 0 ? (this.#failure ?? ofKeeper) : 'no manager has granted it';
      if (failure !== undefined)
        throw refused(`the tasks of volume ${job.volume.id} have no lease for a failover: ${failure}`);
      return result;
    };
  }

  /** Performs the phase `outlast-lease`. After a restart of the daemon it waits anew. */
  readonly waitOut: PhaseRunner = async ({ volume, operation, signal }) => {
    if (!operation.standby?.isFenced) return {};
    this.#requireStored();
    const [{ clock }, holder] = [this.#modules, volume.data?.nodeId];
    const isUp = holder && this.#peers?.get(holder)?.up;
    const startMs = clock.monotonicMs();
    await clock.sleep(LIMITS.volumeLeaseMs + MARGIN_MS, signal);
    if (isUp || (holder && (this.#askedAtMs.get(holder) ?? 0) > startMs))
      await clock.sleep(MARGIN_IF_ALIVE_MS, signal);
    return {};
  };

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the agent is stopping'));
    await this.#renewals.idle();
    await this.#instructions.idle();
    this.#cancelTimer?.();
  }

  /** On a full disk the terms hold in memory. Phases that rely on them fail until they are stored. */
  #change(terms: LeaseTerms): void {
    this.#terms = terms;
    this.#isStored = false;
    this.#grants.keepOnly(terms.held);
    try {
      this.#requireStored();
    } catch (err) {
      this.#modules.log.warn('cannot store the leases of volumes', { err });
    }
  }

  #requireStored(): void {
    if (!this.#isStored) this.#modules.storage.write(this.#terms);
    this.#isStored = true;
  }

  async #renew(): Promise<void> {
    const { ask, clock, log } = this.#modules;
    const { held, released } = this.#terms;
    this.#cancelTimer?.();
    if (this.#stopping.signal.aborted || !(keepsAnything(this.#terms) || released.length > 0)) return;
    this.#cancelTimer = clock.timer(RENEW_EVERY_MS, () => void this.#renewals.run());
    if (held.length === 0 || (await this.#grants.renew(held, ask, this.#stopping.signal)))
      this.#renewedAtMs = clock.monotonicMs();
    void this.#instructions.run();
    const failure = await this.#applyFences();
    if (failure !== undefined && failure !== this.#failure)
      log.warn('cannot apply the lease of a task, retrying', { err: failure });
    this.#failure = failure;
  }

  /** Returns the failure. */
  async #instructKeeper(): Promise<string | undefined> {
    const { instructKeeper, log } = this.#modules;
    const { held, watched, tied } = this.#terms;
    const orders = {
      held,
      ...(watched && { watched }),
      ...(tied && { tied }),
      renewedAtMs: this.#renewedAtMs,
    };
    const failure = await instructKeeper(orders).then(() => undefined, messageOf);
    if (failure !== undefined && failure !== this.#keeperFailure)
      log.warn('cannot instruct the lease keeper, retrying', { err: failure });
    this.#keeperFailure = failure;
    return failure;
  }

  /** Returns the first failure. */
  async #applyFences(): Promise<string | undefined> {
    const { held, released } = this.#terms;
    const ids = new Set([...held.flatMap(({ taskIds }) => taskIds), ...released]);
    const failure = (await Promise.all([...ids].map((id) => this.#applyFence(id)))).find(Boolean);
    if (failure === undefined && released.length > 0)
      this.#change({ ...this.#terms, released: this.#terms.released.filter((id) => !released.includes(id)) });
    return failure;
  }

  /**
   * Without a lease, a fence stays as it is: the task may never have had one. A container that is slow to start or to be removed
   * must not delay the renewals of the others.
   */
  async #applyFence(id: TaskId): Promise<string | undefined> {
    const { fence, clock } = this.#modules;
    const [leftMs, busy] = [this.leaseOf(id), `the container of task ${id} is busy`];
    if (leftMs === undefined ? !this.#terms.released.includes(id) : leftMs() <= 0) return undefined;
    if (this.#applying.has(id)) return busy;
    this.#applying.add(id);
    const applied = fence(id, leftMs).finally(() => this.#applying.delete(id));
    return await unlessLate(applied, ASK_MS_MAX, clock).then(
      (result) => (result === LATE ? busy : undefined),
      messageOf,
    );
  }
}
