import { mkdirSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { CdiRegistry } from './cdi/registry.ts';
import { BundleWriter } from './containers/bundle.ts';
import type { Container } from './containers/container.ts';
import { emitContainer } from './containers/container-events.ts';
import { ContainerSet } from './containers/container-set.ts';
import { ContainerEngine } from './containers/containers.ts';
import { Creator } from './containers/creator.ts';
import { ExitHandler } from './containers/exits.ts';
import { InstructionRuns } from './containers/instructions/instruction-runs.ts';
import { noteOomKills, pollOomKills } from './containers/oom-kills.ts';
import { Remover } from './containers/remover.ts';
import { Starter } from './containers/starter.ts';
import { Updater } from './containers/updater.ts';
import type { CoreModules } from './core-modules.ts';
import { checkDefaults, type EngineOpts, engineGroup } from './defaults.ts';
import { type AttachableNetworks, NO_ATTACHABLE_NETWORKS } from './engine.ts';
import { EventBus } from './events.ts';
import { Execs } from './execs/execs.ts';
import { watchHealth } from './execs/health.ts';
import { cgroupOf } from './execs/usage.ts';
import { ContainerFiles } from './files/container-files.ts';
import { FileHelpers } from './files/helpers/file-helpers.ts';
import { type ImageSource, RootFilesystems } from './files/rootfs.ts';
import { VolumeClaims } from './files/volume-claims.ts';
import { LocalVolumes } from './files/volumes.ts';
import { KeptEvents } from './kept-events.ts';
import { removeGroupIfEmpty } from './linux/cgroups/cgroup.ts';
import { type CgroupLayout, holdHybridCgroups, readCgroupLayout } from './linux/cgroups/cgroup-layout.ts';
import { CgroupMoves } from './linux/cgroups/cgroup-moves.ts';
import { SupervisorGroup } from './linux/cgroups/cgroup-supervisors.ts';
import { watchOomKills } from './linux/cgroups/oom-watch.ts';
import { closeExecRoot, openExecRoot } from './linux/files/exec-root.ts';
import { requireOpenat2 } from './linux/files/handle.ts';
import { readMachine } from './linux/machine.ts';
import { routedSubnets } from './linux/net/routes.ts';
import { ExitWatch } from './linux/processes/exit-watch.ts';
import { Runtime } from './linux/processes/runtime.ts';
import { Spawner } from './linux/processes/spawner.ts';
import { refreshDefaultProfile } from './linux/security/apparmor.ts';
import { SeccompFilters } from './linux/security/seccomp.ts';
import { UserNamespace } from './linux/security/user-namespace.ts';
import { joinNewSessionKeyring } from './linux/sys.ts';
import { LogForwarder } from './logs/forward/forwarder.ts';
import { KeptLogs } from './logs/kept/kept-logs.ts';
import { keptLogLimits } from './logs/kept/limits.ts';
import { type PresentTask, presentTaskOf } from './logs/kept/tasks.ts';
import { LogRotator } from './logs/rotator.ts';
import { randomId } from './names.ts';
import { updateLinkedHosts } from './networks/links.ts';
import { NetworkMembership } from './networks/network-membership.ts';
import { LocalNetworks } from './networks/networks.ts';
import type { NodeNetwork } from './networks/node-network.ts';
import { clearAfterBoot, recover } from './recovery.ts';
import { EngineState, type EngineStateModules } from './state.ts';
import { VolumeDrivers } from './volume-plugins/volume-drivers.ts';

export interface EngineModules extends EngineStateModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly images: ImageSource;
  readonly net: NodeNetwork;
  /** By default, there is no cluster. */
  readonly attachable?: AttachableNetworks;
}

/** The running container engine of one machine. Disposing of it leaves its containers running. */
export interface Engine extends AsyncDisposable {
  /** Random id, created at the first start and stored. */
  readonly id: string;
  readonly modules: CoreModules;
  readonly containers: ContainerEngine;
  readonly execs: Execs;
  readonly membership: NetworkMembership;
  readonly updater: Updater;
  readonly files: ContainerFiles;
  /** Runs the RUN instructions of image builds. */
  readonly instructions: InstructionRuns;
}

