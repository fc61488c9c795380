import { ShoalError } from '#proto/base/errors.ts';
import type { Platform } from '#proto/image/platform.ts';
import { choosePlatform, configPlatform, formatPlatform, isForPlatform } from '#proto/image/platform.ts';
import type { ImageStore } from './image-store.ts';
import { type ImageName, readImage, type StoredImage } from './image-table.ts';
import { findName } from './lookup.ts';
import type { Descriptor, ImageManifest } from './oci.ts';

/*
 * The variants of an image: the manifests, one for each platform, in the index that its name refers to. An image without an
 * index is its own only variant.
 */

export interface Variant {
  readonly manifest: Descriptor;
  readonly platform: Platform;
  /** Undefined if this node lacks the manifest. */
  readonly content: ImageManifest | undefined;
}

/** A variant whose config and layers are on this node. */
export interface AvailableVariant extends Variant {
  readonly content: ImageManifest;
}

/** The platform of index entries that are not images, such as attestations. */
const UNKNOWN: Platform = { architecture: 'unknown', os: 'unknown' };

/** Returns the name whose target describes the image: the name that the user gave, else one that refers to an index. */
export function describingName(
  { table }: ImageStore,
  image: StoredImage,
  nameOrId = '',
): ImageName | undefined {
  const given = nameOrId === '' ? undefined : findName(table, nameOrId);
  return given ?? table.namesOf(image.id).find(({ entries }) => entries.length > 0);
}

/** Returns the variants that a name of the image refers to, including those that this node lacks. */
export function variantsOf(image: StoredImage, name: ImageName | undefined): Variant[] {
  const platform = configPlatform(image.config);
  if (!name || name.entries.length === 0)
    return [{ manifest: name?.target ?? image.manifest, platform, content: (name ?? image).content }];
  return name.entries.map(({ descriptor, content }) => ({
    manifest: descriptor,
    platform: descriptor.platform ?? (descriptor.digest === name.manifest ? platform : UNKNOWN),
    content,
  }));
}

export function isAvailable({ blobs }: ImageStore, variant: Variant): variant is AvailableVariant {
  const { content } = variant;
  return (
    content !== undefined && [content.config, ...content.layers].every(({ digest }) => blobs.has(digest))
  );
}

export function isImageVariant({ platform }: Variant): boolean {
  return platform.os !== UNKNOWN.os;
}

/** Returns the variants on this node that are images. */
export function availableVariants(
  store: ImageStore,
  image: StoredImage,
  name: ImageName | undefined,
): AvailableVariant[] {
  return variantsOf(image, name)
    .filter(isImageVariant)
    .filter((variant) => isAvailable(store, variant));
}

/** Returns the variant for exactly this platform. NOT_FOUND if there is none. */
export function exactVariant(
  variants: readonly AvailableVariant[],
  wanted: Platform,
  nameOrId: string,
): AvailableVariant {
  const found = variants.find(({ platform }) => isForPlatform(platform, wanted));
  if (found) return found;
  const platforms = variants.map(({ platform }) => formatPlatform(platform)).join(', ');
  throw new ShoalError(
    'NOT_FOUND',
    `image with reference ${nameOrId} was found but its platform (${platforms}) does not match the specified platform (${formatPlatform(wanted)})`,
  );
}

/**
 * Finds an image, and with `platform` the best of its variants that this platform can run. The variant need not be in the
 * image table. NOT_FOUND if this node has none.
 */
export async function findForPlatform(
  store: ImageStore,
  nameOrId: string,
  platform: Platform | undefined,
): Promise<StoredImage> {
  const image = store.find(nameOrId);
  if (!platform) return image;
  const variants = availableVariants(store, image, describingName(store, image, nameOrId));
  const offers = variants.map((variant) => ({ ...variant.manifest, platform: variant.platform }));
  const { digest, mediaType } =
    choosePlatform(offers, platform) ?? exactVariant(variants, platform, nameOrId).manifest;
  const read = await readImage(store.blobs, digest, { mediaType });
  return { ...store.table.get(read.id), ...read };
}
