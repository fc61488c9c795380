import type { Clock } from '#proto/base/clock.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import type { Predecessor } from '#proto/types/assignments.ts';
import { STOP_GRACE_DEFAULT_NS } from '#proto/types/defaults.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { TaskLifecycle } from '#proto/types/lifecycle.ts';
import type { Reach } from '#proto/types/reach.ts';
import { servedPortsOf, settingsOf } from '#proto/types/settings/read.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import { TaskFaultError } from '#proto/types/states.ts';
import type { MountWrite } from '#proto/types/volumes/first-start.ts';
import { authForMounted } from '#proto/types/volumes/mounted-images.ts';
import type { CreateRequest } from '../../core/containers/container-types.ts';
import type { ContainerSummary, Containers, Images, MemoryInputs } from '../../core/engine.ts';
import type { FolderFills } from '../../core/files/folders/folder-fills.ts';
import type { NodeInstances } from '../../core/networks/node-instances.ts';
import type { NodeNetwork } from '../../core/networks/node-network.ts';
import { exitError } from '../../task/status.ts';
import {
  type Explain,
  type RunInfo,
  type TaskContext,
  type TaskController,
  type TaskExit,
  type TaskPhase,
  type TaskTraffic,
  TemporaryError,
} from '../executor.ts';
import { drainBalanced } from './container-drain.ts';
import { ContainerHealth } from './container-health.ts';
import { ContainerHooks } from './container-hooks.ts';
import { ContainerInheritance, type ContainerInheritanceModules } from './container-inheritance.ts';
import { ContainerReach } from './container-reach.ts';
import { ContainerRoutes, type ContainerRoutesModules } from './container-routes.ts';
import { trafficOf } from './container-traffic.ts';
import { awaitDatabaseSetup } from './database-setup.ts';
import { exitReason, unhealthyReason } from './exit-reason.ts';
import { awaitJoined } from './joined-container.ts';
import { ListenWatch } from './listen-watch.ts';
import { mountWritesOf } from './mount-writes.ts';
import { reportOomKills } from './oom-reports.ts';
import { OpenPorts, type OpenPortsModules } from './open-ports.ts';
import { PortDelivery } from './port-delivery.ts';
import type { PortWaits } from './port-waits.ts';
import { awaitRepeatedSteps } from './repeated-steps.ts';
import { isDevice, type ResourceClaims } from './resource-claims.ts';
import { awaitsClient, containerOf, originOf } from './spec.ts';
import type { TaskFiles } from './task-files.ts';

/** The pause before a first start is checked again for its ports. */
const RETRY_MS = 5_000;

export interface ContainerControllerModules {
  readonly clock: Clock;
  readonly containers: Containers;
  readonly images: Images;
  readonly network: Pick<NodeNetwork, 'inboundConnections' | 'forgetFlows' | 'listens'> &
    ContainerRoutesModules['network'];
  readonly instances: Pick<NodeInstances, 'createOn' | 'removeUnused'>;
  readonly folders: Pick<FolderFills, 'fill'>;
  readonly inheritance: ContainerInheritanceModules['inheritance'];
  readonly portWaits: Pick<PortWaits, 'listening'>;
  readonly sidecars: OpenPortsModules['sidecars'];
  readonly files: Pick<TaskFiles, 'of' | 'variablesOf'>;
  readonly claims: Pick<ResourceClaims, 'claim'>;
  /** Absent if no task is started, or none with the label `shoal.api`. */
  readonly sockets?: { serve(taskId: string, folder: string): Promise<void> } | undefined;
  /** See `Leases.leaseOf`. */
  readonly leases?: { leaseOf(taskId: TaskId): (() => number) | undefined } | undefined;
}

/**
 * Runs a task as a container of the node's engine. Finds the container by its label, also after a restart of the
 * daemon.
 */
