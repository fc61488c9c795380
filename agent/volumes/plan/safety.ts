import { assert } from '#proto/base/assert.ts';
import { isOlder } from '#proto/types/volumes/copies.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import { isScratch } from '../disk.ts';
import { type FolderChange, hasData, type VolumeFacts } from './next-change.ts';

/** Checks a rename or deletion against the stamps, apart from the code that has chosen it. Throws if it could lose data. */
export function assertSafe(change: FolderChange, facts: VolumeFacts): void {
  assert(isSafe(change, facts), `the stamps of volume ${facts.volume?.id} permit the change ${change.kind}`);
}

function isSafe(change: FolderChange, { self, volume, local }: VolumeFacts): boolean {
  const { folder, staging, standby } = local;
  const data = volume?.data;
  const isReplaced = data !== undefined && !hasData(local, data.stamp) && !isOlder(data.stamp, folder?.stamp);
  const awaitsData = data?.nodeId === self && !isSameStamp(folder?.stamp, data.stamp);
  const hasRoom = awaitsData && folder === undefined;
  const isStaged = staging?.isComplete === true && !isScratch(staging);
  const stagesData = isStaged && data?.state !== 'new' && isSameStamp(staging.stamp, data?.stamp);
  switch (change.kind) {
    case 'setAside':
      return isReplaced;
    case 'remove':
      return isReplaced && folder?.content !== 'files';
    case 'promoteStaging':
      return hasRoom && stagesData;
    case 'promoteStandby':
      return hasRoom && standby?.stamp.uid === data.stamp.uid && !isOlder(data.stamp, standby.stamp);
    case 'setStagingAside':
      return !(awaitsData && stagesData);
    case 'removeStaging':
      return !isStaged;
    case 'keepAsStandby':
      return staging?.kind === 'standby' && staging.isComplete;
    case 'setStandbyAside':
    case 'removeStandby':
      return volume !== undefined && !awaitsData;
    case 'stamp':
      return awaitsData && !isOlder(change.stamp, folder?.stamp);
    case 'forgetRemoval':
      return true;
  }
}
