import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hexOf, sha256Of } from '#proto/image/digest.ts';
import { replaceFile } from '../linux/files/durable.ts';
import { readIfExists, throwWriteFailure } from './disk.ts';
import type { ImageStore } from './image-store.ts';
import { type Descriptor, MEDIA_TYPES, parseManifest } from './oci.ts';

/** Larger blobs are skipped in the search for manifests. A manifest with 128 layers, the mount limit, has 30 KiB. */
const MANIFEST_BYTES_MAX = 256 * 1024;

/**
 * Rebuilds a missing or unreadable `index.json` from the store's blobs. Without an index, the store would delete all layers,
 * even those of running containers. Returns a note for the operator if image names were lost.
 */
export async function maybeRepairIndex(root: string): Promise<string | undefined> {
  const path = join(root, 'index.json');
  const text = await readIfExists(path);
  if (!existsSync(root) || isIndex(text)) return undefined;
  const manifests = manifestsIn(join(root, 'blobs', 'sha256'));
  await replaceFile(
    path,
    JSON.stringify({ schemaVersion: 2, mediaType: MEDIA_TYPES.ociIndex, manifests }),
  ).catch(throwWriteFailure);
  if (manifests.length === 0) return undefined;
  return `${path} was ${text === undefined ? 'missing' : 'damaged'}: the images were found again, but not their names. Pull them again, or name them with "docker tag"`;
}

function isIndex(text: string | undefined): boolean {
  try {
    const { manifests } = JSON.parse(text ?? '') as { manifests: Descriptor[] };
    return manifests.every(({ digest }) => typeof digest === 'string');
  } catch {
    return false;
  }
}

/** Returns the manifests whose config and layers are in the folder, too. */
function manifestsIn(folder: string): Descriptor[] {
  const names = new Set(existsSync(folder) ? readdirSync(folder) : []);
  return [...names].flatMap((name) => {
    try {
      if (statSync(join(folder, name)).size > MANIFEST_BYTES_MAX) return [];
      const bytes = readFileSync(join(folder, name));
      const { mediaType = MEDIA_TYPES.ociManifest, config, layers } = parseManifest(bytes);
      const digest = sha256Of(bytes);
      const isWhole = [{ digest }, config, ...layers].every((blob) => names.has(hexOf(blob.digest)));
      return isWhole ? [{ mediaType, digest, size: bytes.length }] : [];
    } catch {
      // A layer or a config.
      return [];
    }
  });
}

/** Returns a note for each image that was dropped when the table was opened, and saves the table without these images. */
export async function droppedImages({ root, table, blobs }: ImageStore): Promise<string[]> {
  const { manifests } = JSON.parse((await readIfExists(join(root, 'index.json'))) ?? '{"manifests":[]}') as {
    manifests: Descriptor[];
  };
  const notes: string[] = [];
  for (const { digest, annotations = {} } of manifests) {
    const {
      'io.containerd.image.name': name,
      'shoal.image': id,
      'shoal.manifest': manifest = digest,
    } = annotations;
    if (name === undefined || table.name(name) !== undefined) continue;
    let damaged = digest;
    for (const one of [id ?? digest, manifest])
      if (!blobs.has(one) || !(await blobs.isUndamaged(one))) damaged = one;
    notes.push(
      `${blobs.path(damaged)} was damaged or missing, so image ${name} was dropped: pull or build it again`,
    );
  }
  if (notes.length > 0) table.changeSoon(() => undefined);
  return notes;
}
