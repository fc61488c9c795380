import { statfs } from 'node:fs/promises';
import { spaceAboveDiskFull } from '#agent/core/linux/files/disk-space.ts';
import type { NodeVolumes } from '#agent/volumes/node-volumes.ts';
import type { PausedPasses } from '#agent/volumes/pauses.ts';
import type { PhaseRunner } from '#agent/volumes/phase-runner.ts';
import type { TransferModules, TransferOpts } from '#agent/volumes/transfer/modules.ts';
import { TransferHelpers } from '#agent/volumes/transfer/modules.ts';
import { localCopyRunner, moveRunner, pausedPasses, standbyRunner } from '#agent/volumes/transfer/runners.ts';
import { transferService } from '#agent/volumes/transfer/service.ts';
import { findProgram } from '#proto/base/find-program.ts';
import type { RpcDialer, RpcServer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';

interface Modules extends Pick<TransferModules, 'clock' | 'log'> {
  readonly dialer: RpcDialer;
  readonly peerServer: Pick<RpcServer, 'add' | 'remove'>;
  readonly peerAddrOf: (nodeId: NodeId) => string | undefined;
  readonly authorise: NodeVolumes['source'];
}

/** The runners that copy volumes. */
interface Transfer extends Disposable {
  readonly move: PhaseRunner;
  readonly standby: PhaseRunner;
  readonly localCopy: PhaseRunner;
  readonly passes: PausedPasses;
}

/** Lets the targets of moves read this node's volumes until the result is disposed of. */
export function openTransfer(opts: TransferOpts, given: Modules): Transfer {
  const helpers = new TransferHelpers(given);
  const modules = {
    ...given,
    helpers,
    findRsync: () => findProgram('rsync'),
    roomAt: async (path: string) => spaceAboveDiskFull(await statfs(path)),
  };
  given.peerServer.add('VolumeTransfer', 'node', transferService(opts, modules));
  return {
    move: moveRunner(opts, modules),
    standby: standbyRunner(opts, modules),
    localCopy: localCopyRunner(opts, modules),
    passes: pausedPasses(opts, modules),
    [Symbol.dispose]() {
      given.peerServer.remove('VolumeTransfer');
      helpers[Symbol.dispose]();
    },
  };
}
