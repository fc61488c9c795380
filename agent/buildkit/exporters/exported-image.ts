import { invalid } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import { configPlatform } from '#proto/image/platform.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import { type Descriptor, MEDIA_TYPES } from '../../core/image/oci.ts';
import { putLeased } from '../../core/image/write.ts';
import type { ImageOptions } from './image-options.ts';
import { annotationsFor, imageWithOptions, type VariantModules } from './image-variant.ts';

/** What a build exports: one image, or an index with an image for each platform. */
export interface ExportedImage {
  /** The image for this node's platform, else the first one. */
  readonly image: StoredImage;
  /** The manifest of the image, or the index. */
  readonly target: Descriptor;
  readonly all: readonly StoredImage[];
}

export interface BuiltImages {
  /** The image for this node's platform, else the first one. */
  readonly image: StoredImage;
  /** One image for each platform, if there are several. */
  readonly variants: readonly StoredImage[];
  /** True for layers that the build made, false for those of base images. */
  isOwn(layer: Digest): boolean;
}

/** Writes the images of a build with the export options applied, and an index if there are several images. */
export async function exportedImageOf(
  { image, variants, isOwn }: BuiltImages,
  options: ImageOptions,
  modules: VariantModules,
): Promise<ExportedImage> {
  const images = variants.length > 0 ? variants : [image];
  const all: StoredImage[] = [];
  for (const one of images)
    all.push(isPlain(options) ? one : await imageWithOptions(one, options, isOwn, modules));
  const main = all[Math.max(0, images.indexOf(image))] as StoredImage;
  const target = variants.length > 0 ? await writeIndex(all, options, modules) : targetOf(main, options);
  return { image: main, target, all };
}

function isPlain({ compression, level, isDockerType, annotations, epoch }: ImageOptions): boolean {
  const isCompressed = compression !== undefined || level !== undefined;
  return !isCompressed && !isDockerType && annotations.length === 0 && epoch === undefined;
}

function targetOf({ manifest, config }: StoredImage, { annotations }: ImageOptions): Descriptor {
  const index = annotations.find(({ place }) => place.startsWith('index'));
  if (index)
    throw invalid(`annotation-${index.place}.${index.key}: an image for a single platform has no index`);
  return annotated(manifest, annotationsFor('manifest-descriptor', annotations, config));
}

async function writeIndex(
  images: readonly StoredImage[],
  { annotations, isDockerType }: ImageOptions,
  { store, lease }: VariantModules,
): Promise<Descriptor> {
  const mediaType = isDockerType ? MEDIA_TYPES.dockerList : MEDIA_TYPES.ociIndex;
  const manifests = images.map(({ manifest: { mediaType: type, digest, size }, config }) => {
    const descriptor = { mediaType: type, digest, size, platform: configPlatform(config) };
    return annotated(descriptor, annotationsFor('manifest-descriptor', annotations, config));
  });
  const index = { schemaVersion: 2, mediaType, manifests };
  const bytes = Buffer.from(JSON.stringify(annotated(index, annotationsFor('index', annotations))));
  const target = { mediaType, digest: await putLeased(store, bytes, lease), size: bytes.length };
  return annotated(target, annotationsFor('index-descriptor', annotations));
}

function annotated<T extends object>(document: T, annotations: Record<string, string> | undefined): T {
  return annotations ? { ...document, annotations } : document;
}
