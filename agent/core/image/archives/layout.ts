import { invalid } from '#proto/base/errors.ts';
import { choosePlatform, HOST_PLATFORM, isForPlatform, type Platform } from '#proto/image/platform.ts';
import { type Reference, tryParseReference } from '#proto/image/reference.ts';
import { type Descriptor, isIndexType, parseImageConfig, parseIndex, parseManifest } from '../oci.ts';
import { type ArchiveFiles, archiveSource, blobPath, readDocument, sizeOf } from './archive-files.ts';

/** An entry of an OCI layout's `index.json`, with the manifests of it that are to be loaded. */
export interface LayoutEntry {
  readonly name: Reference | undefined;
  readonly manifests: readonly Descriptor[];
}

/**
 * Returns the entries of an OCI layout with their manifests for `platforms`. Without platforms, each index gives the manifest
 * for this machine, else its first image. Undefined if the archive is not a layout or lacks one of the entries.
 */
export async function readLayout(
  archive: ArchiveFiles,
  platforms: readonly Platform[],
): Promise<LayoutEntry[] | undefined> {
  const bytes = await readDocument(archive, 'index.json');
  if (!bytes || !(await readDocument(archive, 'oci-layout'))) return undefined;
  const { manifests: listed } = parseIndex(bytes);
  if (listed.length === 0 || !listed.every((descriptor) => isIn(archive, descriptor))) return undefined;
  const entries: LayoutEntry[] = [];
  for (const descriptor of listed) {
    const name = tryParseReference(descriptor.annotations?.['io.containerd.image.name'] ?? '');
    const choose = isIndexType(descriptor.mediaType) ? chooseInIndex : chooseManifest;
    entries.push({ name, manifests: await choose(archive, descriptor, platforms) });
  }
  return entries;
}

function isIn(archive: ArchiveFiles, { digest }: Descriptor): boolean {
  return sizeOf(archive, blobPath(digest)) !== undefined;
}

async function chooseInIndex(
  archive: ArchiveFiles,
  { digest }: Descriptor,
  platforms: readonly Platform[],
): Promise<Descriptor[]> {
  const { manifests } = parseIndex(await archiveSource(archive).document(digest, true));
  // `docker save` keeps the whole index, even if it saves only some of its images.
  const present = manifests.filter((one) => isIn(archive, one) && one.platform?.os !== 'unknown');
  const choice = choosePlatform(present, HOST_PLATFORM) ?? present[0];
  if (!choice) throw invalid(`archive contains no image of the index ${digest}`);
  const chosen: Descriptor[] = [];
  for (const manifest of platforms.length === 0 ? [choice] : new Set([choice, ...present]))
    chosen.push(...(await chooseManifest(archive, manifest, platforms)));
  return chosen;
}

/** Returns the manifest if its image is wanted. INVALID_ARGUMENT or NOT_IMPLEMENTED if it is malformed. */
async function chooseManifest(
  archive: ArchiveFiles,
  manifest: Descriptor,
  platforms: readonly Platform[],
): Promise<Descriptor[]> {
  // Nested indexes are resolved when they are fetched.
  if (isIndexType(manifest.mediaType)) return [manifest];
  const source = archiveSource(archive);
  const { config } = parseManifest(await source.document(manifest.digest, true));
  const platform = manifest.platform ?? parseImageConfig(await source.document(config.digest, false));
  return isWanted(platform, platforms) ? [manifest] : [];
}

/** True if `platforms` is empty or has the image's platform. */
export function isWanted(image: Platform, platforms: readonly Platform[]): boolean {
  return platforms.length === 0 || platforms.some((platform) => isForPlatform(image, platform));
}
