import { chainOf, type LogChain, type LogReplay } from '#proto/types/volumes/database-log.ts';
import { awaitsWitnesses } from '#proto/types/volumes/rules.ts';
import type { Volume, WriteMark } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { boundTasksOf } from '../bindings.ts';
import { groupOf } from '../operations/group.ts';
import type { VolumeRow } from '../operations/operation.ts';

/* What the log of a database adds to its standby copy. */

/** Whether the follower's directory has a gap or damage. */
export function isLogDamaged(volume: VolumeRow): boolean {
  const chain = chainOf(volume);
  if (chain === undefined) return false;
  const copy = volume.log?.copies.find(
    ({ chainId, nodeId }) => chainId === chain.id && nodeId === chain.nodeId,
  );
  return Boolean(chain.isDamaged ?? copy?.isBroken);
}

/** Returns the chain that a failover would replay onto the standby copy. */
export function standbyChainOf(volume: VolumeRow): LogChain | undefined {
  const [chain, { standby }] = [chainOf(volume), volume];
  const continuesCopy = chain?.id === standby?.chainId && chain?.nodeId === standby?.nodeId;
  return continuesCopy && !isLogDamaged(volume) ? chain : undefined;
}

/** Whether a failover would keep every confirmed commit. Managers that may have gone back in time cannot know that. */
export function losesNoCommit(volume: VolumeRow): boolean {
  const { log, data } = volume;
  const isDoubtful = data?.isUnconfirmed || data?.newerCopy || awaitsWitnesses(data);
  return log?.claim.state === 'sync' && !isDoubtful && standbyChainOf(volume) !== undefined;
}

/** Returns the time before which the standby copy, with its log, has all writes. `nowMs` if it lacks no commit. */
export function coveredUntilMs(volume: VolumeRow, nowMs: number): number {
  if (losesNoCommit(volume)) return nowMs;
  const logMs = standbyChainOf(volume) && volume.log?.claim.completeUntilMs;
  return Math.max(volume.standby?.atMs ?? 0, logMs ?? 0);
}

/** Returns the mark that the standby copy has reached with its log. */
export function standbyMarkOf(volume: VolumeRow): WriteMark | undefined {
  const { mark, standby } = volume;
  const isReached = mark && standbyChainOf(volume) && coveredUntilMs(volume, mark.atMs) >= mark.atMs;
  return isReached ? mark : standby?.mark;
}

/** Returns the volume with the label of the database that this one holds a part of; possibly itself. */
function databaseOf(view: StoreView, volume: Volume): Volume | undefined {
  const holds = (each: Volume): boolean => each.log?.source?.setup?.volumes.includes(volume.id) === true;
  if (volume.log !== undefined) return holds(volume) ? volume : undefined;
  return volume.standby && groupOf(view, volume).find(holds);
}

/** Whether a failover would keep all that a volume has: it holds a database without loss, and nothing else has written to it. */
export function losesNothing(view: StoreView, volume: Volume): boolean {
  const database = databaseOf(view, volume);
  const isOfCopy = database !== undefined && database.standby?.id === volume.standby?.id;
  return isOfCopy && losesNoCommit(database) && !hasOtherWriters(view, volume);
}

/** Whether anything but a database server may have written to a volume since its standby copy. */
export function hasOtherWriters(view: StoreView, volume: Volume): boolean {
  const serverId = databaseOf(view, volume)?.log?.serviceId;
  return volume.standby?.writers?.some((id) => id !== serverId) ?? true;
}

/** Returns the replay for each of the volumes that fail over together. All take the phase if one has a log. */
export function replaysOf(view: StoreView, volumes: readonly Volume[]): Map<string, LogReplay> {
  const own = volumes.flatMap((volume): LogReplay[] => {
    const chainId = standbyChainOf(volume)?.id;
    if (chainId === undefined) return [];
    const isComplete = losesNoCommit(volume);
    const mayHurry = isComplete && isAlone(view, volume);
    return [{ volume: volume.id, chainId, ...(isComplete && { isComplete }), ...(mayHurry && { mayHurry }) }];
  });
  return new Map(
    volumes.flatMap((volume) => {
      const name = volume.log ? volume.id : databaseOf(view, volume)?.id;
      const replay = own.find((each) => each.volume === name) ?? own[0];
      return replay ? [[volume.id, replay] as const] : [];
    }),
  );
}

/** The follower can stop only the server's commits. Any other task, and any other file, needs the lease. */
function isAlone(view: StoreView, database: Volume): boolean {
  return groupOf(view, database).every(
    (volume) =>
      losesNothing(view, volume) &&
      boundTasksOf(view, volume).every(({ serviceId }) => serviceId === database.log?.serviceId),
  );
}

/** Returns the time before which the files of a failover have all writes, when it commits. */
export function failoverAsOfMs(view: StoreView, volume: Volume, nowMs: number): number | undefined {
  const { standby, replay } = volume.operation ?? {};
  const database = replay && databaseOf(view, volume);
  if (standby === undefined || database === undefined || database.id !== replay?.volume) return standby?.atMs;
  const replayedMs = Math.min(nowMs, database.operation?.status?.asOfMs ?? 0);
  return Math.max(coveredUntilMs(database, nowMs), replayedMs);
}
