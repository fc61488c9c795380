import { posix } from 'node:path';
import { FOLDER_SETTINGS } from '#proto/types/settings/folder-table.ts';
import { FILES } from '#proto/types/volumes/folders.ts';
import type { ComposeMount } from '../model.ts';
import { type MountJson, type ServiceContext, withStackLabel } from '../project.ts';
import { shownPath } from '../secrets-and-configs.ts';
import type { InVolume, Place } from './places.ts';

/** Returns the mounts that replace a bind of the project's files: one for the path, and one for each volume in it. */
export function folderMountsOf(
  context: ServiceContext,
  mount: ComposeMount,
  path: string,
  place: Place,
): MountJson[] {
  const { target = '' } = mount;
  if (place.kind === 'unusable') {
    const host = 'x-shoal-path: host';
    context.refuse(
      'volumes',
      `${shownPath(context.project, path)} ${place.reason}. In the long syntax, "x-shoal-path: empty" starts with an empty volume instead, and "${host}" takes this path of the node`,
    );
    return [];
  }
  const inner = [...place.inner].map(([below, each]) =>
    volumeMountOf(context, { ...mount, target: posix.join(target, below) }, each),
  );
  if (place.kind === 'volume') return [volumeMountOf(context, mount, place), ...inner];
  if (place.kind === 'missing') return [emptyFolderOf(mount), ...inner];
  return [
    { Type: 'image', Source: place.image, Target: target, ReadOnly: true, ImageOptions: { Subpath: FILES } },
    ...inner,
  ];
}

/** As a bind would, an empty folder hides the image's files at the target. */
export function emptyFolderOf({ target, read_only }: ComposeMount): MountJson {
  return { Type: 'tmpfs', Target: target, ReadOnly: read_only, TmpfsOptions: { Mode: 0o755 } };
}

function volumeMountOf(
  context: ServiceContext,
  { target, read_only }: ComposeMount,
  place: InVolume,
): MountJson {
  const { volume, subpath, image, owner, notes } = place;
  const { folder, filesImage, dataImage, folderOwner } = FOLDER_SETTINGS;
  for (const { Level, Message } of notes) context.warnOfStack('volumes', Message, Level);
  const labels = {
    ...volume.labels,
    [folder.label]: volume.folder,
    ...(image && { [filesImage.label]: image }),
    ...(volume.dataImage && { [dataImage.label]: volume.dataImage }),
    ...(owner && { [folderOwner.label]: owner }),
  };
  // A bind does not get the image's files at its target.
  const VolumeOptions = { NoCopy: true, Subpath: subpath, Labels: withStackLabel(context.project, labels) };
  return { Type: 'volume', Source: volume.name, Target: target, ReadOnly: read_only, VolumeOptions };
}
