import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import type { FolderSize, OperationStatus, VolumeFolder } from '#proto/types/volumes/volume.ts';
import { hasData, isOutdated, type VolumeFacts } from './next-change.ts';

/** Returns what the managers learn of a name; undefined if there is nothing to tell. */
export function reportOf(
  name: string,
  facts: Omit<VolumeFacts, 'self'>,
  { status, size }: { readonly status: OperationStatus | undefined; readonly size: FolderSize | undefined },
): ReportedVolume | undefined {
  const { local } = facts;
  const folder = folderOf(facts, size);
  // The folder is still there if the daemon was killed before it could remove it.
  const removed = hasData(local, local.removed) ? undefined : local.removed;
  const hasStandby = local.standby !== undefined || (local.staging?.kind === 'standby' && !folder);
  if (!folder && !status && !removed && !hasStandby && local.asides.length === 0) return undefined;
  return {
    name,
    asides: local.asides,
    ...(folder && { folder }),
    ...(hasStandby && { hasStandby }),
    ...(local.standby?.mark && { standbyMark: local.standby.mark }),
    ...(status && { status }),
    ...(removed && { removed }),
  };
}

function folderOf(facts: Omit<VolumeFacts, 'self'>, size: FolderSize | undefined): VolumeFolder | undefined {
  const { local } = facts;
  // Also if no service uses it: a project may take each name that the managers do not know, and options can mount any path.
  if (local.hasDriver) return { hasDriver: true };
  if (local.folder === undefined || local.folder.content === 'missing') return undefined;
  const { stamp, mark, labels } = local.folder;
  return {
    ...(stamp && { stamp }),
    ...(mark && { mark }),
    ...(isOutdated(facts) && { isOutdated: true }),
    ...(labels && { labels }),
    ...size,
  };
}
