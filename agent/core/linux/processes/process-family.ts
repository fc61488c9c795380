import { readFileSync } from 'node:fs';
import type { Clock } from '#proto/base/clock.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { Cgroup } from '../cgroups/cgroup.ts';
import { type ProcessStat, processStat, signalProcess } from './process.ts';

const MARK_MIN = 2 ** 30;
/** Rounds in which only processes without children are killed, and all rounds. */
const LEAF_ROUNDS = 20;
const ROUNDS_MAX = 30;
const ROUND_MS = 10;
/** The runtime creates the session of a command in a process just before it, so that its id is at most this much lower. */
const SESSION_DISTANCE_MAX = 1_000;

interface Modules {
  readonly group: Pick<Cgroup, 'processes'>;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly random: Random;
}

/**
 * A command in a container with all processes that it starts. Parent, process group and session do not identify them once
 * the command has ended, and a control group of their own would show in the container. They inherit a mark instead: a
 * value of RLIMIT_LOCKS, which Linux has not enforced since 2.4.25 (getrlimit(2)). Create it before the command starts.
 */
export class ProcessFamily {
  readonly mark: number;
  readonly #modules: Modules;
  readonly #earlier: ReadonlySet<number>;

  constructor(modules: Modules) {
    this.#modules = modules;
    this.mark = MARK_MIN + randomInt(modules.random, MARK_MIN);
    this.#earlier = new Set(modules.group.processes());
  }

  /** Kills all processes of the family. */
  killAll(): Promise<void> {
    return this.#kill(() => true);
  }

  /**
   * Kills the processes that are left of the command with this pid. Those with a session of their own stay: they are daemons
   * that others may use, such as the `epmd` that RabbitMQ's tools start.
   */
  killLeftovers(pid: number): Promise<void> {
    return this.#kill(({ session }) => session <= pid && pid - session <= SESSION_DISTANCE_MAX);
  }

  /** Kills children first, so that their parents reap them: the first process of many containers reaps no orphans. */
  async #kill(isMeant: (process: ProcessStat) => boolean): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const members = this.#members().filter(isMeant);
      if (members.length === 0) return;
      const parents = new Set(round < LEAF_ROUNDS ? members.map(({ parent }) => parent) : []);
      for (const member of members) if (!parents.has(member.pid)) signalProcess(member, 'SIGKILL');
      await this.#modules.clock.sleep(ROUND_MS);
    }
  }

  #members(): ProcessStat[] {
    const pids = this.#modules.group.processes().filter((pid) => !this.#earlier.has(pid));
    return pids.flatMap((pid) => (markOf(pid) === this.mark && processStat(pid)) || []);
  }
}

/** Returns the hard limit, which a process cannot raise without a privilege. */
function markOf(pid: number): number | undefined {
  try {
    return Number(/^Max file locks +\S+ +(\d+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'latin1'))?.[1]);
  } catch {
    return undefined;
  }
}
