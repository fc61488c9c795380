import { codeOf, ShoalError } from '#proto/base/errors.ts';
import {
  canRunOn,
  configPlatform,
  formatPlatform,
  type Platform,
  samePlatform,
} from '#proto/image/platform.ts';
import { parseReference, type Reference, withDefaultTag } from '#proto/image/reference.ts';
import type { RegistryAuth } from '../engine.ts';
import type { ContentLease } from '../image/content-leases.ts';
import type { ImageStore } from '../image/image-store.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { Images } from '../image/images.ts';
import { cameFromRegistry, findName } from '../image/lookup.ts';
import { isIndexType } from '../image/oci.ts';
import type { ProgressSink } from '../image/progress.ts';
import { sourceOfBlobs } from '../image/transfer/source.ts';
import { writeImage } from '../image/write.ts';

export interface PlatformImageOpts {
  readonly platform: Platform;
  /** Ask the registry for the current version. */
  readonly pull: boolean;
  readonly auth: RegistryAuth | undefined;
  readonly progress: ProgressSink;
  readonly signal: AbortSignal;
}

/**
 * Returns the image with this name for the given platform. The name keeps pointing to the image for this node's platform;
 * images for other platforms are visible only to builds. NOT_FOUND if there is no image for the platform.
 */
export async function imageForPlatform(
  images: Images,
  name: string,
  opts: PlatformImageOpts,
): Promise<StoredImage> {
  const { platform, pull } = opts;
  const { store } = images;
  const known = localImage(images, name);
  if (known && !pull && suitsPlatform(known, platform)) return known;
  const named = known && findName(store.table, name);
  const isLocal = known !== undefined && !(named && cameFromRegistry(store.table, named));
  if (isLocal) {
    if (!named || !isIndexType(named.target.mediaType)) throw noImage(name, platform, known);
    return await images.fetchForBuild(named.target, { ...opts, source: sourceOfBlobs(store.blobs) });
  }
  const reference = withDefaultTag(parseReference(name));
  // Without `pull`, fetch by the local image's digest, so that all platforms get one version even if the tag has moved.
  const version = named && !pull ? { ...reference, digest: named.target.digest } : reference;
  return await registryImage(images, name, version, opts);
}

/** Returns the image that the registry has for a platform. Only builds see it, and no name of this node changes. */
export async function registryImage(
  images: Images,
  name: string,
  version: Reference,
  opts: PlatformImageOpts & { readonly isForProject?: boolean },
): Promise<StoredImage> {
  const { platform, auth, signal } = opts;
  const { store, registries } = images;
  const found = await registries.resolve(version, auth, signal, { stored: store.blobs });
  const source = opts.isForProject ? images.proofs.demandedOf(version, found.source) : found.source;
  const image = await images.fetchForBuild(found.root.descriptor, { ...opts, source });
  if (suitsPlatform(image, platform)) return image;
  throw noImage(name, platform, image);
}

/** True if a machine of this platform can run the image. */
export function suitsPlatform({ config }: StoredImage, platform: Platform): boolean {
  return canRunOn(configPlatform(config), platform);
}

/** Returns the image, or a hidden copy whose configuration names the platform. A platform without a variant keeps the image's. */
export async function withPlatform(
  store: ImageStore,
  image: StoredImage,
  platform: Platform,
  lease: ContentLease,
): Promise<StoredImage> {
  const { variant: _, ...config } = image.config;
  if (samePlatform(configPlatform(platform.variant ? image.config : config), platform)) return image;
  const { config: run = {}, created, author = '' } = config;
  const base = { ...image, config: { ...config, ...platform } };
  return await writeImage(store, { base, run, created, author, hidden: true, lease });
}

function noImage(name: string, platform: Platform, { config }: StoredImage): ShoalError {
  const found = formatPlatform(configPlatform(config));
  return new ShoalError(
    'NOT_FOUND',
    `image ${name} is for ${found}, and there is none for ${formatPlatform(platform)}: use an image for both, or build it with --platform`,
  );
}

/** Returns the image of this node with this name or id; undefined if there is none. */
export function localImage(
  { store }: { readonly store: Pick<ImageStore, 'find'> },
  name: string,
): StoredImage | undefined {
  try {
    return store.find(name);
  } catch (error) {
    if (codeOf(error) === 'NOT_FOUND') return undefined;
    throw error;
  }
}
