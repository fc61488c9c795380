import type { Clock } from '#proto/base/clock.ts';
import type { IngressState } from '#proto/types/ingress/state.ts';
import type { Master } from './master.ts';
import { STREAMS_TABLE } from './plan/config/names.ts';
import { routeKey } from './plan/log-format.ts';

/** Also the time that a stream has to end by itself, as a single call of gRPC does. */
const CHECK_MS = 500;
/** Lists the counters of all servers as CSV (management guide, section 9.1). */
const SHOW_SERVERS = 'show stat -1 4 -1';
const [PXNAME, SVNAME, SCUR] = [0, 1, 4];

/**
 * Ends the streams of tasks whose route has lost its last task, once they are all that a task still has open. The task would wait
 * for them until its drain time ends, and its successor cannot start before. All requests of the route are held that long.
 */
export class StreamEnds implements Disposable {
  readonly #master: Pick<Master, 'status' | 'askWorker'>;
  readonly #clock: Clock;
  /** The last tasks of each route, until they have no request left. */
  #lastTasks = new Map<string, Set<string>>();
  #leaving: Set<string>[] = [];
  #routes: IngressState['routes'] | undefined;
  #cancel: (() => void) | undefined;

  constructor(master: Pick<Master, 'status' | 'askWorker'>, clock: Clock) {
    this.#master = master;
    this.#clock = clock;
  }

  /** Call this when HAProxy serves these routes. */
  update(routes: IngressState['routes']): void {
    if (routes === this.#routes) return;
    const before = this.#lastTasks;
    [this.#routes, this.#lastTasks, this.#leaving] = [routes, new Map(), []];
    for (const { serviceId, route, tasks } of routes) {
      const key = routeKey(serviceId, route.name);
      const last = tasks.length > 0 ? new Set<string>(tasks.map(({ id }) => id)) : before.get(key);
      if (last !== undefined) this.#lastTasks.set(key, last);
      if (last !== undefined && tasks.length === 0) this.#leaving.push(last);
    }
    this.#checkLater();
  }

  [Symbol.dispose](): void {
    this.#leaving = [];
    this.#cancel?.();
  }

  #checkLater(): void {
    if (this.#leaving.every(({ size }) => size === 0)) return;
    this.#cancel ??= this.#clock.timer(CHECK_MS, async () => {
      await this.#check();
      this.#cancel = undefined;
      this.#checkLater();
    });
  }

  async #check(): Promise<void> {
    const leaving = this.#leaving;
    const status = await this.#master.status();
    if (status?.worker === undefined) return;
    const busy = new Set<string>();
    for (const pid of [status.worker, ...status.oldWorkers]) {
      const open = openServersIn(await this.#master.askWorker(pid, SHOW_SERVERS));
      for (const [task, servers] of open) {
        if (!this.#isLeaving(task)) continue;
        busy.add(task);
        await this.#maybeEnd({ pid, isOld: pid !== status.worker }, task, servers);
      }
    }
    for (const tasks of leaving) for (const task of tasks) if (!busy.has(task)) tasks.delete(task);
  }

  async #maybeEnd(
    { pid, isOld }: { readonly pid: number; readonly isOld: boolean },
    task: string,
    servers: readonly OpenServer[],
  ): Promise<void> {
    const ask = (command: string): Promise<string> => this.#master.askWorker(pid, command);
    const [, streams = 0] = /conn_cur=(\d+)/.exec(await ask(`show table ${STREAMS_TABLE} key ${task}`)) ?? [];
    if (Number(streams) < servers.reduce((sum, { requests }) => sum + requests, 0)) return;
    // An old worker takes no command for a server. In a busy one, a new request could get the id of a session that has just ended.
    const commands = isOld
      ? sessionsIn(await ask('show sess'), task).map((id) => `shutdown session ${id}`)
      : servers.map(({ backend }) => `shutdown sessions server ${backend}/${task}`);
    for (const command of commands) await ask(command);
  }

  #isLeaving(task: string): boolean {
    return this.#leaving.some((tasks) => tasks.has(task));
  }
}

interface OpenServer {
  readonly task: string;
  readonly backend: string;
  readonly requests: number;
}

/** Returns the servers with open requests, by task. */
function openServersIn(answer: string): Map<string, OpenServer[]> {
  const servers = answer.split('\n').map((line): OpenServer => {
    const row = line.split(',', SCUR + 1);
    return { task: row[SVNAME] ?? '', backend: row[PXNAME] ?? '', requests: Number(row[SCUR]) };
  });
  return Map.groupBy(
    servers.filter(({ requests }) => requests > 0),
    ({ task }) => task,
  );
}

function sessionsIn(answer: string, task: string): string[] {
  const lines = answer.split('\n').filter((line) => line.includes(` srv=${task} `));
  return lines.map((line) => line.slice(0, line.indexOf(':')));
}
