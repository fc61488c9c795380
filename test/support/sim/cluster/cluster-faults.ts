import { type Random, randomInt } from '#proto/base/random.ts';
import type { SimCluster } from './cluster.ts';
import type { SimNode } from './node.ts';
import { disturbLinks } from './partial-cuts.ts';
import { pick } from './random-specs.ts';

const PAUSE_MS_MAX = 4_000;
const HANG_MS_MAX = 20_000;
/** A correction by NTP, and a wrong time zone. */
const CLOCK_STEPS_MS_MAX = [30_000, 2 * 3_600_000];
const SLOW_SYNC_MS = 300;

/** Random faults of all nodes of a cluster. */
export class ClusterFaults {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  /** Nodes that may be down at once: the managers among them keep their quorum most of the time. */
  readonly #downMax: number;
  count = 0;
  /** Each step of a clock is at most one of these, in either direction. */
  clockStepsMsMax = CLOCK_STEPS_MS_MAX;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#random = cluster.random;
    this.#downMax = 1 + randomInt(this.#random, 3);
  }

  /** Lets users work for this time while nodes fail, and ends all faults. */
  async storm(ms: number, users: readonly Pick<ClusterFaults, 'work'>[]): Promise<void> {
    const { time } = this.#cluster.group;
    const untilMs = time.nowMs + ms;
    const isOver = (): boolean => time.nowMs >= untilMs;
    const working = Promise.all([...users, this].map((each) => each.work(isOver)));
    await this.#cluster.run(ms);
    this.end();
    await this.#cluster.during(working);
  }

  async work(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#cluster.group.time.sleep(this.#random.next() * PAUSE_MS_MAX);
      if (!isOver()) this.#something(pick(this.#random, this.#cluster.nodes));
    }
  }

  /** Ends all faults. */
  end(): void {
    this.#cluster.heal();
    for (const { name, raft, daemon } of this.#cluster.nodes) {
      raft?.repair();
      if (daemon !== undefined) daemon.heldUntilMs = 0;
      this.#cluster.restart(name);
    }
  }

  #something(node: SimNode): void {
    const cluster = this.#cluster;
    this.count += 1;
    const down = cluster.nodes.filter(({ daemon }) => daemon === undefined);
    const dice = this.#random.next();
    if (dice < 0.3 || down.length >= this.#downMax) for (const { name } of down) cluster.restart(name);
    else if (dice < 0.55) cluster.crash(node.name, this.#random.next() < 0.4);
    else if (dice < 0.63) cluster.cutOff(node.name);
    else if (dice < 0.72) disturbLinks(cluster, node);
    else if (dice < 0.8) cluster.heal();
    else this.#disturb(node);
  }

  #disturb({ name, daemon, raft }: SimNode): void {
    const dice = this.#random.next();
    if (dice < 0.4 && daemon !== undefined) {
      const ms = this.#random.next() * HANG_MS_MAX;
      this.#cluster.note(`${name} hangs for ${ms.toFixed(0)} ms`);
      daemon.heldUntilMs = this.#cluster.group.time.nowMs + ms;
    } else if (dice < 0.7) {
      this.#cluster.stepClock(name, (2 * this.#random.next() - 1) * pick(this.#random, this.clockStepsMsMax));
    } else if (raft !== undefined) {
      this.#cluster.note(`the disk of ${name} is slow`);
      raft.syncMsMax = SLOW_SYNC_MS;
    }
  }
}
