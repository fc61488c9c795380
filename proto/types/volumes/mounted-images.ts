import { volumeSettingsOf } from '../settings/read.ts';
import type { Mount, TaskSpec } from '../specs.ts';

/** Returns the images from which a node takes the files of these mounts. */
export function mountedImagesOf(mounts: readonly Mount[] = []): string[] {
  return mounts.flatMap(({ type, source, volume }) => {
    if (type === 'image') return source ?? [];
    const { filesImage, dataImage } = volumeSettingsOf(volume);
    return [filesImage ?? [], dataImage ?? []].flat();
  });
}

/** Returns the image of a project's files that a spec has for the same path of the same volume as `mount`. */
export function filesImageAt({ container }: TaskSpec, { source, volume }: Mount): string | undefined {
  const same = container.mounts?.find(
    (each) => each.source === source && each.volume?.subpath === volume?.subpath,
  );
  return volumeSettingsOf(same?.volume).filesImage;
}
