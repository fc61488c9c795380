import type { CoreModules } from '../core-modules.ts';
import { readExit } from '../linux/processes/exit-watch.ts';
import { isAlive, signalProcess } from '../linux/processes/process.ts';
import { settleBoth } from '../settle-both.ts';
import type { Container } from './container.ts';
import { emitContainer } from './container-events.ts';
import { noteOomKills } from './oom-kills.ts';
import { type ContainerRun, endedAtMs, timestamp } from './record.ts';
import { restartDelayMs, STOPPED_FOR_SHUTDOWN, shouldRestart } from './restart.ts';
import type { Starter } from './starter.ts';

type UsedCoreModules = Pick<CoreModules, 'clock' | 'containers' | 'events' | 'log' | 'runtime'>;

interface Modules {
  readonly starter: Starter;
  /** Starts the health check, log rotation and memory watch; called after every start. */
  readonly onStarted: (container: Container) => void;
  /** Sends the last lines of the container's log, and rotates it a last time. */
  readonly onEnded: (container: Container) => Promise<void>;
  /** Removes a container with `--rm`. */
  readonly remove: (container: Container) => Promise<void>;
}

const SIGKILL = 9;
/** Exit code reported if the real one is unknown: 128 + SIGKILL. */
const UNKNOWN_EXIT = 137;
const CHECK_EVERY_MS = 30_000;

/** Handles the end of a container's process: state, cleanup, restart policy and `--rm`. */
export class ExitHandler implements Disposable {
  readonly #core: UsedCoreModules;
  readonly #modules: Modules;
  #cancelCheck: () => void = () => undefined;

  constructor(core: UsedCoreModules, modules: Modules) {
    this.#core = core;
    this.#modules = modules;
  }

  /** Periodically checks for ends that no exit file reports, because conmon was killed or waits for an attached client. */
  watchSupervisors(): void {
    this.#cancelCheck = this.#core.clock.timer(CHECK_EVERY_MS, () => {
      for (const container of this.#core.containers.all()) this.#checkSupervisor(container);
      this.watchSupervisors();
    });
  }

  [Symbol.dispose](): void {
    this.#cancelCheck();
    for (const container of this.#core.containers.all()) container.cancelRestart?.();
  }

  #checkSupervisor(container: Container): void {
    const { init, conmon } = container.run;
    if (!container.hasProcess || conmon === undefined) return;
    if (container.io.hasClients && init && !isAlive(init)) container.io.stopWaitingForClients();
    if (isAlive(conmon)) return;
    const ending = container.lock.run(async () => {
      if (!container.hasProcess || this.#exitOf(container.id)) return;
      this.#core.log.warn('conmon of a container was killed, ending the container', {
        container: container.id,
      });
      if (init) signalProcess(init, SIGKILL);
      await this.handleExit(container, { code: UNKNOWN_EXIT, atMs: this.#core.clock.wallMs() });
    });
    ending.catch((error: unknown) => this.#logFailure(container, error));
  }

  #logFailure({ id }: Container, error: unknown): void {
    this.#core.log.error('cannot handle the exit of a container', { container: id, err: error });
  }

  #exitOf(id: string): { code: number; atMs: number } | undefined {
    return readExit(this.#core.runtime.exitFolder, id);
  }

  /** Handles the exit file that conmon wrote for a container. May be called more than once for the same exit. */
  async onExit(id: string): Promise<void> {
    const container = this.#core.containers.get(id);
    if (container === undefined) return;
    await container.lock.run(async () => {
      const exit = container.hasProcess ? this.#exitOf(id) : undefined;
      if (exit) await this.handleExit(container, exit);
    });
  }

  /**
   * Records the exit and releases the container's resources, then schedules a restart or removes the container if
   * requested. The caller holds the lock.
   */
  async handleExit(container: Container, exit: { code: number; atMs: number }): Promise<void> {
    const { runtime, events } = this.#core;
    const { starter } = this.#modules;
    container.stopHealth?.();
    container.stopHealth = undefined;
    container.stopOomWatch?.[Symbol.dispose]();
    container.stopOomWatch = undefined;
    const { oomKilled: seen, oomKill: known } = container.run;
    noteOomKills(container, starter.cgroup(container.spec), exit.atMs);
    const isCounted = container.run.oomKill?.count !== known?.count;
    const isMarked = runtime.hasOomKill(container.id);
    // One sign alone may be of a reported kill: with cgroup v2 conmon's mark stays, and with v1 the count comes late.
    const sawMore = seen ? isCounted && isMarked : isCounted || isMarked;
    const oomKilled = seen || sawMore;
    const { status: _status, init: _init, conmon: _conmon, sandbox: _sandbox, ...before } = container.run;
    const atMs = endedAtMs(exit.atMs, before);
    // During a shutdown, the next engine applies the restart policy.
    const again =
      before.error !== STOPPED_FOR_SHUTDOWN &&
      !container.isStoppedForRestart &&
      shouldRestart(container.spec.hostConfig.RestartPolicy, { ...before, exitCode: exit.code });
    const after: ContainerRun = {
      ...before,
      status: again ? 'restarting' : 'exited',
      exitCode: exit.code,
      finishedAt: timestamp(atMs),
      oomKilled,
    };
    const { sandbox } = container.run;
    // The state is written before the exit file is deleted: after a crash in between, one of them still reports the
    // exit.
    await settleBoth(this.#storeExit(container, after), starter.releaseResources(container, sandbox));
    await this.#modules.onEnded(container);
    container.io.finish();
    if (sawMore) emitContainer(events, container, 'oom');
    emitContainer(events, container, 'die', {
      exitCode: String(exit.code),
      execDuration: String(Math.floor((atMs - Date.parse(before.startedAt)) / 1000)),
    });
    container.notifyExit();
    if (again) this.#scheduleRestart(container, atMs - Date.parse(before.startedAt));
    else if (container.spec.hostConfig.AutoRemove) await this.#modules.remove(container);
  }

  /**
   * Stores the state after an exit; it is on disk when the promise resolves. Skips the disk write for a `--rm` container,
   * which is about to be removed.
   */
  async #storeExit(container: Container, run: ContainerRun): Promise<void> {
    if (container.spec.hostConfig.AutoRemove) return container.setRun(run);
    try {
      await container.saveRun(run);
    } catch (err) {
      // Keep the exit in memory: the container has ended even if the disk is full or read-only.
      container.setRun(run);
      this.#core.log.error('cannot store the exit of a container', { container: container.id, err });
    }
  }

  /** Starts a container after a delay, and retries until the start succeeds. The caller holds the lock. */
  startLater(container: Container): void {
    container.noteRun({ status: 'restarting' });
    this.#scheduleRestart(container, 0);
  }

  #scheduleRestart(container: Container, ranMs: number): void {
    const delayMs = restartDelayMs(container.lastRestartDelayMs, ranMs);
    container.lastRestartDelayMs = delayMs;
    container.cancelRestart = this.#core.clock.timer(delayMs, () => {
      container.cancelRestart = undefined;
      container.lock
        .run(() => this.#restart(container))
        .catch((error: unknown) => this.#logFailure(container, error));
    });
  }

  async #restart(container: Container): Promise<void> {
    if (container.run.status !== 'restarting' || this.#core.containers.isShuttingDown) return;
    try {
      container.updateRun({ restartCount: container.run.restartCount + 1 });
      await this.#modules.starter.start(container);
      this.#modules.onStarted(container);
    } catch (error) {
      this.#core.log.warn('cannot restart container, retrying', { container: container.id, err: error });
      this.startLater(container);
    }
  }
}
