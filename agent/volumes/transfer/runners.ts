import { ShoalError } from '#proto/base/errors.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { StepRunner } from '../step-runner.ts';
import { copyVolume } from './copy.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import type { PassSource } from './receive.ts';
import { sendPass } from './send.ts';

interface MoveModules extends TransferModules {
  readonly dialer: RpcDialer;
  /** Returns host:port of another node's peer services; undefined if the assignments do not have that node. */
  readonly peerAddrOf: (nodeId: NodeId) => string | undefined;
}

/** Returns the runner of the steps `copy` and `finish` of a move, which reads from the node that has the data. */
export function moveRunner(opts: TransferOpts, modules: MoveModules): StepRunner {
  return async (job) => {
    const source: PassSource = (requests, signal) => {
      const nodeId = job.volume.data?.nodeId;
      const addr = nodeId && modules.peerAddrOf(nodeId);
      if (!addr) throw new ShoalError('UNAVAILABLE', 'its address is unknown');
      return modules.dialer.client('VolumeTransfer', addr, 'node').pass(requests, { signal });
    };
    await copyVolume(job, source, opts, modules);
    return {};
  };
}

/** Returns the runner of the steps `copy` and `finish` for a copy from `dataPath` to `stagingPath` on this node. */
export function localCopyRunner(opts: TransferOpts, modules: TransferModules): StepRunner {
  return async (job) => {
    const { dataPath, operation } = job;
    const source: PassSource = (requests, signal) =>
      sendPass({ dataPath, isLast: operation.step === 'finish', requests, signal }, opts, modules);
    await copyVolume(job, source, opts, modules);
    return {};
  };
}
