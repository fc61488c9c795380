import { volumeSettingsOf } from '../settings/read.ts';
import type { Mount } from '../specs.ts';

/* How the folders of a Compose project appear in images and volumes. */

/** The name of the folder, or single file, at the top of its image or volume. */
export const FILES = 'files';

/** Returns the images from which a node takes the files of these mounts. */
export function mountedImagesOf(mounts: readonly Mount[] = []): string[] {
  return mounts.flatMap(({ type, source, volume }) => {
    if (type === 'image') return source ?? [];
    const { filesImage, dataImage } = volumeSettingsOf(volume);
    return [filesImage ?? [], dataImage ?? []].flat();
  });
}

/** Returns the tag of an image with a project's files. Equal tags mean equal files. */
export function filesTag(count: number, fingerprint: string): string {
  return `${count}-${fingerprint}`;
}

export function parseFilesTag(image: string): { count: number; fingerprint: string } | undefined {
  const [, count, fingerprint] = /:(\d+)-([0-9a-f]+)(@|$)/.exec(image) ?? [];
  return fingerprint === undefined ? undefined : { count: Number(count), fingerprint };
}
