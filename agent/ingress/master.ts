import type { Clock } from '#proto/base/clock.ts';
import { askOnce, infoNumber } from './command-socket.ts';

export interface MasterStatus {
  readonly pid: number;
  /** Failed ones count, too. */
  readonly reloads: number;
  /** The pid of the worker that accepts connections. */
  readonly worker: number | undefined;
  /** The pids of workers that finish their connections after a reload, the oldest first. */
  readonly oldWorkers: readonly number[];
}

/** The socket of HAProxy's master process, which starts the workers. */
export class Master {
  readonly #path: string;
  readonly #clock: Clock;

  constructor(path: string, clock: Clock) {
    this.#path = path;
    this.#clock = clock;
  }

  /** Returns undefined while the master does not run, or loads a configuration. */
  async status(): Promise<MasterStatus | undefined> {
    const [current = '', old = ''] = (await askOnce(this.#path, 'show proc', this.#clock)).split(
      '# old workers',
    );
    const [master] = rowsOf('master', current);
    if (master === undefined) return undefined;
    const oldWorkers = rowsOf('worker', old).sort((a, b) => b.reloads - a.reloads);
    return {
      ...master,
      worker: rowsOf('worker', current)[0]?.pid,
      oldWorkers: oldWorkers.map(({ pid }) => pid),
    };
  }

  /** Passes a command to a worker, also to an old one. */
  askWorker(pid: number, command: string): Promise<string> {
    return askOnce(this.#path, `@!${pid} ${command}`, this.#clock);
  }

  /** Returns the one of these workers that has the fewest connections; of equal ones the first. */
  async leastUsed(pids: readonly number[]): Promise<number | undefined> {
    let least: { pid: number; connections: number } | undefined;
    for (const pid of pids) {
      const connections = infoNumber(await this.askWorker(pid, 'show info'), 'CurrConns') || 0;
      if (least === undefined || connections < least.connections) least = { pid, connections };
    }
    return least?.pid;
  }
}

/** The columns of `show proc` begin with pid, type and reloads. */
function rowsOf(type: string, text: string): Pick<MasterStatus, 'pid' | 'reloads'>[] {
  return [...text.matchAll(/^(\d+) +(\w+) +(\d+)/gm)]
    .filter((row) => row[2] === type)
    .map((row) => ({ pid: Number(row[1]), reloads: Number(row[3]) }));
}
