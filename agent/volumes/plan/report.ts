import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import type { OperationStatus, VolumeFolder } from '#proto/types/volumes/volume.ts';
import { hasData, type VolumeFacts } from './next-change.ts';

/** Returns what the managers learn of a name; undefined if there is nothing to tell. */
export function reportOf(
  name: string,
  facts: Omit<VolumeFacts, 'self'>,
  {
    status,
    sizeBytes,
  }: { readonly status: OperationStatus | undefined; readonly sizeBytes: number | undefined },
): ReportedVolume | undefined {
  const { local } = facts;
  const folder = folderOf(facts, sizeBytes);
  // The folder is still there if the daemon was killed before it could remove it.
  const removed = hasData(local, local.removed) ? undefined : local.removed;
  if (!folder && !status && !removed && local.asides.length === 0) return undefined;
  return {
    name,
    asides: local.asides,
    ...(folder && { folder }),
    ...(status && { status }),
    ...(removed && { removed }),
  };
}

function folderOf(
  { volume, local }: Omit<VolumeFacts, 'self'>,
  sizeBytes: number | undefined,
): VolumeFolder | undefined {
  if (local.hasDriver) return volume?.users.length ? { hasDriver: true } : undefined;
  if (local.folder === undefined || local.folder.content === 'missing') return undefined;
  const { stamp, labels } = local.folder;
  return {
    ...(stamp && { stamp }),
    ...(labels && { labels }),
    ...(sizeBytes !== undefined && { sizeBytes }),
  };
}
