import { type Clock, monotonicOriginMs } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import { onceAborted } from '#proto/base/wake.ts';
import type { AssignedTask } from '#proto/types/assignments.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { isTerminal, TaskFaultError, TaskState } from '#proto/types/states.ts';
import { type TaskController, type TaskExit, TemporaryError, type TrafficResult } from '../exec/executor.ts';
import {
  exitError,
  failedStatus,
  refreshedStatus,
  statusInState,
  trafficStatus,
  waitingStatus,
} from '../task/status.ts';
import { nextTransition, type TaskAction, type Transition } from '../task/transition.ts';
import { watchTraffic } from './traffic-watch.ts';

const TEMPORARY_RETRY_MS = 1_000;
const ADMIT_RETRY_MS = 5_000;
const PAUSED: TrafficResult = { kind: 'silent', reason: 'it is paused' };
/**
 * After this many temporary failures in a row the task fails, so that the managers can react and a service update does not
 * wait forever.
 */
const TEMPORARY_TRIES_MAX = 10;

export interface TaskManagerModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly controller: TaskController;
  /** Stores and reports a new status. */
  readonly saved: (status: TaskStatus) => void;
  /** Resolves when the task and its last status are on disk, or the disk has refused them. */
  readonly committed: () => Promise<void>;
}

/**
 * Executes one task: performs the transition that `nextTransition` returns, reports the new state, and repeats. A changed assignment
 * interrupts the running transition only if `nextTransition` now returns a different transition.
 */
export class TaskManager implements AsyncDisposable {
  readonly #modules: TaskManagerModules;
  readonly #closing = new AbortController();
  #task: AssignedTask;
  #status: TaskStatus;
  /** The value of `monotonicOriginMs` at the last status change, to detect jumps of the wall clock. */
  #originMs: number;
  #leavingSinceMs: number | undefined;
  /** Temporary failures in a row. */
  #failedTries = 0;
  #changed = Promise.withResolvers<void>();
  #finished: Promise<void> = Promise.resolve();

  constructor(task: AssignedTask, status: TaskStatus, modules: TaskManagerModules) {
    this.#modules = modules;
    this.#task = task;
    this.#status = status;
    this.#originMs = monotonicOriginMs(modules.clock);
    this.#noteTask();
  }

  start(): void {
    this.#finished = this.#run();
  }

  get status(): TaskStatus {
    return this.#status;
  }

  /** Whether the task is past the point at which its process starts. */
  get hasBegun(): boolean {
    return this.#status.state >= TaskState.Running || this.#modules.controller.phase() !== 'unstarted';
  }

