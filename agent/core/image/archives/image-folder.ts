import { existsSync } from 'node:fs';
import { link, mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { Images } from '../images.ts';
import { archiveSource, blobPath, readJson } from './archive-files.ts';
import { type TemporaryPath, temporaryOf } from './spool.ts';

/*
 * Images in a folder, for the backup of the managers: the blobs as in an OCI layout, and a list of `name@digest`. Unlike an
 * archive of `docker save`, it keeps the index by whose digest services name an image.
 */

const LIST = 'images.json';

/** Returns a temporary folder with these images. Fetches from other nodes what this one lacks. */
export async function exportImages(
  images: Images,
  references: readonly string[],
  signal: AbortSignal,
): Promise<TemporaryPath> {
  const { store } = images;
  const folder = temporaryOf(store);
  using lease = store.lease();
  try {
    for (const reference of references) {
      await images.keepCopy(reference, signal);
      const digests = blobsOf(images, reference);
      lease.add(...digests);
      for (const digest of digests)
        await linkOnce(store.blobs.path(digest), join(folder.path, blobPath(digest)));
    }
    await writeFile(join(folder.path, LIST), JSON.stringify(references));
    return folder;
  } catch (error) {
    await folder[Symbol.asyncDispose]();
    throw error;
  }
}

function blobsOf({ store }: Images, reference: string): Digest[] {
  const kept = store.table.kept().find(({ name }) => reference.endsWith(`@${name}`));
  if (kept === undefined) throw new ShoalError('NOT_FOUND', `image ${reference} was removed meanwhile`);
  const manifests = [
    { descriptor: { digest: kept.manifest }, content: kept.content },
    ...(kept.entries ?? []),
  ];
  const parts = manifests.flatMap(({ descriptor, content }) =>
    content ? [descriptor, content.config, ...content.layers] : [],
  );
  return [kept.target, ...parts].map(({ digest }) => digest);
}

async function linkOnce(file: string, path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  if (!existsSync(path)) await link(file, path);
}

/** Has `fill` write what `exportImages` has made into an empty folder, and keeps its images on this node. Returns their names. */
export async function importImages(
  images: Images,
  fill: (folder: string) => Promise<void>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  await using folder = temporaryOf(images.store);
  await mkdir(folder.path);
  await fill(folder.path);
  const archive = { root: folder.path };
  const references = (await readJson(archive, LIST)) as readonly string[];
  for (const reference of references) await images.keepFrom(archiveSource(archive), reference, signal);
  return references;
}
