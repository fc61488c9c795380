import type { RestoreWish } from '#proto/api/restores.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import { isTrial } from '#proto/types/trial.ts';
import { isArchived } from '#proto/types/volumes/log-archive.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { settingLabelsOf } from '../../orchestrator/volumes/operations/operation.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { rowsOf } from './catalog.ts';

/** An upload that takes longer goes on, and the next plan finds it. */
const UPLOAD_MS_MAX = 3 * MINUTE_MS;

type Dialer = Pick<RpcDialer, 'client'>;

/** Has the nodes upload the log that they have of the wish's databases. Returns a warning for each that has failed. */
export async function archiveLogs(
  view: StoreView,
  wish: RestoreWish,
  dialer: Dialer,
  signal: AbortSignal,
): Promise<string[]> {
  const whole = wholeOf(view);
  if ((wish.At === undefined && !wish.WholeLog) || isTrial(whole.cluster)) return [];
  const volumes = rowsOf(view, wish).filter((row) => isArchived(settingLabelsOf(whole, row)));
  return (await Promise.all(volumes.map((volume) => archiveLog(whole, volume, dialer, signal)))).flat();
}

async function archiveLog(
  view: StoreView,
  { id, log }: Volume,
  dialer: Dialer,
  signal: AbortSignal,
): Promise<string[]> {
  const warnings: string[] = [];
  for (const nodeId of new Set(log?.copies.map((copy) => copy.nodeId))) {
    const node = view.nodes.get(nodeId);
    const address = node?.status.state === 'ready' && node.description?.peerAddr;
    if (!address) continue;
    try {
      await dialer
        .client('NodeBackups', address, 'node')
        .archiveLog({ volume: id }, { signal, timeoutMs: UPLOAD_MS_MAX });
    } catch (error) {
      signal.throwIfAborted();
      warnings.push(
        `Node ${nodeNameOf(view.nodes, nodeId)} could not upload the newest log of volume ${id}: ${messageOf(error)}`,
      );
    }
  }
  return warnings;
}
