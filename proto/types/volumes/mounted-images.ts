import { volumeSettingsOf } from '../settings/read.ts';
import type { Mount } from '../specs.ts';

/** Returns the images from which a node takes the files of these mounts. */
export function mountedImagesOf(mounts: readonly Mount[] = []): string[] {
  return mounts.flatMap(({ type, source, volume }) => {
    if (type === 'image') return source ?? [];
    const { filesImage, dataImage } = volumeSettingsOf(volume);
    return [filesImage ?? [], dataImage ?? []].flat();
  });
}
