import type { Clock } from '#proto/base/clock.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import {
  connectionsOfRun,
  HTTP_CONNECTIONS,
  RUNS_PER_NODE_MAX,
  RUNS_RENEWED_MS,
  type StorageRun,
} from '#proto/types/volumes/connections.ts';

/** Tells the leader of all runs of this node, and returns them with their connections. */
export type AskLeader = (runs: readonly StorageRun[], signal: AbortSignal) => Promise<readonly StorageRun[]>;

interface Entry {
  run: StorageRun;
  readonly admitted: WakeSignal;
}

const WAITING_POLL_MS = 250;
/** Longer than an election takes. Afterwards one run at a time goes on, because a cluster without a leader may need its backups. */
const LEADERLESS_MS_MAX = 30_000;

/** Lets this node's runs of restic wait for their connections. See proto/types/volumes/connections.ts. */
export class Connections {
  readonly #clock: Clock;
  readonly #entries = new Map<number, Entry>();
  readonly #changed = new WakeSignal();
  #lastId = 0;
  #isShared = false;
  #failingSinceMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `work` with the number of connections that it may open, as soon as they are free. */
  async use<T>(
    wanted: Pick<StorageRun, 'repository' | 'isBrief'>,
    work: (connections: number) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const id = ++this.#lastId;
    const entry = { run: { ...wanted, id, connections: 0 }, admitted: new WakeSignal() };
    this.#entries.set(id, entry);
    this.#changed.up();
    if (!this.#isShared) this.#admitAll();
    try {
      await entry.admitted.wait(signal);
      return await work(entry.run.connections);
    } finally {
      this.#entries.delete(id);
      this.#changed.up();
    }
  }

  /** Runs need the leader's permission until the result is disposed of. Outside a swarm they need none. */
  shareThrough(ask: AskLeader): AsyncDisposable {
    const ending = new AbortController();
    this.#isShared = true;
    const ended = this.#keepAsking(ask, ending.signal);
    return {
      [Symbol.asyncDispose]: async () => {
        ending.abort();
        await ended;
        this.#isShared = false;
        this.#admitAll();
      },
    };
  }

  async #keepAsking(ask: AskLeader, signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#untilDue(signal).catch(() => undefined);
      if (signal.aborted) return;
      try {
        const runs = await ask(this.#runs().slice(0, RUNS_PER_NODE_MAX), signal);
        for (const { id, connections } of runs) this.#admit(id, connections);
        this.#failingSinceMs = undefined;
      } catch {
        this.#goOnWithoutLeader();
      }
    }
  }

  #untilDue(signal: AbortSignal): Promise<void> {
    if (this.#entries.size === 0) {
      this.#failingSinceMs = undefined;
      return this.#changed.wait(signal);
    }
    const isWaiting = this.#runs().some(({ connections }) => connections === 0);
    return this.#changed.within(isWaiting ? WAITING_POLL_MS : RUNS_RENEWED_MS, this.#clock, signal);
  }

  #goOnWithoutLeader(): void {
    const [nowMs, runs] = [this.#clock.monotonicMs(), this.#runs()];
    this.#failingSinceMs ??= nowMs;
    if (nowMs - this.#failingSinceMs < LEADERLESS_MS_MAX || runs.some(({ connections }) => connections > 0))
      return;
    if (runs[0]) this.#admit(runs[0].id, connectionsOfRun(runs[0].repository, HTTP_CONNECTIONS.min));
  }

  #runs(): StorageRun[] {
    return Array.from(this.#entries.values(), ({ run }) => run);
  }

  #admitAll(): void {
    for (const { id, repository } of this.#runs()) this.#admit(id, connectionsOfRun(repository, Infinity));
  }

  #admit(id: number, connections: number): void {
    const entry = this.#entries.get(id);
    if (entry?.run.connections !== 0 || connections === 0) return;
    entry.run = { ...entry.run, connections };
    entry.admitted.up();
  }
}