  /** Applies a changed assignment of this task. */
  update(task: AssignedTask): void {
    this.#task = task;
    this.#noteTask();
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async drain(): Promise<void> {
    if (this.#status.state === TaskState.Running)
      await this.#modules.controller.drain(this.#closing.signal, () => this.#task.drainMs);
  }

  /** Stops this task manager; the container keeps running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error('the agent is stopping'));
    await this.#finished;
  }

  /** Stops this task manager, then stops and removes the container. */
  async remove(signal: AbortSignal): Promise<void> {
    await this[Symbol.asyncDispose]();
    await this.#modules.controller.shutdown(signal);
    await this.#modules.controller.remove(signal);
  }

  #noteTask(): void {
    this.#modules.controller.routes?.set(this.#task.routePorts);
    if (this.#task.preStop !== undefined) this.#modules.controller.setPreStop?.(this.#task.preStop);
    if (this.#task.reach !== undefined) this.#modules.controller.setReach?.(this.#task.reach);
    this.#modules.controller.setPredecessor?.(this.#task.predecessor);
    this.#modules.controller.setLifecycle?.(this.#task.lifecycle);
    if (this.#task.desired >= TaskState.Shutdown) this.#leavingSinceMs ??= this.#modules.clock.monotonicMs();
  }

  #next(): Transition {
    return nextTransition({
      observed: this.#status.state,
      task: this.#task,
      ...(this.#leavingSinceMs === undefined ? {} : { leavingSinceMs: this.#leavingSinceMs }),
      releaseWaitMs: LIMITS.releaseWaitMsMax,
      nowMs: this.#modules.clock.monotonicMs(),
    });
  }

  async #run(): Promise<void> {
    for (;;) {
      // After a loss of power, the record must show every transition that may have begun.
      await this.#modules.committed();
      if (this.#closing.signal.aborted) return;
      const transition = this.#next();
      if (transition.kind === 'mark')
        this.#move(statusInState(this.#status, transition.to, this.#modules.clock.wallMs()));
      else if (transition.kind === 'rest') await this.#rest(transition.untilMs);
      else await this.#perform(transition.action, transition.to);
    }
  }

  async #rest(untilMs: number | undefined): Promise<void> {
    const woken = new AbortController();
    const closed = onceAborted(this.#closing.signal, woken.signal);
    const waits: Promise<void>[] = [this.#changed.promise, closed];
    if (untilMs !== undefined) {
      const leftMs = Math.max(0, untilMs - this.#modules.clock.monotonicMs());
      waits.push(this.#modules.clock.sleep(leftMs, woken.signal).catch(() => undefined));
    }
    await Promise.race(waits);
    woken.abort();
  }

  async #perform(action: TaskAction, to: TaskState): Promise<void> {
    const overtaken = new AbortController();
    const signal = AbortSignal.any([this.#closing.signal, overtaken.signal]);
    const watching = this.#watchOvertaken(action, overtaken);
    const following =
      action === 'wait' ? Promise.all([this.#followRoutes(signal), this.#followTraffic(signal)]) : undefined;
    try {
      const status = await this.#call(action, to, signal);
      if (!this.#closing.signal.aborted) await this.#moveWithWrites(status);
    } catch (error) {
      if (!signal.aborted) await this.#failed(action, error);
    } finally {
      overtaken.abort();
      await watching;
      if (following !== undefined) await following;
    }
  }

  /**
   * Aborts the running action when it is no longer the next transition, for example the wait for the exit of a task that must
   * leave.
   */
  async #watchOvertaken(action: TaskAction, overtaken: AbortController): Promise<void> {
    const ended = onceAborted(overtaken.signal);
    while (!overtaken.signal.aborted) {
      await Promise.race([this.#changed.promise, ended]);
      const transition = this.#next();
      if (transition.kind !== 'perform' || transition.action !== action)
        overtaken.abort(new Error('overtaken'));
    }
  }

  /** Keeps a running task reachable for the HTTP routes that its service gets, until the signal aborts. */
  async #followRoutes(signal: AbortSignal): Promise<void> {
    const ended = onceAborted(signal);
    while (!signal.aborted) {
      const changed = this.#changed.promise;
      const hasEverHadRoutes = this.#task.routePorts !== undefined || this.#status.imagePorts !== undefined;
      const isDone = !hasEverHadRoutes || (await this.#admitRoutes());
      const retry = isDone ? [] : [this.#modules.clock.sleep(ADMIT_RETRY_MS, signal).catch(() => undefined)];
      await Promise.race([changed, ended, ...retry]);
    }
  }

  /** Reports only changes between passing and failing: each costs the managers a write. */
  async #followTraffic(signal: AbortSignal): Promise<void> {
    const { controller, clock, saved } = this.#modules;
    if (controller.traffic === undefined) return;
    await watchTraffic(controller.traffic, clock, signal, (failure) => {
      const { state, passesTraffic } = this.#status;
      if (state !== TaskState.Running || passesTraffic === (failure === undefined)) return;
      this.#status = trafficStatus(this.#status, failure);
      saved(this.#status);
    });
  }

  /** Reports the task's address, or why routes cannot reach it. Returns false after a failure; the task keeps running. */
  async #admitRoutes(): Promise<boolean> {
    const failure = await this.#modules.controller.routes?.admit().then(
      () => undefined,
      (error: unknown) => ({ error: `WARNING: HTTP routes cannot reach the task: ${messageOf(error)}` }),
    );
    return !this.#refresh(failure) || failure === undefined;
  }

  /** Reports what has changed in a running task. Returns false if it no longer runs. */
  #refresh(more?: Pick<TaskStatus, 'error'>): boolean {
    const { controller, saved } = this.#modules;
    if (this.#status.state !== TaskState.Running || controller.phase() !== 'running') return false;
    const status = refreshedStatus(this.#status, { ...controller.info(), ...more });
    if (status !== this.#status) {
      this.#status = status;
      saved(status);
      if (status.oomKill && !status.writes) void this.#reportWrites();
    }
    return true;
  }

  /** A task without a health check runs during its first start, and may survive the kill of its import. */
  async #reportWrites(): Promise<void> {
    const writes = await this.#modules.controller.writes?.();
    if (!writes?.length || this.#status.state !== TaskState.Running || this.#closing.signal.aborted) return;
    this.#status = { ...this.#status, writes };
    this.#modules.saved(this.#status);
  }

  async #call(action: TaskAction, to: TaskState, signal: AbortSignal): Promise<TaskStatus> {
    const { controller, clock } = this.#modules;
    if (action === 'wait') return await this.#wait(signal);
    if (action === 'prepare') await controller.prepare(signal, this.#explain);
    if (action === 'start') return await this.#start(to, signal);
    if (action === 'leave') await controller.drain(signal, () => this.#task.drainMs);
    if (action === 'leave' || action === 'shutdown') await controller.shutdown(signal);
    return statusInState(this.#status, to, clock.wallMs(), controller.info());
  }

  /** Stores the reason why the task is still preparing or starting. `docker service ps` shows it. */
  readonly #explain = (reason: string | undefined): void => {
    if (reason === this.#status.error) return;
    const { fault, container } = this.#modules.controller.info();
    // Managers let a first start outlive the task that it has joined only if it has a process.
    const process = container?.pid !== undefined && { container };
    this.#status = { ...waitingStatus(this.#status, reason, fault), ...process };
    this.#modules.saved(this.#status);
  };

  /**
   * Starts the task and returns its status. A task that has already ended is not reported as running: it would get
   * requests, and an update would stop the task that it replaces.
   */
  async #start(to: TaskState, signal: AbortSignal): Promise<TaskStatus> {
    const { controller, clock } = this.#modules;
    const reason = await controller.start(signal, this.#explain);
    const traffic = controller.traffic && ((await controller.traffic.check(signal)) ?? PAUSED);
    const status = statusInState(this.#status, to, clock.wallMs(), controller.info());
    if (status.container?.exitCode !== undefined) return this.#ended(status, await controller.wait(signal));
    if (traffic) return trafficStatus(status, traffic.kind === 'passes' ? undefined : traffic.reason);
    return reason === undefined ? status : { ...status, message: `${status.message}, but ${reason}` };
  }

  async #wait(signal: AbortSignal): Promise<TaskStatus> {
    // The task may have recovered while the daemon was away.
    if (this.#status.fault !== undefined) this.#refresh();
    const exit = await this.#modules.controller.wait(signal, () => this.#refresh());
    return this.#ended(this.#status, exit);
  }

  #ended(running: TaskStatus, exit: TaskExit): TaskStatus {
    const info = this.#modules.controller.info();
    const error = exitError(exit.code, exit.error);
    const nowMs = this.#modules.clock.wallMs();
    if (error === undefined) return statusInState(running, TaskState.Complete, nowMs, info);
    return failedStatus(running, error, nowMs, { ...info, ...(exit.fault && { fault: exit.fault }) });
  }

  async #failed(action: TaskAction, error: unknown): Promise<void> {
    const stopping = action === 'leave' || action === 'shutdown';
    const isTemporary = error instanceof TemporaryError && ++this.#failedTries < TEMPORARY_TRIES_MAX;
    if (stopping || isTemporary) {
      this.#modules.log.warn('task step failed, retrying', { action, task: this.#task.id, err: error });
      if (!stopping) this.#explain(`trying again: ${messageOf(error)}`);
      await this.#modules.clock.sleep(TEMPORARY_RETRY_MS, this.#closing.signal).catch(() => undefined);
      return;
    }
    const { controller, clock } = this.#modules;
    const fault = error instanceof TaskFaultError ? error.fault : undefined;
    const info = { ...controller.info(), ...(fault && { fault }) };
    await this.#moveWithWrites(failedStatus(this.#status, messageOf(error), clock.wallMs(), info));
  }

  /** The managers must learn of the end of a first start together with what it has left behind. */
  async #moveWithWrites(status: TaskStatus): Promise<void> {
    const isDue = isTerminal(status.state) || status.oomKill !== undefined;
    const search = isDue ? this.#modules.controller.writes?.() : undefined;
    const writes = search ? await search : [];
    if (search && this.#closing.signal.aborted) return;
    this.#move(writes.length > 0 ? { ...status, writes } : status);
  }

  /**
   * Stores a new status. First applies any following `mark` transitions, which only change the state, because each stored status
   * costs a disk write.
   */
  #move(status: TaskStatus): void {
    this.#failedTries = 0;
    this.#status = this.#redated(status);
    for (let transition = this.#next(); transition.kind === 'mark'; transition = this.#next())
      this.#status = statusInState(this.#status, transition.to, this.#modules.clock.wallMs());
    this.#modules.saved(this.#status);
  }

  /** If the wall clock has jumped, shifts the task's start time by as much: the update monitor uses the task's run time. */
  #redated(status: TaskStatus): TaskStatus {
    const originMs = monotonicOriginMs(this.#modules.clock);
    const stepMs = Math.round(originMs - this.#originMs);
    this.#originMs = originMs;
    const { startedAtMs } = this.#status;
    if (startedAtMs === undefined || Math.abs(stepMs) < LIMITS.clockStepMsMin) return status;
    return { ...status, startedAtMs: Math.max(0, startedAtMs + stepMs) };
  }
}
