import { ShoalError } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { ContainerExit, ContainerSummary, WaitCondition } from '../engine.ts';
import type { ContainerIo } from '../execs/io.ts';
import type { ContainerState, HealthState } from './container-types.ts';
import { type ContainerRun, type ContainerSpec, ZERO_TIME } from './record.ts';

interface Waiter {
  readonly condition: WaitCondition;
  readonly resolve: (exit: ContainerExit) => void;
}

/** Persistent storage for a container's state; EngineState describes its guarantees. */
export interface ContainerStorage {
  /** `spec` is undefined if only `run` has changed. */
  write(spec: ContainerSpec | undefined, run: ContainerRun): void;
  committed(): Promise<void>;
  commitSync(): void;
}

/** A container of the engine: its specification, its state, its streams, and the callers that wait for it. */
export class Container {
  /** Serializes start, stop, removal and other changes of this container. */
  readonly lock = new Mutex();
  readonly io: ContainerIo;
  readonly execs = new Set<string>();
  #spec: ContainerSpec;
  #run: ContainerRun;
  /** Stops the health check; defined while the container runs and has one. */
  stopHealth: (() => void) | undefined;
  /** Stops the watch for out-of-memory kills; defined while the container runs with a memory limit. */
  stopOomWatch: Disposable | undefined;
  /** `Cgroup.memoryLimitHits` at the last two checks. A kill may follow its hit just after a check, so it is compared with `earlier`. */
  limitHits = { earlier: 0, last: 0 };
  /** Cancels the restart that the restart policy has scheduled. */
  cancelRestart: (() => void) | undefined;
  lastRestartDelayMs = 0;
  /** Number of operations that need the processes suspended; see `suspend`. */
  suspensions = 0;
  /** Grows with each suspension, so that a check can tell that one has delayed it. */
  timesSuspended = 0;
  /** Whether its task has the restart policy `none`. */
  isNotReplaced = false;
  /** Set while a restart stops the container. Not stored, so that the restart policy applies if the daemon ends meanwhile. */
  isStoppedForRestart = false;
  readonly #waiters = new Set<Waiter>();
  readonly #changed = new Set<() => void>();
  readonly #storage: ContainerStorage;

  constructor(
    record: { spec: ContainerSpec; run: ContainerRun },
    modules: { io: ContainerIo; storage: ContainerStorage },
  ) {
    this.#spec = record.spec;
    this.#run = record.run;
    this.io = modules.io;
    this.#storage = modules.storage;
  }

  get id(): string {
    return this.#spec.id;
  }

  get name(): string {
    return this.#spec.name;
  }

  get spec(): ContainerSpec {
    return this.#spec;
  }

  get run(): ContainerRun {
    return this.#run;
  }

