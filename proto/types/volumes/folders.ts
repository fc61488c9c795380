/* How the folders of a Compose project appear in images and volumes. */

/** The name of the folder, or single file, at the top of its image or volume. */
export const FILES = 'files';

/** Returns the tag of an image with a project's files. Equal tags mean equal files. */
export function filesTag(count: number, fingerprint: string): string {
  return `${count}-${fingerprint}`;
}

export function parseFilesTag(image: string): { count: number; fingerprint: string } | undefined {
  const [, count, fingerprint] = /:(\d+)-([0-9a-f]+)(@|$)/.exec(image) ?? [];
  return fingerprint === undefined ? undefined : { count: Number(count), fingerprint };
}
