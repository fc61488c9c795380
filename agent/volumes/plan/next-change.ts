import type { NodeId } from '#proto/types/ids.ts';
import type { AssignedOperation, AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { isOlder, newestOf, recordOf } from '#proto/types/volumes/copies.ts';
import { isBehindLog } from '#proto/types/volumes/database-log.ts';
import { isSameStamp, isWitness, standbyIntervalOf } from '#proto/types/volumes/rules.ts';
import type { AsideFolder, VolumeData, VolumeStamp, WriteMark } from '#proto/types/volumes/volume.ts';
import type { LocalFolder, LocalVolume, Staging } from '../disk.ts';
import { isScratch } from '../disk.ts';

/** One volume as the managers want it and as this node has it. */
export interface VolumeFacts {
  readonly self: NodeId;
  /** Absent if the node's assignments lack the name. That alone is never a reason to delete data. */
  readonly volume: AssignedVolume | undefined;
  readonly local: LocalVolume;
}

export type FolderChange =
  | { readonly kind: 'stamp'; readonly stamp: VolumeStamp }
  /** `isCopied`: all of the folder exists elsewhere. */
  | {
      readonly kind: 'setAside';
      readonly generation: number;
      readonly isCopied: boolean;
      readonly lossId?: number;
      readonly mark?: WriteMark;
    }
  | { readonly kind: 'promoteStaging' }
  | { readonly kind: 'promoteStandby'; readonly stamp: VolumeStamp }
  | { readonly kind: 'setStagingAside' | 'setStandbyAside'; readonly generation: number }
  /** The folder has no files. */
  | { readonly kind: 'remove'; readonly generation: number }
  | { readonly kind: 'keepAsStandby' | 'removeStandby' | 'removeStaging' | 'forgetRemoval' };

/** Returns the next change of a volume's folders; undefined if they are as the managers want them. */
export function nextChange(facts: VolumeFacts): FolderChange | undefined {
  const { volume, local } = facts;
  if (local.removed !== undefined) {
    const isPending = isSameStamp(local.removed, volume?.data?.stamp);
    return isPending && !hasData(local, local.removed) ? undefined : { kind: 'forgetRemoval' };
  }
  const change = stagingChange(facts) ?? standbyChange(facts) ?? folderChange(facts);
  return change?.kind === 'setAside' || change?.kind === 'remove' ? (keeping(facts) ?? change) : change;
}

/** Keeps the folder of a loss, and that which a restore replaces. Also an empty one: the volumes of a task go back together. */
function keeping({ volume, local: { folder } }: VolumeFacts): FolderChange | undefined {
  if (folder?.stamp === undefined || folder.content === 'missing') return undefined;
  const [{ generation }, { mark }] = [folder.stamp, folder];
  const loss = volume?.losses?.find(({ stamp }) => isSameStamp(stamp, folder.stamp));
  const { kind, former } = volume?.data?.replacement ?? {};
  if (loss === undefined && (kind !== 'restore' || former?.generation !== generation)) return undefined;
  return {
    kind: 'setAside',
    generation,
    isCopied: false,
    ...(loss && { lossId: loss.id }),
    ...(mark && { mark }),
  };
}

/** Whether the node has the data of this generation. */
export function hasData({ folder }: LocalVolume, stamp: VolumeStamp | undefined): boolean {
  return isSameStamp(folder?.stamp, stamp) && folder?.content !== 'missing';
}

/** Whether the managers know of a later state than the node's folder has: another generation, or writes that a snapshot lacks. */
export function isOutdated({ volume, local }: Omit<VolumeFacts, 'self'>): boolean {
  if (volume && isBehindLog(volume)) return true;
  return volume?.data?.newerCopy !== undefined || isOlder(recordOf(local.folder), newestOf(volume));
}

/** Whether the node has the data that tasks follow, with all that the managers know of. */
export function hasCurrentData(facts: VolumeFacts): boolean {
  const { data } = facts.volume ?? {};
  return data?.nodeId === facts.self && hasData(facts.local, data.stamp) && !isOutdated(facts);
}

/** Returns the operation that this node works on. */
export function ownOperation({ self, volume }: Omit<VolumeFacts, 'local'>): AssignedOperation | undefined {
  return volume?.operation?.nodeId === self ? volume.operation : undefined;
}

/** Compares the ids, too: after a failed operation, the next one has the same stamp. */
function isStagingOf(staging: Staging, operation: AssignedOperation | undefined): boolean {
  return (
    staging.id === operation?.id &&
    staging.kind === operation.kind &&
    isSameStamp(staging.stamp, operation.stamp)
  );
}

export function isStagedFor({ staging }: LocalVolume, operation: AssignedOperation): boolean {
  return staging?.isComplete === true && isStagingOf(staging, operation);
}

/**
 * Whether the node has a complete staging folder that the assignments do not explain. The operation may have failed, or the
 * manager may not know of the commit.
 */
export function hasUnexplainedStaging(facts: VolumeFacts): boolean {
  const { staging } = facts.local;
  return (
    staging?.isComplete === true &&
    !isScratch(staging) &&
    !isStagingOf(staging, ownOperation(facts)) &&
    !isCommitted(facts)
  );
}

/** Returns the asides that may be deleted from their `untilMs` on: those that are older than confirmed data. */
export function expiringAsides({ volume, local }: VolumeFacts): AsideFolder[] {
  if (volume === undefined || volume.data?.isUnconfirmed) return [];
  const current = volume.data?.stamp.generation ?? Number.POSITIVE_INFINITY;
  return local.asides.filter(({ generation, untilMs }) => untilMs !== undefined && generation < current);
}

function isCommitted({ self, volume, local }: VolumeFacts): boolean {
  const { data } = volume ?? {};
  if (data?.nodeId !== self || data.state === 'new' || local.staging?.isComplete !== true) return false;
  return isSameStamp(local.staging.stamp, data.stamp) && !isSameStamp(local.folder?.stamp, data.stamp);
}

function stagingChange(facts: VolumeFacts): FolderChange | undefined {
  const { volume, local } = facts;
  const { staging, folder } = local;
  if (staging === undefined) return undefined;
  if (isScratch(staging)) return scratchChange(facts, staging);
  if (isCommitted(facts) && local.hasDriver) return undefined;
  if (isCommitted(facts)) return folder === undefined ? { kind: 'promoteStaging' } : makingWay(facts, folder);
  const operation = ownOperation(facts);
  if (isStagingOf(staging, operation)) return undefined;
  if (!staging.isComplete) return { kind: 'removeStaging' };
  const current = volume?.data?.stamp;
  const isOvertaken = isSameStamp(staging.stamp, current) || isOlder(staging.stamp, current);
  const { generation } = staging.stamp;
  return isOvertaken || operation !== undefined ? { kind: 'setStagingAside', generation } : undefined;
}

/** The folder of an interrupted load may expire, because the backup has everything. */
function makingWay({ volume }: VolumeFacts, folder: LocalFolder): FolderChange | undefined {
  const { pendingLoad, stamp } = volume?.data ?? {};
  return clearing(folder, Boolean(pendingLoad?.interruptions) && isOlder(folder.stamp, stamp));
}

/** A scratch folder stays for the next round of the standby copy, because that then writes only what has changed. */
function scratchChange(facts: VolumeFacts, staging: Staging): FolderChange | undefined {
  const { self, volume, local } = facts;
  const isCopy = staging.kind === 'standby' && staging.isComplete;
  if (volume === undefined) return isCopy ? undefined : { kind: 'removeStaging' };
  const { data, standby } = volume;
  const recordedId =
    data?.nodeId === self ? data.standbyId : standby?.nodeId === self ? standby.id : undefined;
  const isRecorded = isCopy && staging.id === recordedId && local.standby?.id !== recordedId;
  // Managers that have gone back in time may name the copy before the last.
  if (isRecorded && !isOlder(staging.mark, local.standby?.mark)) return { kind: 'keepAsStandby' };
  const operation = ownOperation(facts);
  if (operation && (isScratch(operation) || operation.kind === 'move')) return undefined;
  return operation?.kind !== 'restore' && keepsCopies(facts) ? undefined : { kind: 'removeStaging' };
}

/** Whether the node needs its folders for the standby copy. A former node of the copy keeps them until another has one. */
function keepsCopies({ self, volume }: VolumeFacts): boolean {
  if (volume?.data === undefined) return false;
  const { data, standby, operation, settings } = volume;
  if (data.isUnconfirmed || standby?.nodeId === self || operation?.standby?.nodeId === self) return true;
  return standbyIntervalOf(settings) !== undefined && (data.nodeId === self || standby === undefined);
}

/** Where the copy may have what no other folder has, as after a reset or a restore of the managers, it is set aside. */
function standbyChange(facts: VolumeFacts): FolderChange | undefined {
  const { self, volume, local } = facts;
  if (volume === undefined || local.standby === undefined) return undefined;
  const { data, operation } = volume;
  const givingUp = (isNeedless: boolean): FolderChange =>
    isNeedless
      ? { kind: 'removeStandby' }
      : { kind: 'setStandbyAside', generation: local.standby?.stamp.generation ?? 0 };
  if (data === undefined) return givingUp(operation?.kind === 'remove');
  const isAhead =
    isSameStamp(local.standby.stamp, data.stamp) && isOlder(newestOf(volume), local.standby.mark);
  if (data.nodeId !== self && (data.isUnconfirmed || isWitness(data, self) || isAhead)) return undefined;
  const isNewer = mayExceed(local.standby, data);
  if (data.nodeId !== self) return keepsCopies(facts) && !isNewer ? undefined : givingUp(!isNewer);
  if (isSameStamp(local.folder?.stamp, data.stamp)) return givingUp(data.movedFrom !== undefined && !isNewer);
  if (data.standbyId === undefined || local.hasDriver) return undefined;
  return local.folder === undefined
    ? { kind: 'promoteStandby', stamp: data.stamp }
    : clearing(local.folder, false);
}

function mayExceed({ stamp }: Staging, data: VolumeData): boolean {
  return isOlder(data.stamp, stamp) || (data.isKept === true && isOlder(stamp, data.stamp));
}

function folderChange({ self, volume, local }: VolumeFacts): FolderChange | undefined {
  const { folder, hasDriver } = local;
  const data = volume?.data;
  if (data === undefined || hasDriver) return undefined;
  if (data.nodeId === self) return ownFolderChange(folder, data);
  if (folder?.stamp === undefined || !isOlder(folder.stamp, data.stamp)) return undefined;
  const isCopied = data.movedFrom === self && folder.stamp.generation + 1 === data.stamp.generation;
  return clearing(folder, isCopied);
}

/** Returns the change on the node that has the data. Once the data is `ready`, nothing replaces it but a staging folder. */
function ownFolderChange(
  folder: LocalFolder | undefined,
  { state, stamp, isKept }: VolumeData,
): FolderChange | undefined {
  if (state === 'ready' || isSameStamp(folder?.stamp, stamp) || isOlder(stamp, folder?.stamp))
    return undefined;
  if (state === 'found') {
    const isUsable =
      folder !== undefined && folder.content !== 'missing' && (isKept || !isOlder(folder.stamp, stamp));
    return isUsable ? { kind: 'stamp', stamp } : undefined;
  }
  // A service may be deployed before the managers have heard of the folder. An empty start has a later generation.
  return folder === undefined || stamp.generation === 1 ? { kind: 'stamp', stamp } : clearing(folder, false);
}

/** Returns the change that frees the folder's name. */
function clearing({ stamp, content, mountPoint }: LocalFolder, isCopied: boolean): FolderChange | undefined {
  if (mountPoint !== undefined) return undefined;
  const generation = stamp?.generation ?? 0;
  return content === 'files' ? { kind: 'setAside', generation, isCopied } : { kind: 'remove', generation };
}
