import { suspendAll } from '#agent/core/containers/suspension.ts';
import { cgroupOf } from '#agent/core/execs/usage.ts';
import { acceptConnections } from '#agent/core/linux/net/fence.ts';
import type { Engine } from '#agent/core/open-engine.ts';
import { type ManagerCallsModules, managerCalls } from '#agent/session/manager-calls.ts';
import { askForRepository } from '#agent/volumes/backup/access.ts';
import type { BackupModules } from '#agent/volumes/backup/back-up.ts';
import { backupRunners } from '#agent/volumes/backup/back-up.ts';
import type { TaskShell } from '#agent/volumes/backup/command.ts';
import { loadMarksOn } from '#agent/volumes/backup/load-marks.ts';
import { Loads } from '#agent/volumes/backup/loads.ts';
import type { Repositories } from '#agent/volumes/backup/repositories.ts';
import type { LogArchives } from '#agent/volumes/database/archive/log-archives.ts';
import { ChainFolders } from '#agent/volumes/database/follower/chain-folders.ts';
import { failoverRunners } from '#agent/volumes/database/replay/failover-phases.ts';
import { engineSources } from '#agent/volumes/database/source/engine-sources.ts';
import { LogSources } from '#agent/volumes/database/source/log-sources.ts';
import { EngineDisk } from '#agent/volumes/engine-disk.ts';
import type { Leases } from '#agent/volumes/leases.ts';
import { NodeVolumes } from '#agent/volumes/node-volumes.ts';
import { Pauses, type PausesModules } from '#agent/volumes/pauses.ts';
import type { PhaseModules, PhaseRunners } from '#agent/volumes/phase-run.ts';
import { boundContainersOf } from '#agent/volumes/plan/command-task.ts';
import { VolumeGate } from '#agent/worker/volume-gate.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { storageRuns } from '#proto/convert/backup.ts';
import { reportedVolume, repositoryAccess } from '#proto/convert/volume.ts';
import type { Implementation, RpcServer } from '#proto/rpc/types.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { commandTaskOf } from '#proto/types/volumes/rules.ts';
import type { Machine } from '../../machine.ts';
import { openFollowers } from './followers.ts';
import { restoreRunners } from './restores.ts';
import { withRunning } from './running.ts';
import { openTransfer } from './transfer.ts';

export interface VolumesOpts {
  readonly hostname: string;
  readonly executor: 'container' | 'mock';
}

