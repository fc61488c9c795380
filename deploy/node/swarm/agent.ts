import { Inheritance } from '#agent/core/containers/inheritance.ts';
import { engineGroup } from '#agent/core/defaults.ts';
import { FolderFills } from '#agent/core/files/folders/folder-fills.ts';
import { nodeImagesService } from '#agent/core/image/cluster/node-images-service.ts';
import { PreviewImages } from '#agent/core/image/cluster/preview-images.ts';
import { readNodeMemory } from '#agent/core/linux/cgroups/cgroup-memory.ts';
import { readMachineUsage } from '#agent/core/linux/machine-usage.ts';
import { IPV4_ROUTE_NOTIFICATIONS, NetlinkListener } from '#agent/core/linux/net/netlink-listener.ts';
import { NodeInstances } from '#agent/core/networks/node-instances.ts';
import {
  ContainerExecutor,
  type ContainerExecutorModules,
} from '#agent/exec/container/container-executor.ts';
import type { Executor } from '#agent/exec/executor.ts';
import { MockExecutor } from '#agent/exec/mock/mock-executor.ts';
import { removeIngress } from '#agent/ingress/remove.ts';
import { IngressSwitch } from '#agent/ingress/switch.ts';
import { DataPlaneUpdater } from '#agent/session/applied-version.ts';
import { ContainerAttachments } from '#agent/session/attachments.ts';
import { imageUsesFromManagers } from '#agent/session/image-uses.ts';
import type { KnownManager } from '#agent/session/managers.ts';
import { type Membership, type MembershipModules, openMembership } from '#agent/session/open.ts';
import { openClockWatch } from '#agent/session/open-clock-watch.ts';
import { socketManagers } from '#agent/task-api/managers.ts';
import { TaskSockets } from '#agent/task-api/sockets.ts';
import type { DepartureModules } from '#agent/volumes/departure.ts';
import { EngineDisk } from '#agent/volumes/engine-disk.ts';
import type { Leases } from '#agent/volumes/leases.ts';
import { leaveVolumes } from '#agent/volumes/leave.ts';
import { LoadMeter } from '#agent/worker/load-meter.ts';
import type { VolumeGate } from '#agent/worker/volume-gate.ts';
import { type TaskRecord, type TaskRecords, Worker } from '#agent/worker/worker.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { Ownership } from '#proto/http/ownership.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { Absence } from '#proto/types/conditions.ts';
import { conditionText, withConditions } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { isBarring } from '#scheduler/conditions.ts';
import { IN_SWARM } from '../data-root/missing-folders.ts';
import { endLeaseKeeper } from '../lease-keeper/process.ts';
import type { Machine } from '../machine.ts';
import { haproxyPrograms } from '../program-versions.ts';
import type { AttachableSwitch } from './attachable-switch.ts';
import { leaveBalancing } from './leave-balancing.ts';
import { rebootWhenAsked } from './reboot.ts';
import { absenceAnnouncer } from './volumes/departure.ts';
import { removeFollowers } from './volumes/followers.ts';
import { LEASE_TERMS, openLeases } from './volumes/leases.ts';
import { openVolumes, type VolumesModules } from './volumes/open.ts';

export interface AgentOpts {
  /** Folder that stores the list of managers. */
  readonly dir: string;
  readonly accessLogFolder: string;
  readonly hostname: string;
  readonly executor: 'container' | 'mock';
  readonly managers: readonly KnownManager[];
  /** The network interfaces with this node's addresses in the cluster. */
  readonly devices: readonly string[];
}

export interface AgentModules
  extends Pick<MembershipModules, 'identity' | 'localAddr' | 'ownCa' | 'onExport'>,
    Pick<DepartureModules, 'managedSettings'>,
    Pick<VolumesModules, 'peerServer' | 'repositories'> {
  readonly machine: Machine;
  /** See ClockWatchModules. */
  readonly areOthersOff: () => boolean;
  readonly dialer: RpcDialer;
  readonly attachable: Pick<AttachableSwitch, 'set'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly wholeApi: Promise<Api>;
  /** Returns the description of this node without its certificate. */
  readonly describe: () => NodeDescription;
}

/** The agent of this node: its session with the managers, and its tasks. */
export interface RunningAgent extends AsyncDisposable {
  /** For a shutdown of the machine: waits until its tasks get no more requests. */
  leaveBalancing(): Promise<void>;
  /** See `announceAbsence` in agent/volumes/departure.ts. */
  announceAbsence(absence: Absence): Promise<void>;
  readonly membership: Membership;
  readonly executor: Executor;
  readonly attachments: Pick<ContainerAttachments, 'find' | 'releaseAll'>;
  readonly leases: Pick<Leases, 'grantedTo'>;
  /** Asks the managers, for callers that are tasks of this node. */
  readonly ownership: Ownership;
  /** Returns the newest assignments. */
  assigned(): NodeAssignments;
}

