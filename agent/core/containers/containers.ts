import { codeOf, invalid, messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { logOptions } from '#proto/logs/options.ts';
import { imagePortsOf } from '#proto/types/ingress/task-target.ts';
import type { Reach } from '#proto/types/reach.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { CoreModules } from '../core-modules.ts';
import type {
  CommandOutcome,
  ContainerCounters,
  ContainerExit,
  ContainerSummary,
  Containers,
  LogOpts,
  LogRecord,
  MemoryInputs,
  SingleCommand,
  TaskExtras,
  WaitCondition,
} from '../engine.ts';
import type { Execs } from '../execs/execs.ts';
import type { HealthResult, Probe } from '../execs/health-state.ts';
import type { Attachment } from '../execs/io.ts';
import { probeContainer } from '../execs/probes.ts';
import { runOnce } from '../execs/run-once.ts';
import { cgroupOf, countersOf } from '../execs/usage.ts';
import { hasListener } from '../linux/net/own-listeners.ts';
import { isAlive, signalProcess } from '../linux/processes/process.ts';
import { runsScript } from '../linux/processes/scripts.ts';
import { requestedSignal, signalNumber } from '../linux/processes/signals.ts';
import { firstOutput } from '../logs/first-output.ts';
import { readLog } from '../logs/reader.ts';
import { checkedContainerName } from '../names.ts';
import { type Container, notRunning } from './container.ts';
import { emitContainer } from './container-events.ts';
import type { CreateRequest } from './container-types.ts';
import type { Creator } from './creator.ts';
import type { ExitHandler } from './exits.ts';
import type { Remover } from './remover.ts';
import { asksToStop, STOPPED_FOR_SHUTDOWN, stopDefaults } from './restart.ts';
import type { Starter } from './starter.ts';
import { checkReplacement, checkStartByClient, runsTask, STOPPED_FOR_RESTART } from './task-containers.ts';

/** The kernel drops a signal to process 1 that has no handler yet. A program gets this long after its start to set one. */
const HANDLER_SETUP_MS = 50;

const SIGKILL = 9;
/** Time to wait for the end of a process after SIGKILL. It ends at once unless it hangs in disk or network I/O. */
const KILL_WAIT_MS = 10_000;

interface Modules {
  readonly creator: Creator;
  readonly starter: Starter;
  readonly exits: ExitHandler;
  readonly remover: Remover;
  readonly execs: Execs;
  /** Starts the health check, log rotation and memory watch of a started container. */
  readonly onStarted: (container: Container) => void;
}

/** The operations of `docker container`, except for commands in running containers (execs). */
export class ContainerEngine implements Containers {
  readonly #core: CoreModules;
  readonly #modules: Modules;

  constructor(core: CoreModules, modules: Modules) {
    this.#core = core;
    this.#modules = modules;
  }

  find(idOrName: string): Container {
    return this.#core.containers.find(idOrName);
  }

  /** Returns the containers that users see. */
  all(): Container[] {
    return this.#core.containers.listed();
  }

  create(
    name: string | undefined,
    request: CreateRequest,
    extras?: TaskExtras,
  ): Promise<{ id: string; warnings: string[] }> {
    return this.#modules.creator.create(name, request, extras);
  }

  async start(idOrName: string, inputs: MemoryInputs = {}): Promise<void> {
    const container = this.find(idOrName);
    await container.lock.run(async () => {
      const { status } = container.run;
      if (this.#core.containers.isShuttingDown)
        throw new ShoalError('UNAVAILABLE', 'cannot start a container while the machine shuts down');
      if (status === 'paused')
        throw new ShoalError('CONFLICT', 'cannot start a paused container, try unpause instead');
      if (status === 'running')
        throw new ShoalError('NOT_MODIFIED', `container ${container.name} runs already`);
      if (status === 'removing' || status === 'dead')
        throw new ShoalError('CONFLICT', 'container is marked for removal and cannot be started');
      container.cancelRestart?.();
      container.cancelRestart = undefined;
      container.lastRestartDelayMs = 0;
      await this.#start(container, inputs);
    });
  }

  async #start(container: Container, inputs: MemoryInputs): Promise<void> {
    try {
      await this.#modules.starter.start(container, inputs);
    } catch (error) {
      container.notifyExit();
      if (container.spec.hostConfig.AutoRemove) await this.#modules.remover.removeLocked(container, true);
      throw error;
    }
    if (container.run.restartCount > 0) container.noteRun({ restartCount: 0 });
    this.#modules.onStarted(container);
  }

  async stop(idOrName: string, opts: { signal?: string; graceMs?: number } = {}): Promise<void> {
    const container = this.find(idOrName);
    if (!container.isRunning)
      throw new ShoalError('NOT_MODIFIED', `container ${container.name} does not run`);
    const defaults = stopDefaults(container.spec.config);
    const signal = signalNumber(opts.signal || defaults.signal);
    await this.#stop(container, signal, opts.graceMs ?? defaults.graceMs);
    emitContainer(this.#core.events, container, 'stop');
  }

  /**
   * Stops all containers at the same time, because the machine shuts down, and starts none afterwards. This does not count
   * as a stop by the user, so restart policies apply when the next engine opens.
   */
  async stopAll(): Promise<void> {
    const { containers, log } = this.#core;
    containers.isShuttingDown = true;
    const stops = containers.all().map((container) =>
      this.#stopForShutdown(container).catch((err: unknown) => {
        log.error('cannot stop container', { container: container.id, err });
      }),
    );
    await Promise.all(stops);
  }

  async #stopForShutdown(container: Container): Promise<void> {
    // Taking the lock waits for a start that is in progress.
    if (!(await container.lock.run(async () => container.hasProcess))) return;
    // The error makes the task fail regardless of its exit code, so that an interrupted job does not count as complete.
    container.setRun({ ...container.run, error: STOPPED_FOR_SHUTDOWN });
    const { signal, graceMs } = stopDefaults(container.spec.config);
    await this.#end(container, signalNumber(signal), graceMs);
    emitContainer(this.#core.events, container, 'stop');
  }

  async #stop(container: Container, signal: number, graceMs: number): Promise<void> {
    if (await this.#cancelRestart(container)) return;
    if (!container.isStoppedForRestart) this.#recordStopByUser(container);
    const { clock } = this.#core;
    const ageMs = clock.wallMs() - Date.parse(container.run.startedAt);
    if (signal !== SIGKILL && ageMs >= 0 && ageMs < HANDLER_SETUP_MS)
      await clock.sleep(HANDLER_SETUP_MS - ageMs);
    await this.#end(container, signal, graceMs);
  }

  /** Sends the signal, then SIGKILL after the grace period. A negative grace period means wait forever. */
  async #end(container: Container, signal: number, graceMs: number): Promise<void> {
    this.#send(container, signal);
    if (signal !== SIGKILL && !(await this.#endsWithin(container, graceMs))) this.#send(container, SIGKILL);
    if (!(await this.#endsWithin(container, KILL_WAIT_MS)))
      throw new ShoalError(
        'INTERNAL',
        `container ${container.id} did not end: its processes may wait for a device`,
      );
  }

  /**
   * Records that the user stopped the container. After a crash, its restart policy must not start it, and its task must
   * not count as finished. Other containers need no disk write.
   */
  #recordStopByUser(container: Container): void {
    const run = { ...container.run, stoppedByUser: true };
    if (container.spec.hostConfig.RestartPolicy?.Name !== 'no') container.saveRunSync(run);
    else if (container.spec.extras === undefined) container.setRun(run);
    else container.tryToSaveRun(run);
  }

  /** Stops a container in the state `restarting` by cancelling its restart. Returns false in any other state. */
  #cancelRestart(container: Container): Promise<boolean> {
    return container.lock.run(async () => {
      if (container.run.status !== 'restarting') return false;
      container.cancelRestart?.();
      container.cancelRestart = undefined;
      container.updateRun({ status: 'exited', stoppedByUser: true });
      container.notifyExit();
      return true;
    });
  }

  async #endsWithin(container: Container, ms: number): Promise<boolean> {
    if (!container.isRunning) return true;
    const { clock } = this.#core;
    const giveUp = new AbortController();
    const cancel = ms < 0 ? undefined : clock.timer(ms, () => giveUp.abort());
    return container
      .wait('not-running', giveUp.signal)
      .then(
        () => true,
        () => !container.isRunning,
      )
      .finally(cancel);
  }

  #send(container: Container, signal: number): void {
    const { init, status } = container.run;
    if (init === undefined) return;
    emitContainer(this.#core.events, container, 'kill', { signal: String(signal) });
    if (signal === SIGKILL) container.io.stopWaitingForClients();
    signalProcess(init, signal);
    if (status === 'paused') this.#modules.starter.cgroup(container.spec).thaw();
  }

  async kill(idOrName: string, signal: string): Promise<void> {
    const container = this.find(idOrName);
    const number = requestedSignal(signal || 'SIGKILL');
    const ends = asksToStop(container.spec.config, number);
    // Between two runs there is no process to signal, and Docker answers with success.
    if (ends ? await this.#cancelRestart(container) : container.run.status === 'restarting') return;
    if (!container.hasProcess)
      throw new ShoalError(
        'CONFLICT',
        `cannot kill container: ${idOrName}: container ${container.id} is not running`,
      );
    if (ends) this.#recordStopByUser(container);
    this.#send(container, number);
    if (number === SIGKILL) await this.#endsWithin(container, KILL_WAIT_MS);
  }

  /** The container of a running task is only stopped: the managers start its successor. */
  async restart(idOrName: string, opts: { signal?: string; graceMs?: number } = {}): Promise<void> {
    const container = this.find(idOrName);
    if (runsTask(container)) {
      checkReplacement(container);
      // An invalid signal must not leave the error behind.
      if (opts.signal) signalNumber(opts.signal);
      container.setRun({ ...container.run, error: STOPPED_FOR_RESTART });
      return await this.stop(container.id, opts);
    }
    checkStartByClient(container, this);
    const defaults = stopDefaults(container.spec.config);
    if (container.isRunning) {
      const goes = container.spec.hostConfig.AutoRemove;
      // AutoRemove must not remove a container that is stopped for a restart.
      if (goes) container.updateSpec({ hostConfig: { ...container.spec.hostConfig, AutoRemove: false } });
      const signal = signalNumber(opts.signal || defaults.signal);
      container.isStoppedForRestart = true;
      await this.#stop(container, signal, opts.graceMs ?? defaults.graceMs).finally(() => {
        container.isStoppedForRestart = false;
      });
      emitContainer(this.#core.events, container, 'stop');
      if (goes) container.updateSpec({ hostConfig: { ...container.spec.hostConfig, AutoRemove: true } });
    }
    await this.start(container.id);
    emitContainer(this.#core.events, container, 'restart');
  }

  async remove(idOrName: string, opts: { force?: boolean; volumes?: boolean } = {}): Promise<void> {
    const container = this.find(idOrName);
    if (container.run.status === 'removing')
      throw new ShoalError('CONFLICT', `removal of container ${idOrName} is already in progress`);
    if (container.isRunning) {
      if (!opts.force) throw cannotRemove(container);
      await this.#stop(container, SIGKILL, KILL_WAIT_MS);
    }
    await this.#modules.remover.remove(container, opts.volumes ?? false);
  }

  async pause(idOrName: string): Promise<void> {
    const container = this.find(idOrName);
    await container.lock.run(async () => {
      const { status } = container.run;
      if (status === 'paused')
        throw new ShoalError('CONFLICT', `container ${container.id} is already paused`);
      if (status === 'restarting')
        throw new ShoalError(
          'CONFLICT',
          `container ${container.id} is restarting, wait until the container is running`,
        );
      container.requireRunning();
      if (!(await this.#modules.starter.cgroup(container.spec).freeze())) throw notRunning(container.id);
      container.noteRun({ status: 'paused' });
      emitContainer(this.#core.events, container, 'pause');
    });
  }

  async unpause(idOrName: string): Promise<void> {
    const container = this.find(idOrName);
    await container.lock.run(async () => {
      if (container.run.status !== 'paused')
        throw new ShoalError('INTERNAL', `Container ${container.id} is not paused`);
      if (container.suspensions === 0) this.#modules.starter.cgroup(container.spec).thaw();
      container.noteRun({ status: 'running' });
      emitContainer(this.#core.events, container, 'unpause');
    });
  }

  async rename(idOrName: string, newName: string): Promise<void> {
    const name = newName.replace(/^\//, '');
    const container = this.find(idOrName);
    if (newName === '') throw invalid('Neither old nor new names may be empty');
    await container.lock.run(async () => {
      const old = container.name;
      if (name === old) throw invalid('Renaming a container with the same name as its current name');
      allocating(() => this.#core.containers.reserve(checkedContainerName(name), container.id));
      container.updateSpec({ name });
      this.#core.containers.releaseName(old);
      emitContainer(this.#core.events, container, 'rename', { oldName: `/${old}` });
    });
  }

  wait(idOrName: string, condition: WaitCondition, signal?: AbortSignal): Promise<ContainerExit> {
    return this.find(idOrName).wait(condition, signal);
  }

  async waitUntilHealthy(idOrName: string, signal: AbortSignal): Promise<void> {
    const container = this.find(idOrName);
    const status = (): string | undefined => container.run.health?.Status;
    const settled = (): boolean => !container.hasProcess || status() === undefined || status() !== 'starting';
    await container.waitUntil(settled, signal);
    if (!container.hasProcess)
      throw refused(`container ${container.id} has ended with code ${container.run.exitCode}`);
    if (status() === 'unhealthy') throw refused(`container ${container.id} is unhealthy`);
  }

  waitUntilUnhealthy(idOrName: string, signal: AbortSignal): Promise<void> {
    const container = this.find(idOrName);
    return container.waitUntil(() => container.run.health?.Status === 'unhealthy', signal);
  }

  waitForOomKill(idOrName: string, known: number, signal: AbortSignal): Promise<void> {
    const container = this.find(idOrName);
    return container.waitUntil(() => (container.run.oomKill?.count ?? 0) > known, signal);
  }

  runOnce(idOrName: string, command: SingleCommand, signal: AbortSignal): Promise<CommandOutcome> {
    return runOnce(this.find(idOrName), command, signal, {
      clock: this.#core.clock,
      execs: this.#modules.execs,
    });
  }

  probe(idOrName: string, probe: Probe, signal: AbortSignal): Promise<HealthResult | undefined> {
    return probeContainer(this.find(idOrName), probe, signal, {
      clock: this.#core.clock,
      execs: this.#modules.execs,
    });
  }

  summary(idOrName: string): ContainerSummary {
    return this.find(idOrName).summary();
  }

  async imagePorts(idOrName: string): Promise<readonly number[]> {
    const { config } = await this.#core.images.resolve(this.find(idOrName).spec.imageId);
    return imagePortsOf(config.ExposedPorts);
  }

  async admitRoutes(idOrName: string, serviceId: string): Promise<void> {
    const container = this.find(idOrName);
    await container.lock.run(async () => {
      const { sandbox } = container.run;
      if (!container.hasProcess || sandbox === undefined || sandbox.routedService === serviceId) return;
      container.updateRun({ sandbox: await this.#core.net.admitRoutes(container.id, serviceId) });
    });
  }

  async setReach(idOrName: string, reach: Reach): Promise<void> {
    const container = this.find(idOrName);
    await container.lock.run(async () => {
      await this.#core.net.setReach(container.id, reach);
      if (!sameValue(container.spec.reach ?? {}, reach)) await container.saveSpec({ reach });
    });
  }

  markNotReplaced(idOrName: string, isNotReplaced: boolean): void {
    this.find(idOrName).isNotReplaced = isNotReplaced;
  }

  hasListener(id: string): Promise<boolean> {
    return hasListener(cgroupOf(this.#core, this.find(id)).processes());
  }

  isInEntrypoint(id: string): boolean {
    const container = this.find(id);
    const { Entrypoint, Cmd } = container.spec.config;
    const script = Cmd?.length ? Entrypoint?.[0] : undefined;
    return script !== undefined && runsScript(cgroupOf(this.#core, container).processes(), script);
  }

  counters(id: string): ContainerCounters | undefined {
    const container = this.#core.containers.get(id);
    return container && countersOf(this.#core, container);
  }

  withLabel(label: string, value?: string): ContainerSummary[] {
    const carries = ({ spec }: Container): boolean => {
      const found = spec.config.Labels?.[label];
      return found !== undefined && (value === undefined || found === value);
    };
    return this.all()
      .filter(carries)
      .map((container) => container.summary());
  }

  /** Throws NOT_IMPLEMENTED if the container's output is not stored. */
  findWithLogs(idOrName: string): Container {
    const container = this.find(idOrName);
    if (logOptions(container.spec.hostConfig).driver === 'none')
      throw new ShoalError('NOT_IMPLEMENTED', 'configured logging driver does not support reading');
    return container;
  }

  async *logs(idOrName: string, opts: LogOpts, signal?: AbortSignal): AsyncGenerator<readonly LogRecord[]> {
    const container = this.findWithLogs(idOrName);
    using ended = exitSignalOf(container);
    const path = this.#core.rootfs.logPath(container.id);
    const clientSignal = signal ?? new AbortController().signal;
    if (!opts.follow && container.hasProcess) {
      const endSignal = AbortSignal.any([ended.signal, clientSignal]);
      await firstOutput(path, Date.parse(container.run.startedAt), endSignal, this.#core.clock);
    }
    yield* readLog(path, opts, ended.signal, clientSignal);
  }

  logPath(container: Container): string {
    const keeps = logOptions(container.spec.hostConfig).driver !== 'none';
    return keeps ? this.#core.rootfs.logPath(container.id) : '';
  }

  /** Connects to the container's streams. If it is not running, output begins at its next start. */
  attach(idOrName: string): Attachment {
    const container = this.find(idOrName);
    const { status, conmon } = container.run;
    if (status === 'paused')
      throw new ShoalError(
        'CONFLICT',
        `container ${container.id} is paused, unpause the container before attach`,
      );
    if (status === 'restarting')
      throw new ShoalError(
        'CONFLICT',
        `container ${container.id} is restarting, wait until the container is running`,
      );
    const attachable = status === 'running' && conmon !== undefined && isAlive(conmon);
    emitContainer(this.#core.events, container, 'attach');
    return container.io.attach(attachable ? this.#core.runtime.attachPath(container.id) : undefined);
  }

  waitForClient(idOrName: string, signal: AbortSignal): Promise<void> {
    return this.find(idOrName).io.waitForClient(this.#core.clock, signal);
  }

  resize(idOrName: string, rows: number, columns: number): void {
    const container = this.find(idOrName);
    container.requireRunning();
    if (!this.#core.runtime.resize(container.id, rows, columns)) return;
    emitContainer(this.#core.events, container, 'resize', { height: String(rows), width: String(columns) });
  }
}

function allocating(act: () => void): void {
  try {
    act();
  } catch (error) {
    throw new ShoalError(codeOf(error), `Error when allocating new name: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/** Returns a signal that aborts when the container's current process ends, or at once without a process. */
function exitSignalOf(container: Container): { signal: AbortSignal } & Disposable {
  const ended = new AbortController();
  const leaving = new AbortController();
  if (!container.isRunning) ended.abort();
  else
    container.wait('next-exit', leaving.signal).then(
      () => ended.abort(),
      () => undefined,
    );
  return { signal: ended.signal, [Symbol.dispose]: () => leaving.abort() };
}

function cannotRemove(container: Container): ShoalError {
  const advice =
    container.run.status === 'paused'
      ? 'container is paused and must be unpaused first'
      : container.run.status === 'restarting'
        ? 'container is restarting: stop the container before removing or force remove'
        : 'container is running: stop the container before removing or force remove';
  return new ShoalError('CONFLICT', `cannot remove container "${container.name}": ${advice}`);
}
