import { type ManagerCallsModules, managerCalls } from '#agent/session/manager-calls.ts';
import type { Repositories } from '#agent/volumes/backup/repositories.ts';
import { EngineDisk } from '#agent/volumes/engine-disk.ts';
import { NodeVolumes } from '#agent/volumes/node-volumes.ts';
import type { StepRunners } from '#agent/volumes/step-run.ts';
import { VolumeGate } from '#agent/worker/volume-gate.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { reportedVolume } from '#proto/convert/volume.ts';
import type { RpcServer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Machine } from '../../machine.ts';
import { repositoryRunners } from './backups.ts';
import { openTransfer } from './transfer.ts';

export interface VolumesOpts {
  readonly hostname: string;
  readonly executor: 'container' | 'mock';
}

export interface VolumesModules extends ManagerCallsModules {
  readonly machine: Machine;
  readonly repositories: Repositories;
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
  const { machine, repositories, clock, random } = modules;
  const log = modules.log.child('volumes');
  const disk = new EngineDisk(machine.engine.modules);
  const callManager = managerCalls('Volumes', modules);
  const authorise: NodeVolumes['source'] = (request, signal) => volumes.source(request, signal);
  const transfer = stack.use(openTransfer(opts, { ...modules, log, authorise }));
  const runners: StepRunners = {
    move: { copy: transfer.move, finish: transfer.move },
    ...repositoryRunners({
      ...{ hostname: opts.hostname, repositories, callManager, disk, clock },
      engine: machine.engine,
      localCopy: transfer.localCopy,
      assigned: () => volumes.assigned,
    }),
  };
  const volumes: NodeVolumes = stack.use(
    new NodeVolumes({
      ...{ disk, runners, clock, random, log },
      send: async (reported, signal) => {
        const report = { volumes: reported.map((each) => reportedVolume.toWire(each)) };
        await callManager(signal, (client, callOpts) => client.report(report, callOpts));
      },
      fetchImage: async ({ image, registryAuth }, signal) => {
        if (opts.executor === 'container') await machine.images.ensure(image, registryAuth, signal);
      },
      stopTasks: (volume, signal) => gate.stopTasks(volume, signal),
    }),
  );
  const gate = new VolumeGate({ volumes });
  stack.use(
    machine.engine.modules.volumes.claims.connect({
      isCurrent: () => volumes.assigned !== undefined && modules.isConnected(),
      announceRemoval: (name) => volumes.announceRemoval(name),
    }),
  );
  return { volumes, gate, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}
