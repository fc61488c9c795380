import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import type { OperationStatus, VolumeFolder } from '#proto/types/volumes/volume.ts';
import { hasData, type VolumeFacts } from './next-change.ts';

/** Returns what the managers learn of a name; undefined if there is nothing to tell. */
export function reportOf(
  name: string,
  { local }: Pick<VolumeFacts, 'local'>,
  {
    status,
    sizeBytes,
  }: { readonly status: OperationStatus | undefined; readonly sizeBytes: number | undefined },
): ReportedVolume | undefined {
  const folder = folderOf(local, sizeBytes);
  // The folder is still there if the daemon was killed before it could remove it.
  const removed = hasData(local, local.removed) ? undefined : local.removed;
  const hasStandby = local.standby !== undefined || (local.staging?.kind === 'standby' && !folder);
  if (!folder && !status && !removed && !hasStandby && local.asides.length === 0) return undefined;
  return {
    name,
    asides: local.asides,
    ...(folder && { folder }),
    ...(hasStandby && { hasStandby }),
    ...(status && { status }),
    ...(removed && { removed }),
  };
}

function folderOf(local: VolumeFacts['local'], sizeBytes: number | undefined): VolumeFolder | undefined {
  // Also if no service uses it: a project may take each name that the managers do not know, and options can mount any path.
  if (local.hasDriver) return { hasDriver: true };
  if (local.folder === undefined || local.folder.content === 'missing') return undefined;
  const { stamp, labels } = local.folder;
  return {
    ...(stamp && { stamp }),
    ...(labels && { labels }),
    ...(sizeBytes !== undefined && { sizeBytes }),
  };
}