  /** True also while the container waits for a restart, as with Docker. */
  get isRunning(): boolean {
    return ['running', 'paused', 'restarting'].includes(this.#run.status);
  }

  /** True if the container's own process exists. */
  get hasProcess(): boolean {
    return this.#run.status === 'running' || this.#run.status === 'paused';
  }

  /** Changes the specification. The change is on disk when this returns. */
  updateSpec(change: Partial<ContainerSpec>): void {
    this.#spec = { ...this.#spec, ...change };
    this.#storage.write(this.#spec, this.#run);
    this.#storage.commitSync();
  }

  /** Like `updateSpec`, but without blocking. The change is on disk when the promise has resolved. */
  saveSpec(change: Partial<ContainerSpec>): Promise<void> {
    this.#spec = { ...this.#spec, ...change };
    this.#storage.write(this.#spec, this.#run);
    return this.#storage.committed();
  }

  /** Changes the state. The change is on disk when this returns. */
  updateRun(change: Partial<ContainerRun>): void {
    this.saveRunSync({ ...this.#run, ...change });
  }

  /**
   * Like `updateRun`, but never throws: for events that have already happened, such as a failed start. If the disk is full
   * or read-only, the change is kept in memory and stored with the next write.
   */
  noteRun(change: Partial<ContainerRun>): void {
    try {
      this.updateRun(change);
    } catch {
      this.setRun({ ...this.#run, ...change });
    }
  }

  saveRunSync(run: ContainerRun): void {
    this.#storage.write(undefined, run);
    this.#storage.commitSync();
    this.setRun(run);
  }

  /**
   * Like `saveRunSync`, but without blocking. The change survives a crash of the daemon at once, and a crash of the
   * machine once the promise has resolved.
   */
  saveRun(run: ContainerRun): Promise<void> {
    this.#storage.write(undefined, run);
    this.setRun(run);
    return this.#storage.committed();
  }

  /** Like `saveRun`, but never throws, and does not wait for the disk: a full disk must not prevent a stop. */
  tryToSaveRun(run: ContainerRun): void {
    try {
      this.#storage.write(undefined, run);
    } catch {
      // The next write stores the change.
    }
    this.setRun(run);
  }

  /** Like `saveRunSync`, but only in memory: for changes that need not survive a crash. */
  setRun(run: ContainerRun): void {
    this.#run = run;
    for (const listener of [...this.#changed]) listener();
  }

  /** Resolves when `reached` returns true after a state change; rejects when the signal aborts. */
  waitUntil(reached: () => boolean, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (settle: () => void): void => {
        this.#changed.delete(look);
        signal.removeEventListener('abort', onAbort);
        settle();
      };
      const onAbort = (): void => done(() => reject(signal.reason));
      const look = (): void => {
        if (reached()) done(resolve);
      };
      if (signal.aborted) return reject(signal.reason);
      this.#changed.add(look);
      signal.addEventListener('abort', onAbort);
      look();
    });
  }

  /** Resolves with the exit code when the condition is met; see WaitCondition. */
  wait(condition: WaitCondition, signal?: AbortSignal): Promise<ContainerExit> {
    if (condition === 'not-running' && !this.isRunning) return Promise.resolve(this.exit());
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiters.delete(waiter);
        reject(signal?.reason);
      };
      const waiter: Waiter = {
        condition,
        resolve: (exit) => {
          signal?.removeEventListener('abort', onAbort);
          resolve(exit);
        },
      };
      if (signal?.aborted) return reject(signal.reason);
      signal?.addEventListener('abort', onAbort);
      this.#waiters.add(waiter);
    });
  }

  /** Resolves the `wait` calls with the condition `not-running` or `next-exit`. */
  notifyExit(): void {
    this.#notify(({ condition }) => condition !== 'removed');
  }

  /** Resolves all waits and ends the output of attached clients, because the container is removed. */
  notifyRemoved(): void {
    this.io.finish();
    this.#notify(() => true);
    for (const listener of [...this.#changed]) listener();
  }

  #notify(chosen: (waiter: Waiter) => boolean): void {
    const exit = this.exit();
    for (const waiter of this.#waiters) {
      if (!chosen(waiter)) continue;
      this.#waiters.delete(waiter);
      waiter.resolve(exit);
    }
  }

  exit(): ContainerExit {
    const { exitCode, error, oomKill, stoppedByUser } = this.#run;
    return {
      exitCode,
      oomKilled: oomKill !== undefined,
      ...(error === '' ? {} : { error }),
      ...(stoppedByUser && { wasStopped: true }),
    };
  }

  state(): ContainerState {
    const run = this.#run;
    return {
      Status: run.status,
      Running: this.isRunning,
      Paused: run.status === 'paused',
      Restarting: run.status === 'restarting',
      OOMKilled: run.oomKilled,
      Dead: run.status === 'dead',
      Pid: this.hasProcess ? (run.init?.pid ?? 0) : 0,
      ExitCode: run.exitCode,
      Error: run.error,
      StartedAt: run.startedAt,
      FinishedAt: run.finishedAt,
      ...(run.health ? { Health: this.#shownHealth(run.health) } : {}),
    };
  }

  /** Docker reports a container without a process as unhealthy. */
  #shownHealth(health: HealthState): HealthState {
    return this.hasProcess ? health : { ...health, Status: 'unhealthy' };
  }

  summary(): ContainerSummary {
    const { sandbox, oomKill, finishedAt } = this.#run;
    const { extras: { resources, endsWithSuccess } = {}, limitWarnings } = this.#spec;
    const { NetworkMode } = this.#spec.hostConfig;
    const isRepeatedStep = endsWithSuccess && this.isRunning && finishedAt !== ZERO_TIME;
    return {
      id: this.id,
      name: this.name,
      labels: this.#spec.config.Labels ?? {},
      state: this.state(),
      ...(sandbox?.meshAddr === undefined ? {} : { meshAddr: sandbox.meshAddr }),
      ports: sandbox?.ports ?? [],
      mounts: this.#spec.mounts,
      ...(resources === undefined ? {} : { resources }),
      ...(limitWarnings && { limitWarnings }),
      ...(oomKill && { oomKill }),
      ...(isRepeatedStep && { isRepeatedStep }),
      ...(NetworkMode?.startsWith('container:') && { joinedNetwork: NetworkMode }),
    };
  }

  /** Throws CONFLICT `container … is not running`. */
  requireRunning(): void {
    if (!this.isRunning) throw notRunning(this.id);
  }
}

export function notRunning(id: string): ShoalError {
  return new ShoalError('CONFLICT', `container ${id} is not running`);
}
