import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Clock } from '#proto/base/clock.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { Cgroup } from '../cgroups/cgroup.ts';
import { type ProcessStat, processStat, signalProcess } from './process.ts';

const MARK_MIN = 2 ** 30;
/** The first LEAF_ROUNDS of at most ROUNDS_MAX rounds kill only processes without children. */
const LEAF_ROUNDS = 20;
const ROUNDS_MAX = 30;
const ROUND_MS = 10;
/** A command's session id is the pid of a runtime process started just before it: at most this far below its own pid. */
const SESSION_DISTANCE_MAX = 1_000;

interface Modules {
  readonly group: Pick<Cgroup, 'processes'>;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly random: Random;
}

/**
 * A command in a container and all its descendants. Once the command has ended, parent, process group and session no longer
 * identify them, and a separate control group would be visible in the container. So they inherit a mark: a value of
 * RLIMIT_LOCKS, which Linux has not enforced since 2.4.25 (getrlimit(2)). Create the family before the command starts.
 */
export class ProcessFamily {
  readonly mark: number;
  readonly #modules: Modules;
  readonly #earlier: ReadonlySet<number>;

  /** Families with the same `name` have the same mark, also after a restart of the daemon. */
  constructor(modules: Modules, name?: string) {
    this.#modules = modules;
    this.mark =
      MARK_MIN + (name === undefined ? randomInt(modules.random, MARK_MIN) : hashOf(name) % MARK_MIN);
    this.#earlier = new Set(modules.group.processes());
  }

  /** Kills all processes of the family. */
  killAll(): Promise<void> {
    return this.#kill(() => this.#members());
  }

  /** Kills earlier commands of the same name that still run, with all their descendants except daemons. */
  killPredecessors(): Promise<void> {
    // Only the command itself has a parent outside the container.
    const commands = this.#marked([...this.#earlier]).filter(({ parent }) => !this.#earlier.has(parent));
    const sessions = new Set(commands.map(({ session }) => session));
    const { group } = this.#modules;
    return this.#kill(() => this.#marked(group.processes()).filter(({ session }) => sessions.has(session)));
  }

  /**
   * Kills the processes that the command with this pid left behind. Spares processes with their own session: they are
   * daemons that other commands may use, such as the `epmd` that RabbitMQ's tools start.
   */
  killLeftovers(pid: number): Promise<void> {
    return this.#kill(() =>
      this.#members().filter(({ session }) => session <= pid && pid - session <= SESSION_DISTANCE_MAX),
    );
  }

  /** Kills children first, so that their parents reap them: in many containers, PID 1 does not reap orphans. */
  async #kill(find: () => ProcessStat[]): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const members = find();
      if (members.length === 0) return;
      const parents = new Set(round < LEAF_ROUNDS ? members.map(({ parent }) => parent) : []);
      for (const member of members) if (!parents.has(member.pid)) signalProcess(member, 'SIGKILL');
      await this.#modules.clock.sleep(ROUND_MS);
    }
  }

  #members(): ProcessStat[] {
    return this.#marked(this.#modules.group.processes().filter((pid) => !this.#earlier.has(pid)));
  }

  #marked(pids: readonly number[]): ProcessStat[] {
    return pids.flatMap((pid) => (markOf(pid) === this.mark && processStat(pid)) || []);
  }
}

function hashOf(name: string): number {
  return createHash('sha256').update(name).digest().readUInt32BE();
}

/** Returns a process's mark: its hard RLIMIT_LOCKS, which it cannot raise without privileges. */
function markOf(pid: number): number | undefined {
  try {
    return Number(/^Max file locks +\S+ +(\d+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'latin1'))?.[1]);
  } catch {
    return undefined;
  }
}