export interface VolumesModules extends ManagerCallsModules {
  readonly machine: Machine;
  readonly repositories: Repositories;
  readonly leases: Leases;
  /** The server that other nodes call. */
  readonly peerServer: Pick<RpcServer, 'add' | 'remove'>;
  /** Returns host:port of another node's server. */
  readonly peerAddrOf: (nodeId: NodeId) => string | undefined;
  /** Whether this node has a session with a manager. */
  readonly isConnected: () => boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

export interface RunningVolumes extends AsyncDisposable {
  readonly volumes: NodeVolumes;
  readonly gate: VolumeGate;
}

/** Opens this node's side of the volumes that tasks follow. Also with the mock executor, the folders are real. */
export function openVolumes(opts: VolumesOpts, modules: VolumesModules): RunningVolumes {
  const stack = new AsyncDisposableStack();
  const { machine, repositories, leases, clock, random } = modules;
  const log = modules.log.child('volumes');
  const disk = new EngineDisk(machine.engine.modules);
  const callManager = managerCalls('Volumes', modules);
  const authorise: NodeVolumes['source'] = (request, signal) => volumes.source(request, signal);
  const transfer = stack.use(openTransfer(opts, { ...modules, log, authorise }));
  const freeze = freezerOf(machine.engine);
  const pauses: Pauses = new Pauses({ disk, clock, freeze, passes: transfer.passes, volumes: () => volumes });
  const backups: BackupModules = {
    ...{ repositories, clock, localCopy: transfer.localCopy },
    accessOf: (volume, signal) => askForRepository(volume, { callManager, clock }, signal),
    taskOf: (volume) => taskOf(volume, volumes, { engine: machine.engine, disk }),
  };
  const loads: Loads = loadsOf(disk, () => volumes, modules);
  const onChange = (): void => volumes.announce();
  const folders = new ChainFolders(machine.engine.modules.volumes.folders);
  const shared = { ...backups, machine, repositories, folders, disk, onChange, log, hostname: opts.hostname };
  const { followers, archives, driver } = stack.use(openFollowers(shared));
  const fetchImage = imageFetcherOf(opts, machine);
  const assignedVolume = (name: string): AssignedVolume | undefined => volumes.assigned?.volumes.get(name);
  const runners: PhaseRunners = {
    ...backupRunners(backups),
    receive: transfer.move,
    'receive-rest': transfer.move,
    copy: transfer.localCopy,
    'copy-rest': transfer.localCopy,
    pause: leases.confirming(pauses.finish),
    replicate: transfer.standby,
    ...failoverRunners({
      ...{ followers, folders, driver, disk, clock, log, waitOut: leases.waitOut },
      forgetListings: (name) => disk.forgetStandbyListings(name),
    }),
    ...restoreRunners({ ...shared, fetchImage, assignedVolume, replay: driver.replay }),
    load: loads.run,
  };
  stack.use(offerRepositories(modules, archives));
  stack.use(shareConnections(modules));
  const sources = stack.use(
    new LogSources({ ...engineSources(machine.engine, disk), disk, onChange, clock, random, log }),
  );
  const volumes: NodeVolumes = stack.use(
    new NodeVolumes({
      ...{ disk, runners, sources, followers, clock, random, log },
      containers: machine.engine.containers,
      send: async (reported, signal) => {
        const report = { volumes: reported.map((each) => reportedVolume.toWire(each)) };
        await callManager(signal, (client, callOpts) => client.report(report, callOpts));
      },
      fetchImage,
      stopTasks: (volume, signal) => gate.stopTasks(volume, signal),
    }),
  );
  const gate = new VolumeGate({ volumes, loads, sources });
  stack.use(connectClaims(volumes, modules));
  return { volumes, gate, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

function imageFetcherOf({ executor }: VolumesOpts, { images }: Machine): PhaseModules['fetchImage'] {
  return async ({ image, registryAuth }, signal) => {
    if (executor === 'container') await images.ensure(image, registryAuth, signal);
  };
}

function connectClaims(volumes: NodeVolumes, { machine, isConnected }: VolumesModules): Disposable {
  return machine.engine.modules.volumes.claims.connect({
    isCurrent: () => volumes.assigned !== undefined && isConnected(),
    announceRemoval: (name) => volumes.announceRemoval(name),
  });
}

function loadsOf(disk: EngineDisk, volumes: () => NodeVolumes, { machine, clock }: VolumesModules): Loads {
  return new Loads({
    volumes,
    clock,
    marks: loadMarksOn(disk),
    taskOf: (volume, taskId) => taskOf(volume, volumes(), { engine: machine.engine, disk }, taskId),
    open: (taskId) =>
      withRunning(machine.engine, taskId, async (netns) => {
        if (netns !== undefined) await acceptConnections(netns, { clock });
      }),
  });
}

function freezerOf({ modules }: Pick<Engine, 'modules'>): PausesModules['freeze'] {
  return (ids, msMax) =>
    suspendAll(
      ids.flatMap((id) => modules.containers.get(id) ?? []),
      (container) => cgroupOf(modules, container),
      msMax,
    );
}

function shareConnections(modules: VolumesModules): AsyncDisposable {
  const callManager = managerCalls('Volumes', modules);
  return modules.repositories.connections.shareThrough(async (runs, signal) => {
    const request = storageRuns.toWire({ runs });
    return storageRuns.fromWire(
      await callManager(signal, (client, opts) => client.shareConnections(request, opts)),
    ).runs;
  });
}

/** Lets managers try a repository from this node, and have it upload a log, until the result is disposed of. */
function offerRepositories({ peerServer, repositories }: VolumesModules, archives: LogArchives): Disposable {
  const service: Implementation<'NodeBackups'> = {
    async tryRepository(access, { signal }) {
      await repositories.tryOut(repositoryAccess.fromWire(access), signal);
      return {};
    },
    async archiveLog({ volume }) {
      await archives.upload(volume);
      return {};
    },
  };
  peerServer.add('NodeBackups', 'manager', service);
  return { [Symbol.dispose]: () => peerServer.remove('NodeBackups') };
}

function taskOf(
  volume: AssignedVolume,
  volumes: NodeVolumes,
  { engine, disk }: { readonly engine: Engine; readonly disk: Pick<EngineDisk, 'dataPath'> },
  taskId?: TaskId,
): TaskShell | undefined {
  const { assigned } = volumes;
  const bound = assigned ? boundContainersOf(volume, volumes.containers(volume.id), assigned) : [];
  const found = taskId ? bound.find((each) => each.taskId === taskId) : commandTaskOf(volume.settings, bound);
  if (found === undefined) return undefined;
  const container = engine.containers.find(found.id);
  return {
    name: found.name,
    taskId: found.taskId,
    dataPath: disk.dataPath(volume.id),
    oomKills: () => cgroupOf(engine.modules, container).oomKills(),
    // Two runs of the command at once would write to the same dump.
    run: (...call) => engine.execs.runToEnd(container, ...call, { name: `backup of ${volume.id}` }),
  };
}
