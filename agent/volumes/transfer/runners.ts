import { existsSync } from 'node:fs';
import { ShoalError } from '#proto/base/errors.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { entryNames } from '../../core/linux/files/maybe-read.ts';
import { syncFileSystem } from '../../core/linux/sys.ts';
import type { PausedPasses } from '../pauses.ts';
import type { PhaseJob, PhaseRunner } from '../phase-runner.ts';
import { copyVolume, recordedPass } from './copy.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import type { PassSource } from './receive.ts';
import { localPasses, type PassRunner, remotePasses } from './receive.ts';

interface MoveModules extends TransferModules {
  readonly dialer: RpcDialer;
  /** Returns host:port of another node's peer services; undefined if the assignments do not have that node. */
  readonly peerAddrOf: (nodeId: NodeId) => string | undefined;
}

/** Returns the runner of the phases of a move, which reads from the node that has the data. */
export function moveRunner(opts: TransferOpts, modules: MoveModules): PhaseRunner {
  return async (job) => {
    await copyVolume(job, { ...opts, ...modules, runPass: passesFromData(job, opts, modules) });
    return {};
  };
}

/** Returns the runner of the phase `replicate`, which reads the staging folder of the node that has the data. */
export function standbyRunner(opts: TransferOpts, modules: MoveModules): PhaseRunner {
  return async (job) => {
    const { standbyPath: dataPath, stagingPath } = job;
    // The second of the two folders begins as a copy of the first, so that no file crosses the network twice.
    if (dataPath && existsSync(dataPath) && entryNames(stagingPath).length === 0)
      await localPasses(opts, modules)({ job: { ...job, dataPath }, isLast: true });
    await recordedPass(
      { job, isLast: true },
      { ...opts, ...modules, runPass: passesFromData(job, opts, modules) },
    );
    return {};
  };
}

function passesFromData({ volume }: PhaseJob, opts: TransferOpts, modules: MoveModules): PassRunner {
  const source: PassSource = (requests, signal) => {
    const nodeId = volume.data?.nodeId;
    const addr = nodeId && modules.peerAddrOf(nodeId);
    if (!addr) throw new ShoalError('UNAVAILABLE', 'its address is unknown');
    return modules.dialer.client('VolumeTransfer', addr, 'node').pass(requests, { signal });
  };
  return remotePasses(source, opts, modules);
}

/** Returns the runner of a copy from `dataPath` to `stagingPath` on this node. */
export function localCopyRunner(opts: TransferOpts, modules: TransferModules): PhaseRunner {
  return async (job) => {
    await copyVolume(job, { ...opts, ...modules, runPass: localPasses(opts, modules) });
    return {};
  };
}

/** Returns the passes of a copy on this node for which the tasks are paused. */
export function pausedPasses(opts: TransferOpts, modules: TransferModules): PausedPasses {
  const runPass = localPasses(opts, modules);
  return {
    catchUp: (job) => recordedPass({ job, isLast: false }, { ...opts, ...modules, runPass }),
    copyRest: (job, untilStart) => runPass({ job, isLast: true, untilStart }),
    sync: ({ stagingPath }) => syncFileSystem(stagingPath),
  };
}
