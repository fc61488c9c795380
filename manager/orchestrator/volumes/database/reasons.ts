import { isoTime } from '#proto/base/duration.ts';
import { chainOf, setupOf } from '#proto/types/volumes/database-log.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { settingsOfVolume, type VolumeRow } from '../operations/operation.ts';
import { isLogDamaged, losesNoCommit } from './coverage.ts';

/* Says why a database's log does not protect its commits. The texts have no ages, so that stored copies of them stay true. */

/** Returns what a node has reported as wrong with the log, with the remedy. */
export function logFaultOf(view: StoreView, volume: VolumeRow): string | undefined {
  const [{ log }, chain] = [volume, chainOf(volume)];
  if (log === undefined || settingsOfVolume(view, volume).database === undefined) return undefined;
  const error = log.copies.find(({ chainId }) => chainId === chain?.id)?.error;
  const ofFollower =
    chain && error && `the follower on ${nodeNameOf(view.nodes, chain.nodeId)} fails: ${error}`;
  return log.source?.obstacle ?? ofFollower;
}

/** Whether the claim comes by itself: it has ended for routine work, or has yet to begin. */
export function isClaimComing(view: StoreView, volume: VolumeRow): boolean {
  return logFaultOf(view, volume) === undefined && volume.log?.claim.cause !== 'stalled';
}

/** Returns why a failover may lose commits; undefined if it would not, or the volume lacks the label. */
export function whyNotConfirmed(view: StoreView, volume: VolumeRow): string | undefined {
  if (settingsOfVolume(view, volume).database === undefined || losesNoCommit(volume)) return undefined;
  const { id, standby, log } = volume;
  const node = standby ? nodeNameOf(view.nodes, standby.nodeId) : 'its standby node';
  if (isLogDamaged(volume)) return `the log of ${id} on ${node} has a gap, or is damaged`;
  const untilMs = setupOf(volume) && log?.claim.completeUntilMs;
  const fault = logFaultOf(view, volume);
  return `${node} has not confirmed the log of ${id} ${untilMs ? `since ${isoTime(untilMs)}` : 'yet'}${fault ? `: ${fault}` : ''}`;
}
