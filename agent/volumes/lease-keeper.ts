import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { type AskForLeases, LeaseGrants } from './lease-grants.ts';
import { type KeptTerms, keptOf, keptTasksOf } from './plan/lease-terms.ts';

/** What the daemon tells its lease keeper. */
export interface KeeperOrders extends KeptTerms {
  /** When the daemon was last granted all leases, by its own clock. The keeper only watches it change. */
  readonly renewedAtMs?: number | undefined;
}

/** What a lease keeper tells the managers with each request. */
export interface KeeperReport {
  /** The volumes whose tasks run and can write. A manager records that, which holds their replacement back. */
  readonly serving: string[];
  /** The tasks that run. A manager returns the addresses of their clients. */
  readonly taskIds: TaskId[];
}

export interface LeaseKeeperModules {
  readonly ask: (report: KeeperReport) => AskForLeases;
  readonly isRunning: (taskId: TaskId) => boolean;
  /** Lets the packets of a task pass for `leftMs()`. Throws if it has no fence: the daemon may just have removed that. */
  readonly extendFence: (taskId: TaskId, leftMs: () => number) => Promise<void>;
  /** Resolves when a write has reached the disk; rejects if the disk has failed. */
  readonly probeDisk: () => Promise<void>;
  /** Called at the start of each round in which the keeper stands in for the daemon. */
  readonly onRound?: () => void;
  readonly clock: Clock;
  readonly log: Log;
}

/** The daemon renews every 5 seconds, and the managers count its node as down after 15. */
const SILENT_MS_MAX = 8_000;
/** New tasks on other nodes wait this long for their routes. */
const ROUND_PAUSE_MS = 2_000;
const PROBE_WAIT_MS = 1_000;
/** A disk that completes no write for this long may be what makes the daemon hang. */
const PROBE_AGE_MS_MAX = 15_000;

/**
 * Reports the tasks that data binds to this node, and renews their leases, while the daemon does not. It asks the same nodes under
 * the same rules as the daemon (leases.ts), so a failover need not know of it.
 */
export class LeaseKeeper {
  readonly #modules: LeaseKeeperModules;
  readonly #grants: LeaseGrants;
  /** The tasks whose fence could not be extended. They will fall silent, so their failover must not wait. */
  readonly #failed = new Set<TaskId>();
  #orders: KeeperOrders = { held: [] };
  #silentFromMs: number;
  #probe: Promise<void> | undefined;
  /** When the last probe of the disk that succeeded had begun. */
  #writtenAtMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  #isInRound = false;

  constructor(modules: LeaseKeeperModules) {
    this.#modules = modules;
    this.#grants = new LeaseGrants(modules);
    this.#silentFromMs = modules.clock.monotonicMs() + SILENT_MS_MAX;
    this.#schedule(0);
  }

  /** No later request goes to a node that these orders do not name. */
  follow(orders: KeeperOrders): void {
    const { renewedAtMs = this.#orders.renewedAtMs } = orders;
    if (renewedAtMs !== this.#orders.renewedAtMs)
      this.#silentFromMs = this.#modules.clock.monotonicMs() + SILENT_MS_MAX;
    this.#orders = { ...orders, renewedAtMs };
    this.#grants.keepOnly(orders.held);
  }

  /** Stands in at once. */
  daemonEnded(): void {
    this.#silentFromMs = this.#modules.clock.monotonicMs();
    if (!this.#isInRound) this.#schedule(0);
  }

  #schedule(pauseMs: number): void {
    const { clock, log } = this.#modules;
    this.#cancelTimer?.();
    this.#cancelTimer = clock.timer(Math.max(pauseMs, this.#silentFromMs - clock.monotonicMs()), () => {
      if (clock.monotonicMs() < this.#silentFromMs) return this.#schedule(1);
      this.#isInRound = true;
      void this.#round()
        .catch((err: unknown) => log.warn('cannot keep the leases of volumes, retrying', { err }))
        .then(() => {
          this.#isInRound = false;
          this.#schedule(ROUND_PAUSE_MS);
        });
    });
  }

  async #round(): Promise<void> {
    const { ask, isRunning, onRound } = this.#modules;
    onRound?.();
    const hasDisk = await this.#hasWorkingDisk();
    // No `await` between here and the requests: see `follow`.
    const running = keptTasksOf(this.#orders).filter(isRunning);
    if (running.length === 0) return;
    const held = keptOf(this.#orders).filter(({ taskIds }) => taskIds.some(isRunning));
    const taskIds = running.filter((id) => !this.#failed.has(id));
    const serving = held.filter((each) => hasDisk && each.taskIds.some((id) => taskIds.includes(id)));
    await this.#grants.renew(held, ask({ serving: serving.map(({ name }) => name), taskIds }));
    this.#failed.clear();
    await Promise.all(running.map((id) => this.#extendFence(id)));
  }

  async #extendFence(id: TaskId): Promise<void> {
    const leftMs = this.#grants.leaseOf(this.#orders.held, id);
    if (leftMs !== undefined && leftMs() > 0)
      await this.#modules.extendFence(id, leftMs).catch(() => this.#failed.add(id));
  }

  async #hasWorkingDisk(): Promise<boolean> {
    const { probeDisk, clock } = this.#modules;
    const begunAtMs = clock.monotonicMs();
    this.#probe ??= probeDisk()
      .then(
        () => begunAtMs,
        () => Number.NEGATIVE_INFINITY,
      )
      .then((atMs) => {
        this.#writtenAtMs = atMs;
        this.#probe = undefined;
      });
    await unlessLate(this.#probe, PROBE_WAIT_MS, clock);
    return clock.monotonicMs() - this.#writtenAtMs < PROBE_AGE_MS_MAX;
  }
}