const WORKERS = 8;
const CREATE_TIMEOUT_MS = 60_000;
const STARTS_WAITING_MAX = 10_000;

/** Opens the engine with its folders and adopts the containers that an earlier engine left running. */
export async function openEngine(given: EngineOpts, modules: EngineModules): Promise<Engine> {
  // The engine uses a subfolder, because other parts of the node also keep files in the exec root.
  const opts = { ...given, execRoot: join(given.execRoot, 'engine') };
  checkDefaults(opts.defaults ?? {});
  await using stack = new AsyncDisposableStack();
  mkdirSync(opts.dataRoot, { recursive: true, mode: 0o711 });
  const describes = ['containers', 'volumes'].map((name) => join(opts.dataRoot, name));
  const state = stack.use(new EngineState({ folder: join(opts.dataRoot, 'engine'), describes }, modules));
  const newModules = makeModules(withLogLimit(opts, state), modules, state, stack);
  const userNamespace = await maybeOpenUserNamespace(opts, stack);
  const core = userNamespace ? { ...newModules, userNamespace } : newModules;
  const bundles = new BundleWriter(core);
  const starter = stack.use(new Starter(core, { bundles }));
  const execs = new Execs(core, { hostnameOf: ({ spec }) => bundles.hostnameOf(spec) });
  const remover = stack.use(new Remover(core, { execs, starter }));
  const logs = stack.use(new LogRotator(core));
  const onStarted = (container: Container): void => {
    logs.watch(container);
    core.logForwarder.watch(container.spec);
    updateLinkedHosts(container, { containers: core.containers, bundles });
    container.stopHealth = watchHealth(container, { ...core, execs });
    watchOom(container, core);
  };
  const exits = stack.use(
    new ExitHandler(core, {
      starter,
      onStarted,
      onEnded: (container) => core.logForwarder.finish(container.spec).then(() => logs.finish(container)),
      remove: (container) => remover.removeLocked(container, true),
    }),
  );
  const creator = new Creator(core);
  await recover(core, { creator, starter, exits, remover, onStarted });
  refreshDefaultProfile(opts.execRoot).catch((err) =>
    core.log.warn('cannot renew the AppArmor profile', { err }),
  );
  core.keptLogs.keeper.start();
  watchExits(core, exits, stack);
  stack.use(pollOomKills(core));
  stack.defer(() => finishOperations(core));
  const containers = new ContainerEngine(core, { creator, starter, exits, remover, execs, onStarted });
  const membership = new NetworkMembership(core, { bundles });
  const updater = new Updater(core, { starter });
  const instructions = new InstructionRuns(core, { creator });
  const files = new ContainerFiles(core);
  const running = stack.move();
  return {
    id: engineId(core),
    modules: core,
    containers,
    execs,
    membership,
    updater,
    instructions,
    files,
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

function makeModules(
  opts: EngineOpts,
  { clock, random, log, images, net, attachable = NO_ATTACHABLE_NETWORKS }: EngineModules,
  state: EngineState,
  stack: AsyncDisposableStack,
): CoreModules {
  requireOpenat2();
  stack.use(holdHybridCgroups());
  const cgroups = readCgroupLayout();
  const machine = readMachine(cgroups);
  openExecRoot(opts.execRoot);
  clearAfterBoot(opts.execRoot, machine.bootId);
  const keptEvents = stack.use(new KeptEvents({ folder: join(opts.dataRoot, 'events') }, { clock, log }));
  const events = new EventBus({ clock, kept: keptEvents });
  const containers = new ContainerSet();
  containers.isShuttingDown = opts.isShuttingDown ?? false;
  stack.defer(() => removeGroups(opts, cgroups));
  const { spawner, runtime } = openRuntime(opts, cgroups, { clock, log }, stack);
  stack.defer(() => closeRuntime(opts, runtime, containers));
  const rootfs = new RootFilesystems({ dataRoot: opts.dataRoot }, { images });
  const helpers = stack.use(new FileHelpers({ silenceMsMax: opts.fileSilenceMsMax }, { clock }));
  return {
    ...{ opts, clock, random, log, machine, cgroups, state, containers, events, keptEvents },
    ...{ images, net, attachable, spawner, runtime },
    cgroupMoves: new CgroupMoves({ layout: cgroups }),
    rootfs,
    cdi: new CdiRegistry(opts.cdiFolders ?? []),
    logForwarder: stack.use(openLogForwarder(opts, { clock, random, log, machine, rootfs })),
    keptLogs: stack.use(openKeptLogs(opts, { clock, log, containers, rootfs })),
    helpers,
    ...openVolumes(opts, { state, containers, events, clock, random, log, helpers }),
    networks: new LocalNetworks({
      table: state.networks,
      network: net,
      events,
      clock,
      random,
      log,
      machineSubnets,
      defaults: opts.defaults ?? {},
    }),
    seccomp: new SeccompFilters({ folder: join(opts.dataRoot, 'seccomp') }, { runtime, spawner }),
  };
}

/** Opens the spawner and the runtime, through which crun and conmon are started. */
function openRuntime(
  opts: EngineOpts,
  layout: CgroupLayout,
  modules: Pick<EngineModules, 'clock' | 'log'>,
  stack: AsyncDisposableStack,
): Pick<CoreModules, 'spawner' | 'runtime'> {
  const supervisors = stack.use(new SupervisorGroup({ layout, engineGroup: engineGroup(opts) }, modules));
  const spawning = {
    workers: opts.spawnWorkers ?? WORKERS,
    timeoutMs: CREATE_TIMEOUT_MS,
    waitingMax: STARTS_WAITING_MAX,
    prepare: supervisors.open(),
  };
  // This must precede the start of any program: containers must not inherit the keys of the daemon's session
  // keyring.
  const keyrings = joinNewSessionKeyring();
  const spawner = stack.use(new Spawner(spawning, modules));
  const { execRoot, crun = '/usr/bin/crun', conmon = 'conmon' } = opts;
  const runtime = new Runtime({ execRoot, crun, conmon, keyrings }, { spawner });
  runtime.open();
  return { spawner, runtime };
}

function openLogForwarder(
  { journalSocket = '/run/systemd/journal/socket' }: EngineOpts,
  { machine, rootfs, ...modules }: Pick<CoreModules, 'clock' | 'random' | 'log' | 'machine' | 'rootfs'>,
): LogForwarder {
  const sender = { hostname: machine.hostname, pid: process.pid, journalSocket };
  return new LogForwarder(sender, { ...modules, pathOf: (id) => rootfs.logPath(id) });
}

function openKeptLogs(
  { dataRoot, keptLogs: limits = keptLogLimits() }: EngineOpts,
  { containers, rootfs, ...modules }: Pick<CoreModules, 'clock' | 'log' | 'containers' | 'rootfs'>,
): KeptLogs {
  const presentTasks = (): PresentTask[] =>
    containers.all().flatMap((container) => presentTaskOf(container, rootfs.logPath(container.id)) ?? []);
  return new KeptLogs({ folder: join(dataRoot, 'logs'), limits }, { ...modules, presentTasks });
}

/** A new data root limits the logs of containers by default. One of an earlier release goes on without a limit. */
function withLogLimit(opts: EngineOpts, { facts }: EngineState): EngineOpts {
  if (facts.get('id') === undefined) facts.put('limitsLogs', true);
  return { ...opts, defaults: { ...opts.defaults, limitsLogs: facts.get('limitsLogs') === true } };
}

async function maybeOpenUserNamespace(
  { execRoot, dataRoot, idMaps }: EngineOpts,
  stack: AsyncDisposableStack,
): Promise<UserNamespace | undefined> {
  if (idMaps === undefined) return undefined;
  // The name is short because the paths of all layers of an image must fit in one page of mount options.
  const folder = join(execRoot, 'u');
  return stack.use(await UserNamespace.open({ folder, dataRoot, maps: idMaps }));
}

function openVolumes(
  { dataRoot, pluginFolders = [] }: EngineOpts,
  {
    state,
    containers,
    ...modules
  }: Pick<CoreModules, 'state' | 'containers' | 'events' | 'clock' | 'random' | 'log' | 'helpers'>,
): Pick<CoreModules, 'volumes' | 'volumeDrivers'> {
  const usedBy = (name: string): string[] => containers.usersOf(name);
  const isInPlugin = (name: string): boolean => state.pluginVolumes.get(name) !== undefined;
  const local = new LocalVolumes(
    { folder: join(dataRoot, 'volumes') },
    { ...modules, table: state.volumes, claims: new VolumeClaims(state.facts), usedBy, isInPlugin },
  );
  const drivers = new VolumeDrivers({ pluginFolders }, { ...modules, table: state.pluginVolumes, local });
  return { volumes: local, volumeDrivers: drivers };
}

function machineSubnets(): string[] {
  const own = Object.values(networkInterfaces()).flatMap((list) =>
    (list ?? []).flatMap(({ cidr }) => cidr ?? []),
  );
  // `networkInterfaces` omits a bridge without containers because it is down, but its route still shows the subnet.
  return [...own, ...routedSubnets()];
}

/** Stops the runtime. Keeps the exec root if containers are still running. */
function closeRuntime(opts: EngineOpts, runtime: Runtime, containers: ContainerSet): void {
  runtime.close();
  closeExecRoot(
    opts.execRoot,
    containers.all().some(({ hasProcess }) => hasProcess),
  );
}

/** Removes the engine's control groups unless they still contain processes. */
function removeGroups(opts: EngineOpts, cgroups: CoreModules['cgroups']): void {
  const group = engineGroup(opts);
  removeGroupIfEmpty(cgroups, group);
  removeGroupIfEmpty(cgroups, dirname(group));
}

/** Watches for ended containers. The first scan finds those that ended between recovery and this call. */
function watchExits(core: CoreModules, exits: ExitHandler, stack: AsyncDisposableStack): void {
  const onExit = (id: string): void => {
    exits.onExit(id).catch((error: unknown) => {
      core.log.error('cannot handle the exit of a container', { container: id, err: error });
    });
  };
  const watch = new ExitWatch({ folder: core.runtime.exitFolder }, { clock: core.clock, onExit });
  stack.use(watch);
  watch.scan();
  exits.watchSupervisors();
}

/** Records out-of-memory kills: the kernel may kill one process of a container while the others continue. */
function watchOom(container: Container, core: CoreModules): void {
  if (!container.spec.hostConfig.Memory) return;
  const onOom = (): void => {
    try {
      container.noteRun({ oomKilled: true });
      noteOomKills(container, group, core.clock.wallMs());
    } catch (err) {
      // If the disk is full, nothing is lost: the exit handler reads the cgroup's OOM kill count again.
      core.log.warn('cannot record an out-of-memory kill', { container: container.id, err });
    }
    emitContainer(core.events, container, 'oom');
  };
  const group = cgroupOf(core, container);
  container.stopOomWatch =
    group.layout.version === 2
      ? watchOomKills(group, container.run.oomKilled ? group.oomKills() : 0, onOom)
      : core.runtime.watchOom(container.id, onOom);
}

/** Stops timers and streams of all containers and waits for their running operations. */
async function finishOperations({ containers, volumeDrivers }: CoreModules): Promise<void> {
  // This comes first, so that no operation waits for a plugin.
  await volumeDrivers[Symbol.asyncDispose]();
  for (const container of containers.all()) {
    container.stopHealth?.();
    container.stopOomWatch?.[Symbol.dispose]();
    container.cancelRestart?.();
    container.io.close();
  }
  await Promise.all(containers.all().map((container) => container.lock.run(async () => undefined)));
}

function engineId({ state, random }: CoreModules): string {
  const known = state.facts.get('id');
  if (typeof known === 'string') return known;
  const id = randomId(random);
  state.facts.put('id', id);
  return id;
}
