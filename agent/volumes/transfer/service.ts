import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { PassRequest, PassStart } from '#proto/gen/shoal.ts';
import type { Implementation, PeerIdentity } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import { sendPass } from './send.ts';

interface ServiceModules extends Pick<TransferModules, 'findRsync' | 'helpers'> {
  /** Returns the volume's folder. Throws unless `peer` is the target of this move and the data is on this node. */
  readonly authorise: (
    move: { volume: string; operationId: number; phase: 'copy' | 'finish'; peer: NodeId },
    signal: AbortSignal,
  ) => Promise<{ readonly dataPath: string }>;
}

/** Returns the service with which the target of a move reads a volume. It must require callers to be nodes. */
export function transferService(
  opts: TransferOpts,
  modules: ServiceModules,
): Implementation<'VolumeTransfer'> {
  /** The running pass of each volume. A newer one replaces it, because a target that has restarted cannot end its old call. */
  const passes = new Map<string, AbortController>();
  return {
    async *pass(messages, call) {
      const iterator = messages[Symbol.asyncIterator]();
      const { volume, operationId, isLast } = await startOf(iterator);
      const peer = (call.peer as PeerIdentity).nodeId;
      const phase = isLast ? 'finish' : 'copy';
      const { dataPath } = await modules.authorise({ volume, operationId, phase, peer }, call.signal);
      const own = new AbortController();
      passes.get(volume)?.abort(new ShoalError('CANCELLED', `a newer copy of volume ${volume} has begun`));
      passes.set(volume, own);
      try {
        const requests = { [Symbol.asyncIterator]: () => iterator };
        const signal = AbortSignal.any([call.signal, own.signal]);
        yield* sendPass({ dataPath, isLast, requests, signal }, opts, modules);
      } finally {
        if (passes.get(volume) === own) passes.delete(volume);
      }
    },
  };
}

async function startOf(messages: AsyncIterator<PassRequest>): Promise<PassStart> {
  const first = await messages.next();
  if (first.done || !first.value.start) throw invalid('the first message of a pass must name the volume');
  return first.value.start;
}