/** Swarm's interval for checking whether the node's description changed. */
const DESCRIBE_EVERY_MS = 20_000;
const CHECK_ROUTES_EVERY_MS = 1_000;
const SCAN_PLUGINS_EVERY_MS = 5_000;
const MEASURE_EVERY_MS = 10_000;

/** Continues the tasks of the previous daemon and opens the session with the managers. */
export async function startAgent(opts: AgentOpts, modules: AgentModules): Promise<RunningAgent> {
  await using stack = new AsyncDisposableStack();
  const { clock, log, identity } = modules;
  const { conditions } = modules.machine;
  const describe = (): NodeDescription =>
    withConditions({ ...modules.describe(), tls: identity.tls() }, conditions.list());
  let membership: Membership | undefined;
  const manager = (avoid: string | undefined): string | undefined => managerToAsk(membership, avoid);
  const managers = socketManagers({ ...modules, manager });
  const sockets = stack.use(new TaskSockets({ ...modules, managers, engine: modules.machine.engine }));
  await sockets.resume();
  const leases = openLeases({ ...modules, manager, managers: () => membership?.managers.all() ?? [] }, stack);
  const executor = executorOf(opts, modules, { sockets, leases });
  const isConnected = (): boolean => membership?.session.status().manager !== undefined;
  const peerAddrOf = (id: NodeId): string | undefined =>
    membership?.session.assigned().peers.get(id)?.peerAddr;
  const { volumes, gate } = stack.use(
    openVolumes(opts, { ...modules, manager, leases, isConnected, peerAddrOf }),
  );
  const withSession = { ...modules, executor, session: () => membership?.session };
  const worker = stack.use(workerOf(opts, gate, withSession));
  worker.resume();
  const dataPlane = openDataPlane(opts, withSession, stack);
  const attachments = offerAttachments(manager, modules, stack);
  offerImages(opts, manager, modules, stack);
  const maybeReboot = rebootWhenAsked({ conditions, log });
  const storedVersion = (): number => Math.max(worker.version, leases.version);
  const onAssigned = (next: NodeAssignments): void => {
    maybeReboot(next.self);
    dataPlane.update(next, (version) => membership?.session.setAppliedVersion(version));
    attachments.update(next);
    for (const part of [leases, volumes, worker]) part.assign(next);
  };
  membership = stack.use(
    await openMembership(
      { dir: opts.dir, managers: opts.managers, description: describe() },
      {
        ...modules,
        ...{ conditions, storedVersion },
        consumer: { onAssigned },
        statuses: () => worker.statuses(),
      },
    ),
  );
  const { session } = membership;
  void session.begun.then(() => session.status().manager && noteMembership(modules));
  stack.use(openClockWatch(membership, { ...modules, conditions }));
  stack.defer(reportLoads(opts, executor, session, modules));
  stack.use(keepDescribing(() => session.describe(describe()), modules));
  const running = stack.move();
  const assigned = (): NodeAssignments => session.assigned();
  return {
    ...{ membership, executor, attachments, leases, assigned, ownership: managers },
    leaveBalancing: () => leaveBalancing({ assigned, worker, clock }),
    announceAbsence: absenceAnnouncer({ ...modules, manager, assigned, conditions, leases }),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

interface ExecutingModules extends AgentModules {
  readonly executor: Executor;
  /** Undefined until the session is open. */
  readonly session: () => Membership['session'] | undefined;
}

function workerOf(
  { hostname }: AgentOpts,
  gate: VolumeGate,
  { machine, executor, session, clock, log }: ExecutingModules,
): Worker {
  return new Worker({
    ...{ clock, executor, gate, hostname },
    log: log.child('worker'),
    records: recordsIn(machine),
    refusal: () => refusalOf(machine),
    report: (taskId, status) => session()?.report(taskId, status),
  });
}

/** Returns the updater of the node's network and routes. A node with the mock executor serves no routes. */
function openDataPlane(
  opts: AgentOpts,
  { executor, session, machine, clock, log, metrics }: ExecutingModules,
  stack: AsyncDisposableStack,
): DataPlaneUpdater {
  if (opts.executor === 'mock') return stack.use(new DataPlaneUpdater(executor, clock, log));
  const ingress = new IngressSwitch(machine.ingress, {
    ...{ clock, log: log.child('ingress'), metrics, conditions: machine.conditions },
    accessLogFolder: opts.accessLogFolder,
    session: {
      reportRequests: (requests) => session()?.reportRequests(requests),
      wakeService: (serviceId) => session()?.wakeService(serviceId),
    },
    findPrograms: haproxyPrograms,
    memoryBytes: () =>
      readNodeMemory(machine.engine.modules.cgroups, engineGroup(machine.engine.modules.opts)).totalBytes,
    bridgeSubnets: () =>
      machine.engine.modules.networks
        .list()
        .flatMap(({ driver, subnet }) => (driver === 'bridge' && subnet ? [subnet] : [])),
    openPorts: (ports) => machine.network.openIngressPorts(ports),
  });
  const applyNetwork = (assigned: NodeAssignments): Promise<void> =>
    ingress.apply(assigned, executor.applyNetwork(assigned));
  const updater = stack.use(new DataPlaneUpdater({ applyNetwork }, clock, log));
  // Disposed of first, so that the updater does not wait for a reload.
  stack.use(ingress);
  return updater;
}

/** Sends the node's description again whenever it may have changed. */
function keepDescribing(send: () => void, modules: AgentModules): Disposable {
  const { clock, log, identity, machine } = modules;
  const describeAgain = (): void => {
    try {
      send();
    } catch (err) {
      log.warn('cannot read this machine’s resources, retrying', { err });
    }
  };
  const stack = new DisposableStack();
  stack.defer(repeat(clock, DESCRIBE_EVERY_MS, describeAgain));
  stack.defer(identity.onChange(describeAgain));
  stack.defer(machine.conditions.onChange(describeAgain));
  stack.defer(machine.network.wireguard?.onChange(describeAgain) ?? (() => undefined));
  stack.use(watchPlugins(modules, describeAgain));
  stack.use(watchRoutes(modules, describeAgain));
  // Conditions may have changed while the membership was opened.
  describeAgain();
  return stack;
}

function watchRoutes({ clock, log }: AgentModules, onChange: () => void): Disposable {
  const stack = new DisposableStack();
  try {
    const listener = stack.use(new NetlinkListener(undefined, IPV4_ROUTE_NOTIFICATIONS));
    const check = (): void => {
      let changes = 0;
      if (!listener.read(() => changes++) || changes > 0) onChange();
    };
    stack.defer(repeat(clock, CHECK_ROUTES_EVERY_MS, check));
  } catch (err) {
    log.warn('cannot watch the routes of this machine, so managers learn of changes late', { err });
  }
  return stack;
}

/** Returns the manager of the session, unless that is `avoid`. */
function managerToAsk(membership: Membership | undefined, avoid: string | undefined): string | undefined {
  const current = membership?.session.status().manager;
  return current !== undefined && current !== avoid ? current : membership?.managers.pick(avoid);
}

/** Measures what tasks and the machine use at regular intervals; the returned function stops it. */
function reportLoads(
  { devices }: AgentOpts,
  executor: Executor,
  session: Membership['session'],
  { machine, clock, log }: AgentModules,
): () => void {
  const meter = new LoadMeter();
  const measure = async (): Promise<void> => {
    const tasks = meter.loads(await executor.measure(), clock.monotonicMs());
    const { cgroups, opts } = machine.engine.modules;
    const memory = readNodeMemory(cgroups, engineGroup(opts));
    // Scaling needs the loads of tasks, also while the disk gives errors.
    const usage = await readMachineUsage(opts.dataRoot, devices, memory).catch(
      (err: unknown) => void log.debug('cannot measure the load of the machine', { err }),
    );
    session.reportLoads(tasks, usage && meter.machineLoad(usage, clock.monotonicMs()));
  };
  const measureAgain = (): void => {
    measure().catch((err: unknown) => log.warn('cannot measure the load of tasks, retrying', { err }));
  };
  measureAgain();
  return repeat(clock, MEASURE_EVERY_MS, measureAgain);
}

/** Lets containers outside services join the cluster's networks until the stack is disposed of. */
function offerAttachments(
  manager: VolumesModules['manager'],
  { machine, attachable, dialer, clock, log }: AgentModules,
  stack: AsyncDisposableStack,
): ContainerAttachments {
  const running = machine.engine.membership.attachedToCluster();
  const attachments = stack.use(new ContainerAttachments(running, { dialer, manager, clock, log }));
  attachable.set(attachments);
  stack.defer(() => attachable.set(undefined));
  return attachments;
}

/** Lets managers put images on this node, and keeps those that services use, until the stack is disposed of. */
function offerImages(
  { executor }: AgentOpts,
  manager: VolumesModules['manager'],
  { machine: { images, engine }, dialer, peerServer }: AgentModules,
  stack: AsyncDisposableStack,
): void {
  const previews = stack.use(new PreviewImages(images, imageUsesFromManagers({ dialer, manager })));
  stack.use(images.kept.connect(previews.findUses));
  const opts = { runsContainers: executor !== 'mock' };
  peerServer.add('NodeImages', 'manager', nodeImagesService(opts, images, new FolderFills(engine.modules)));
  stack.defer(() => peerServer.remove('NodeImages'));
}

/** Looks for new volume plugins, and calls `onFound` when one has answered. */
function watchPlugins({ machine, clock }: AgentModules, onFound: () => void): Disposable {
  const { plugins } = machine.engine.modules.volumeDrivers;
  const stack = new DisposableStack();
  stack.defer(plugins.onActivated(onFound));
  stack.defer(repeat(clock, SCAN_PLUGINS_EVERY_MS, () => void plugins.scan()));
  void plugins.scan();
  return stack;
}

/** Returns the executor that runs tasks on this machine. */
export function executorOf(
  opts: Pick<AgentOpts, 'executor'>,
  { machine, clock, describe }: Pick<AgentModules, 'machine' | 'clock' | 'describe'>,
  ofTasks: Pick<ContainerExecutorModules, 'sockets' | 'leases'> = {},
): Executor {
  if (opts.executor === 'mock') return new MockExecutor(describe(), { clock });
  const { engine, images, network } = machine;
  return new ContainerExecutor({
    clock,
    containers: engine.containers,
    instances: new NodeInstances(engine.modules),
    folders: new FolderFills(engine.modules),
    inheritance: new Inheritance(engine.modules),
    images,
    network,
    ...ofTasks,
    describe: async () => describe(),
  });
}

/**
 * Removes every route, task and network of a cluster that this node has left. A failure does not keep the node in the
 * cluster: `docker rm` removes a remaining container later.
 */
export async function clearTasks(
  executor: Pick<Executor, 'sweep'>,
  {
    machine,
    log,
  }: {
    readonly machine: Pick<Machine, 'engine' | 'network' | 'images' | 'ingress' | 'leaseKeeper'>;
    readonly log: Log;
  },
  signal: AbortSignal,
): Promise<void> {
  await removeIngress(machine.ingress, machine.engine.modules).catch((err: unknown) => {
    log.warn('cannot remove haproxy, leaving the swarm anyway', { err });
  });
  const records = recordsIn(machine);
  for (const { task } of records.all()) records.delete(task.id);
  await executor.sweep(new Set(), signal).catch((error: unknown) => {
    log.warn('cannot remove every container of the swarm, leaving it anyway', { err: error });
  });
  try {
    await endLeaseKeeper(machine.leaseKeeper, machine.engine.modules);
    await removeFollowers(machine);
    await leaveVolumes(new EngineDisk(machine.engine.modules), machine.engine.modules.clock);
  } catch (err) {
    log.warn('cannot release every volume of the swarm, leaving it anyway', { err });
  }
  machine.engine.modules.keptEvents.forgetCluster();
  await machine.images.kept.releaseAll();
  for (const fact of [LEASE_TERMS, IN_SWARM]) machine.engine.modules.state.facts.delete(fact);
  await disconnectContainers({ machine, log });
  await machine.network.applyCluster(undefined);
}

/** Disconnects containers outside services from the networks of a cluster that this node leaves. */
export async function disconnectContainers({
  machine,
  log,
}: {
  readonly machine: Pick<Machine, 'engine'>;
  readonly log: Log;
}): Promise<void> {
  await machine.engine.membership.leaveCluster().catch((error: unknown) => {
    log.warn('cannot disconnect every container from networks of the swarm, leaving it anyway', {
      err: error,
    });
  });
}

function noteMembership({ machine, log }: AgentModules): void {
  const { facts } = machine.engine.modules.state;
  try {
    if (facts.get(IN_SWARM) === undefined) facts.put(IN_SWARM, true);
  } catch (err) {
    log.warn('cannot store that this node is in a swarm', { err });
  }
}

function refusalOf({ dataRoot, conditions }: Machine): string | undefined {
  dataRoot.checkDisk();
  const condition = conditions.list().find(isBarring);
  return condition && conditionText(condition);
}

function recordsIn({ engine }: Pick<Machine, 'engine'>): TaskRecords {
  const { state } = engine.modules;
  const { tasks } = state;
  return {
    all: () => tasks.all() as TaskRecord[],
    put: (record) => tasks.put(record.task.id, record),
    delete: (taskId) => tasks.delete(taskId),
    committed: () => state.committed(),
  };
}

/** Calls `work` at regular intervals; the returned function stops it. */
function repeat(clock: Pick<Clock, 'timer'>, everyMs: number, work: () => void): () => void {
  let cancel = (): void => undefined;
  const next = (): void => {
    cancel = clock.timer(everyMs, () => {
      work();
      next();
    });
  };
  next();
  return () => cancel();
}
