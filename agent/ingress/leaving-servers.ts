import type { Clock } from '#proto/base/clock.ts';
import type { CommandSocket } from './command-socket.ts';

/** The pause between two checks of a server is a tenth of its time in maintenance, within these limits. */
const CHECK_MS_MIN = 50;
const CHECK_MS_MAX = 2_000;
/** HAProxy 2.6 does not notice every request that still refers to a server, such as one between two retries. */
const DELETE_AFTER_MS = 60_000;
/** Lua refers to servers of the configuration file. They remain in maintenance until the next reload. */
const GONE = /Server deleted|No such server|cannot be removed at runtime/;

interface Leaving {
  readonly sinceMs: number;
  cancel: () => void;
}

/**
 * Closes the connections of servers in maintenance, and deletes them. Maintenance closes idle connections, but a busy
 * one returns to the pool after its request, and the task's node would wait for it.
 */
export class LeavingServers implements Disposable {
  readonly #socket: Pick<CommandSocket, 'ask'>;
  readonly #clock: Clock;
  /** By BACKEND/NAME. */
  readonly #servers = new Map<string, Leaving>();

  constructor(socket: Pick<CommandSocket, 'ask'>, clock: Clock) {
    this.#socket = socket;
    this.#clock = clock;
  }

  ids(): string[] {
    return [...this.#servers.keys()];
  }

  add(id: string): void {
    const leaving = { sinceMs: this.#clock.monotonicMs(), cancel: () => undefined };
    this.#servers.set(id, leaving);
    this.#checkLater(id, leaving, CHECK_MS_MIN);
  }

  /** Sends no further command for this server. */
  forget(id: string): void {
    this.#servers.get(id)?.cancel();
    this.#servers.delete(id);
  }

  [Symbol.dispose](): void {
    for (const id of this.ids()) this.forget(id);
  }

  #checkLater(id: string, leaving: Leaving, ms: number): void {
    if (this.#servers.get(id) !== leaving) return;
    // A command fails only if the worker has ended, and its servers with it.
    leaving.cancel = this.#clock.timer(ms, () => void this.#check(id, leaving).catch(() => undefined));
  }

  async #check(id: string, leaving: Leaving): Promise<void> {
    const pool = poolOf(id, await this.#socket.ask(`show servers conn ${id.split('/')[0]}`));
    if (this.#servers.get(id) !== leaving) return;
    if (pool === undefined) return this.forget(id);
    const ageMs = this.#clock.monotonicMs() - leaving.sinceMs;
    // A change of the address is the only command that empties the pool and lets no request in.
    if (pool.idle > 0)
      await this.#socket.ask(`set server ${id} addr ${pool.address} port ${pool.port === 1 ? 2 : 1}`);
    else if (ageMs >= DELETE_AFTER_MS && GONE.test(await this.#socket.ask(`del server ${id}`))) {
      if (this.#servers.get(id) === leaving) this.forget(id);
      return;
    }
    const pauseMs = Math.min(CHECK_MS_MAX, Math.max(CHECK_MS_MIN, ageMs / 10));
    const isUnused = pool.used + pool.idle === 0 && ageMs > CHECK_MS_MIN * 10;
    this.#checkLater(id, leaving, isUnused ? Math.max(pauseMs, DELETE_AFTER_MS - ageMs) : pauseMs);
  }
}

interface Pool {
  readonly address: string;
  readonly port: number;
  readonly used: number;
  readonly idle: number;
}

/** Reads a server's row in the answer to `show servers conn`, whose first line is `#` and the names of the columns. */
function poolOf(id: string, answer: string): Pool | undefined {
  const rows = answer.split('\n').map((line) => line.split(' '));
  const row = rows.find(([first]) => first === id);
  if (row === undefined) return undefined;
  const cell = (name: string): string => row[(rows[0]?.indexOf(name) ?? 0) - 1] ?? '';
  return {
    address: cell('addr'),
    port: Number(cell('port')),
    used: Number(cell('used_cur')),
    idle: Number(cell('idle_cur')),
  };
}