export class ContainerController implements TaskController {
  readonly routes: ContainerRoutes;
  readonly traffic: TaskTraffic | undefined;
  readonly #hooks: ContainerHooks;
  readonly #health: ContainerHealth;
  readonly #reach: ContainerReach;
  readonly #inheritance: ContainerInheritance;
  readonly #openPorts: OpenPorts;
  readonly #listenWatch: ListenWatch;
  readonly #delivery: PortDelivery;
  readonly #context: TaskContext;
  readonly #modules: ContainerControllerModules;
  #lifecycle: TaskLifecycle | undefined;
  #startsClosed = false;
  #folder: MemoryInputs['folder'];
  /** A user may remove the container by force, and its writes must be found all the same. */
  #started: ContainerSummary | undefined;
  readonly #hasLifecycle = Promise.withResolvers<void>();
  /** The conflicts that were found when the task's volumes were filled. */
  #folderWarnings: readonly string[] = [];

  constructor(context: TaskContext, modules: ContainerControllerModules) {
    this.#context = context;
    this.#modules = modules;
    this.#hooks = new ContainerHooks(context, modules);
    this.#health = new ContainerHealth({ ...modules, lifecycle: () => this.#lifecycle });
    this.#reach = new ContainerReach(context, { ...modules, container: () => this.#container() });
    this.#inheritance = new ContainerInheritance(context, modules);
    this.#openPorts = new OpenPorts(context.revision, modules);
    this.#listenWatch = new ListenWatch(modules, () =>
      Boolean(this.#lifecycle?.mayListen || this.#lifecycle?.isNewVersion),
    );
    this.#delivery = new PortDelivery(servedPortsOf(context.revision), modules);
    this.traffic = trafficOf(context, modules.containers, () => this.#mustHave().id);
    this.routes = new ContainerRoutes(context, { ...modules, container: () => this.#container() });
  }

  async prepare(signal: AbortSignal, explain?: Explain): Promise<void> {
    if (this.#container() !== undefined) return;
    const { images, containers, claims, instances, folders } = this.#modules;
    // Fails before the image is fetched if a secret or config is missing or invalid.
    this.#memoryInputs();
    await this.#reach.untilEnforceable(signal, explain);
    const { container } = this.#context.revision.task;
    const { image, registryAuth } = container;
    await imageThere(image, images.ensure(image, registryAuth, signal, undefined, explain));
    const ensure = (source: string): Promise<void> =>
      imageThere(
        source,
        images.ensure(source, authForMounted(source, container), signal, undefined, explain),
      );
    for (const source of mountedImages(containerOf(this.#context).request)) await ensure(source);
    if (container.mounts) this.#folderWarnings = await folders.fill(container, ensure, this.#context.task);
    const joined = await awaitJoined(this.#context, this.#modules, signal, explain);
    await claims.claim(this.#context, async (resources) => {
      const { name, request, extras } = containerOf(this.#context, {
        resources,
        devices: resources.flatMap((each) => ('named' in each && isDevice(each.named) ? [each.named] : [])),
      });
      const routed = this.routes.hasRoutes && { routedService: this.#context.task.serviceId };
      const all = { ...extras, ...routed, origin: originOf(this.#context) };
      const hostConfig = { ...request.hostConfig, ...joined };
      const create = (): Promise<unknown> => containers.create(name, { ...request, hostConfig }, all);
      await (this.#needsInstances() ? instances.createOn(this.#context.networks, create) : create());
    });
    if (this.routes.hasRoutes) await this.#checkRoutes(signal);
    await awaitRepeatedSteps(this.#context, this.#modules, signal, explain);
  }

  async #checkRoutes(signal: AbortSignal): Promise<void> {
    try {
      await this.routes.check(this.#mustHave().id);
    } catch (error) {
      // The container will never start, so another task may claim its generic resources.
      await this.remove(signal);
      throw error;
    }
  }

  async start(signal: AbortSignal, explain: Explain = () => undefined): Promise<string | undefined> {
    const { id, state } = this.#mustHave();
    const { containers } = this.#modules;
    this.#guardRestart(id);
    if (state.Status === 'created') {
      await awaitJoined(this.#context, this.#modules, signal, explain);
      if (awaitsClient(this.#context)) await containers.waitForClient(id, signal);
      await awaitRepeatedSteps(this.#context, this.#modules, signal, explain);
      await this.#reach.beforeStart(id, explain, signal);
      await this.#startContainer(id);
    }
    this.#started = this.#container();
    this.#announceExit(id);
    using _watch = this.#lifecycle?.isNewVersion ? this.#listenWatch.during(id) : undefined;
    const hookFailure = await this.#hooks.postStart(id, signal, explain);
    if (hookFailure !== undefined) throw await this.#failAfterHook(id, hookFailure, explain, signal);
    await this.#healthy(id, explain, signal);
    if (this.#lifecycle?.isFirstStart || this.#lifecycle?.isNewVersion)
      await awaitDatabaseSetup(id, this.#modules, explain, signal);
    const reason = await this.#listening(id, explain, signal);
    await this.#deliverPorts(id, signal);
    const { Running, ExitCode } = containers.summary(id).state;
    if (!Running && ExitCode !== 0) throw failure(await this.#exit(id, signal));
    return reason;
  }

  /** A new daemon resumes a task with `start` or `wait`, so both call this. */
  #guardRestart(id: string): void {
    const { condition } = this.#context.revision.task.restart ?? {};
    this.#modules.containers.markNotReplaced(
      id,
      condition === 'none' || this.#lifecycle?.isNotRestarted === true,
    );
  }

  /** Outlasts `start` and `wait`, which are aborted before the task is stopped. */
  #announceExit(id: string): void {
    if (this.#context.task.joinedTaskId === undefined) return;
    const { containers, sidecars } = this.#modules;
    const announce = (): boolean => sidecars.emit('exit');
    containers.wait(id, 'not-running', new AbortController().signal).then(announce, announce);
  }

  /** Resolves when a starting container is healthy or has exited. Stops it and throws if it is unhealthy for too long. */
  async #healthy(id: string, explain: Explain, signal: AbortSignal): Promise<void> {
    await ignoring('FAILED_PRECONDITION', this.#modules.containers.waitUntilHealthy(id, signal));
    if (!(await this.#health.survivesStart(id, () => explain(this.#health.failure), signal)))
      throw failure(await this.#stopUnhealthy(id, signal));
  }

  /** Waits for the container's ports. Returns why one is not open, or stops the container and throws if it must be. */
  async #listening(id: string, explain: Explain, signal: AbortSignal): Promise<string | undefined> {
    const { task, revision } = this.#context;
    const wait = { taskId: task.id, containerId: id, revision, explain };
    const reason = await this.#modules.portWaits.listening(wait, signal);
    for (;;) {
      const unreachable = await this.#whyUnreachable(id, explain, signal);
      if (unreachable === undefined) return this.#lifecycle?.requiredPorts ? undefined : reason;
      if (!this.#lifecycle?.isFirstStart) {
        await this.shutdown(signal);
        throw new Error(unreachable);
      }
      explain(unreachable);
      await this.#modules.clock.sleep(RETRY_MS, signal);
    }
  }

  async #whyUnreachable(id: string, explain: Explain, signal: AbortSignal): Promise<string | undefined> {
    const ofRoutes = await this.routes.listening(explain, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      return `HTTP routes cannot reach the task: ${messageOf(error)}`;
    });
    if (ofRoutes !== undefined || this.#lifecycle === undefined) return ofRoutes;
    return await this.#openPorts.require(id, this.#lifecycle.requiredPorts ?? [], explain, signal);
  }

  /** A task whose ports stay dead must not replace one that answers. A first start goes on, and `wait` tries again. */
  async #deliverPorts(id: string, signal: AbortSignal): Promise<void> {
    await this.#delivery.deliver(id).catch(async (cause: unknown) => {
      signal.throwIfAborted();
      if (this.#lifecycle?.isFirstStart) return;
      await this.shutdown(signal);
      throw new Error(`published ports cannot reach the task: ${messageOf(cause)}`, { cause });
    });
  }

  async #startContainer(id: string): Promise<void> {
    // Outside of the `try`, so that a TemporaryError stays one: the daemon may have restarted since `prepare`.
    const inputs = this.#memoryInputs();
    await this.#inheritance.takeOver(id);
    try {
      await ignoring('NOT_MODIFIED', this.#modules.containers.start(id, inputs));
    } catch (error) {
      throw new Error(`starting container failed: ${messageOf(error)}`, { cause: error });
    }
  }

  /** Stops the container and returns the task's failure. If the program has failed by itself, that has ended the hook. */
  async #failAfterHook(id: string, reason: string, explain: Explain, signal: AbortSignal): Promise<Error> {
    const { containers } = this.#modules;
    // The hook may have failed only because the program still initialises its data.
    if (this.#lifecycle?.isFirstStart) {
      await this.#health.outlast(id, reason, () => explain(this.#health.failure), signal);
      await this.#healthy(id, explain, signal);
    }
    const { Running, ExitCode } = containers.summary(id).state;
    if (!Running && ExitCode !== 0)
      return new Error(`${failure(await this.#exit(id, signal)).message}; ${reason}`);
    await ignoring('NOT_MODIFIED', containers.stop(id, { graceMs: this.#graceMs() }));
    return new Error(reason);
  }

  #memoryInputs(): MemoryInputs {
    const { files, sockets, leases } = this.#modules;
    const { task, revision } = this.#context;
    const hasSocket = settingsOf({ labels: revision.serviceLabels }).apiRole !== undefined;
    return {
      files: files.of(this.#context),
      variables: files.variablesOf(this.#context),
      isClosed: this.#startsClosed,
      folder: this.#folder,
      lease: () => leases?.leaseOf(task.id),
      ...(hasSocket && sockets && { serveSocket: (folder: string) => sockets.serve(task.id, folder) }),
    };
  }

  async wait(signal: AbortSignal, changed: () => void = () => undefined): Promise<TaskExit> {
    this.#started = this.#mustHave();
    const { id } = this.#started;
    this.#guardRestart(id);
    this.#announceExit(id);
    const ended = new AbortController();
    const watching = AbortSignal.any([signal, ended.signal]);
    // A running task gets its rules late after an upgrade. The watch rejects only when the container or the wait has ended.
    this.#hasLifecycle.promise
      .then(() =>
        Promise.all([this.#openPorts, this.#listenWatch].map((each) => each.watch(id, changed, watching))),
      )
      .catch(() => undefined);
    this.#delivery.watch(id, watching).catch(() => undefined);
    this.#inheritance.watch(id, changed, watching).catch(() => undefined);
    reportOomKills(id, this.#modules, changed, watching).catch(() => undefined);
    const unhealthy = this.#health.lost(id, changed, watching);
    // Stop an unhealthy container only after the race. Otherwise its exit would win the race and hide the reason.
    const exit = await Promise.race([unhealthy, this.#exit(id, watching)]).finally(() => ended.abort());
    return exit ?? (await this.#stopUnhealthy(id, signal));
  }

  async #exit(id: string, signal: AbortSignal): Promise<TaskExit> {
    const exit = await this.#modules.containers.wait(id, 'not-running', signal);
    const isCutShort = exit.wasStopped && this.#isSuccessFinal();
    const error = exitReason(exit) ?? (isCutShort ? 'its container was stopped' : undefined);
    const isKilled = exit.oomKilled && exit.exitCode !== 0;
    return {
      code: exit.exitCode,
      ...(error && { error }),
      ...(isKilled && { fault: 'out-of-memory' as const }),
    };
  }

  /** Whether no task would follow an exit with 0. Under Swarm's rules, a stopped task that exits with 0 has completed. */
  #isSuccessFinal(): boolean {
    const { condition = 'any' } = this.#context.revision.task.restart ?? {};
    return this.#lifecycle !== undefined && (this.#lifecycle.runsOnce === true || condition !== 'any');
  }

  async #stopUnhealthy(id: string, signal: AbortSignal): Promise<TaskExit> {
    // Read the reason first: health checks that fail during the stop are not its cause.
    const error = unhealthyReason(this.#modules.containers.summary(id).state.Health);
    await this.#hooks.preStop(id, signal);
    await ignoring('NOT_MODIFIED', this.#modules.containers.stop(id, { graceMs: this.#graceMs() }));
    return { code: this.#modules.containers.summary(id).state.ExitCode, error, fault: 'unhealthy' };
  }

  async drain(signal: AbortSignal, drainMs: () => number | undefined = () => undefined): Promise<void> {
    const container = this.#container();
    if (container === undefined || !container.state.Running) return;
    await Promise.all([
      this.routes.drained(container, drainMs, signal),
      drainBalanced({ ...this.#context, container, drainMs }, this.#modules, signal),
    ]);
  }

  #needsInstances(): boolean {
    return this.#context.networks.some(({ perNode }) => perNode !== undefined);
  }

  async shutdown(signal: AbortSignal): Promise<void> {
    const container = this.#container();
    if (container === undefined) return;
    // Remove a container that will never start, so that another task can claim its generic resources.
    if (container.resources && container.state.Status === 'created') return await this.remove(signal);
    if (container.state.Running) await this.#hooks.preStop(container.id, signal);
    const stopped = this.#modules.containers.stop(container.id, { graceMs: this.#graceMs() });
    await ignoring('NOT_MODIFIED', ignoring('NOT_FOUND', stopped));
    await this.#modules.network.forgetFlows(container.id, 'all');
  }

  async remove(_signal: AbortSignal): Promise<void> {
    const container = this.#container();
    const { containers, instances } = this.#modules;
    if (container !== undefined)
      await ignoring('NOT_FOUND', containers.remove(container.id, { force: true, volumes: true }));
    if (this.#needsInstances()) await instances.removeUnused();
  }

  startClosed(): void {
    this.#startsClosed = true;
  }

  startWith(folder: MemoryInputs['folder']): void {
    this.#folder = folder;
  }

  setPreStop(label: string): void {
    this.#hooks.setPreStop(label);
  }

  setPredecessor(predecessor: Predecessor | undefined): void {
    this.#inheritance.set(predecessor);
  }

  setReach(reach: Reach): void {
    this.#reach.set(reach);
  }

  setLifecycle(lifecycle: TaskLifecycle | undefined): void {
    this.#lifecycle = lifecycle;
    this.#delivery.add(lifecycle?.loopbackPorts);
    if (lifecycle !== undefined) this.#hasLifecycle.resolve();
    const container = this.#container();
    if (container?.state.Running) this.#guardRestart(container.id);
  }

  writes(): Promise<MountWrite[]> | undefined {
    const { isFirstStart, isNewVersion } = this.#lifecycle ?? {};
    const container = isFirstStart || isNewVersion ? (this.#container() ?? this.#started) : undefined;
    return container && mountWritesOf(container, this.#modules.clock);
  }

  phase(): TaskPhase {
    const state = this.#container()?.state;
    if (state === undefined || state.Status === 'created') return 'unstarted';
    return state.Running ? 'running' : 'ended';
  }

  info(): RunInfo {
    const container = this.#container();
    if (container === undefined) return {};
    const { state, meshAddr, oomKill, limitWarnings = [] } = container;
    const { imagePorts, error: routeProblem } = this.routes.info();
    const { hasWrittenFiles, warnings: ofFiles } = this.#inheritance.info(container.id);
    const ofRunning = state.Running ? [...limitWarnings, ...ofFiles, routeProblem ?? []].flat() : [];
    // A job may have succeeded before its start is reported.
    const warnings = [
      ...ofRunning,
      ...(state.Status !== 'created' && state.ExitCode === 0 ? this.#folderWarnings : []),
    ];
    // A container whose start failed is still in state `created`, but has an exit code that explains the failure.
    const ran = state.Status !== 'created' || state.ExitCode !== 0;
    return {
      container: {
        id: container.id,
        ...(state.Pid === 0 ? {} : { pid: state.Pid }),
        ...(ran && !state.Running ? { exitCode: state.ExitCode } : {}),
      },
      ...(meshAddr === undefined ? {} : { meshAddr }),
      ...(imagePorts && { imagePorts }),
      ...(oomKill && { oomKill }),
      ...(hasWrittenFiles && { hasWrittenFiles }),
      ...this.#hostPorts(container),
      ...(this.#openPorts.names && { openPorts: this.#openPorts.names }),
      ...(this.#listenWatch.hasListened && { hasListened: true }),
      // Warnings go into `error`, because Docker's client shows only the state and the error of a task.
      ...(warnings.length > 0 && { error: `WARNING: ${warnings.join(' ')}` }),
      ...(this.#hooks.preStopFailure && { error: `WARNING: ${this.#hooks.preStopFailure}` }),
      ...(state.Running && this.#health.failure && { error: this.#health.failure, fault: 'unhealthy' }),
    };
  }

  /** A port that is published for IPv4 and IPv6 appears once. */
  #hostPorts({ ports }: ContainerSummary): Pick<RunInfo, 'ports'> {
    if (ports.length === 0) return {};
    const keyOf = (port: (typeof ports)[number]): string =>
      `${port.protocol} ${port.containerPort} ${port.hostPort}`;
    const once = [...new Map(ports.map((port) => [keyOf(port), port])).values()];
    return {
      ports: once.map(({ protocol, containerPort, hostPort }) => ({
        protocol,
        targetPort: containerPort,
        publishedPort: hostPort,
        publishMode: 'host',
      })),
    };
  }

  #graceMs(): number {
    return (this.#context.revision.task.container.stopGracePeriodNs ?? STOP_GRACE_DEFAULT_NS) / 1_000_000;
  }

  #container(): ContainerSummary | undefined {
    return this.#modules.containers.withLabel(TASK_LABEL, this.#context.task.id)[0];
  }

  #mustHave(): ContainerSummary {
    const container = this.#container();
    if (container === undefined)
      throw new Error(`the container of task ${this.#context.task.id} was removed`);
    return container;
  }
}

function mountedImages({ hostConfig: { Mounts = [] } }: CreateRequest): string[] {
  return Mounts.flatMap(({ Type, Source }) => (Type === 'image' && Source ? [Source] : []));
}

/** Returns the failure of a task whose container exited before it was ready. */
function failure({ code, error, fault }: TaskExit): Error {
  return new TaskFaultError('INTERNAL', exitError(code, error) ?? '', { fault });
}

async function ignoring(code: ReturnType<typeof codeOf>, work: Promise<void>): Promise<void> {
  await work.catch((error: unknown) => {
    if (codeOf(error) !== code) throw error;
  });
}

/**
 * Awaits an image pull and converts its failure: an unreachable registry or peer becomes a TemporaryError, and a missing
 * image gets Docker's message.
 */
async function imageThere(image: string, work: Promise<void>): Promise<void> {
  await work.catch((error: unknown) => {
    const code = codeOf(error);
    const message = `No such image: ${image}: ${messageOf(error)}`;
    if (code === 'UNAVAILABLE') throw new TemporaryError(message, { cause: error });
    const fault = error instanceof TaskFaultError ? error.fault : undefined;
    throw code === 'NOT_FOUND' ? new TaskFaultError(code, message, { cause: error, fault }) : error;
  });
}
