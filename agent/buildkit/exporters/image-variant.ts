import { rm } from 'node:fs/promises';
import { chainIds, type Digest } from '#proto/image/digest.ts';
import { configPlatform, formatPlatform } from '#proto/image/platform.ts';
import type { ContentLease } from '../../core/image/content-leases.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import type { CompressArgs, LayerCompression } from '../../core/image/jobs/pack.ts';
import {
  type Descriptor,
  dockerLayerOf,
  type ImageConfig,
  MEDIA_TYPES,
  ociLayerOf,
} from '../../core/image/oci.ts';
import { putLeased, storeBlob } from '../../core/image/write.ts';
import type { Annotation, AnnotationPlace, ImageOptions } from './image-options.ts';

export interface VariantModules {
  readonly store: ImageStore;
  /** Protects the written blobs from garbage collection until the image has a name. */
  readonly lease: ContentLease;
  readonly signal: AbortSignal;
}

interface Layer {
  readonly diffId: Digest;
  readonly descriptor: Descriptor;
}

const LAYER_TYPES: Readonly<Record<LayerCompression, string>> = {
  gzip: MEDIA_TYPES.ociLayerGzip,
  zstd: MEDIA_TYPES.ociLayerZstd,
  uncompressed: MEDIA_TYPES.ociLayer,
};

/**
 * Applies the export options to an image. The result has a new manifest, and also a new image id if timestamps change.
 * `isOwn` returns true for layers that the build made, false for layers of base images.
 */
export async function imageWithOptions(
  image: StoredImage,
  options: ImageOptions,
  isOwn: (layer: Digest) => boolean,
  modules: VariantModules,
): Promise<StoredImage> {
  const { store, lease } = modules;
  const before = image.content.layers.map((descriptor, index): Layer => {
    return { diffId: image.config.rootfs.diff_ids[index] as Digest, descriptor: ociLayerOf(descriptor) };
  });
  const layers: Layer[] = [];
  for (const layer of before)
    layers.push(await layerFor(layer, options, isOwn(layer.descriptor.digest), modules));
  const config = await configFor(image, layers, options, modules);
  const types = options.isDockerType
    ? { config: MEDIA_TYPES.dockerConfig, manifest: MEDIA_TYPES.dockerManifest, layer: dockerLayerOf }
    : { config: MEDIA_TYPES.ociConfig, manifest: MEDIA_TYPES.ociManifest, layer: ociLayerOf };
  const annotations = annotationsFor('manifest', options.annotations, image.config);
  const content = {
    schemaVersion: 2 as const,
    mediaType: types.manifest,
    config: { ...config, mediaType: types.config },
    layers: layers.map(({ descriptor }) => types.layer(descriptor)),
    ...(annotations && { annotations }),
  };
  const manifest = await putLeased(store, Buffer.from(JSON.stringify(content)), lease);
  lease.add(config.digest, ...chainIds(layers.map(({ diffId }) => diffId)));
  return await store.add({ manifest, hidden: true });
}

/** Returns the annotations for one manifest, index or descriptor; undefined if it has none. */
export function annotationsFor(
  place: AnnotationPlace,
  annotations: readonly Annotation[],
  config?: ImageConfig,
): Record<string, string> | undefined {
  const own = config && formatPlatform(configPlatform(config));
  const found = annotations.filter(
    ({ place: at, platform }) => at === place && (platform === undefined || platform === own),
  );
  return found.length === 0 ? undefined : Object.fromEntries(found.map(({ key, value }) => [key, value]));
}

/** Returns a layer of the build with the compression that the options specify. */
export async function compressedLayer(
  descriptor: Descriptor,
  options: ImageOptions,
  modules: VariantModules,
): Promise<Descriptor> {
  return (await layerFor({ diffId: descriptor.digest, descriptor }, options, true, modules)).descriptor;
}

async function layerFor(
  layer: Layer,
  { compression, level, isForced, epoch, rewriteTimes }: ImageOptions,
  isOwn: boolean,
  modules: VariantModules,
): Promise<Layer> {
  const { mediaType } = layer.descriptor;
  const wanted = LAYER_TYPES[compression ?? 'gzip'];
  const isCompressed = isOwn || isForced;
  const isOther =
    isCompressed && (level !== undefined || (compression !== undefined && wanted !== mediaType));
  const isRewritten = isOwn && rewriteTimes;
  if (!isOther && !isRewritten) return layer;
  return await writeAgain(layer, wanted, modules, {
    compression: compression ?? 'gzip',
    ...(level !== undefined && { level }),
    ...(isRewritten && epoch !== undefined && { mtimeMax: epoch }),
  });
}

async function writeAgain(
  { descriptor }: Layer,
  mediaType: string,
  { store, lease, signal }: VariantModules,
  how: Omit<CompressArgs, 'archive' | 'target'>,
): Promise<Layer> {
  const target = store.blobs.temporary();
  try {
    const args = { archive: store.blobs.path(descriptor.digest), target, ...how };
    const packed = await store.pool.run('compress', args, { signal });
    const { diffId, digest, size } = packed;
    lease.add(digest);
    await storeBlob(store, target, packed);
    return { diffId, descriptor: { mediaType, digest, size } };
  } finally {
    await rm(target, { force: true });
  }
}

/**
 * Returns the descriptor of the image's config. With `epoch`, first unpacks the rewritten layers and writes a config with
 * that time.
 */
async function configFor(
  image: StoredImage,
  layers: readonly Layer[],
  { epoch }: ImageOptions,
  { store, lease, signal }: VariantModules,
): Promise<Descriptor> {
  if (epoch === undefined) return image.content.config;
  const diffIds = layers.map(({ diffId }) => diffId);
  lease.add(...chainIds(diffIds));
  for (const [index, { descriptor }] of layers.entries())
    await store.layerStore.unpack(diffIds.slice(0, index + 1), store.blobs.path(descriptor.digest), {
      signal,
    });
  const before = JSON.parse((await store.blobs.read(image.id)).toString()) as ImageConfig;
  const upTo = (time: string | undefined): string =>
    new Date(Math.min(epoch * 1000, Date.parse(time ?? '') || epoch * 1000))
      .toISOString()
      .replace('.000Z', 'Z');
  const config = {
    ...before,
    created: upTo(undefined),
    history: (before.history ?? []).map((entry) => ({ ...entry, created: upTo(entry.created) })),
    rootfs: { ...before.rootfs, diff_ids: diffIds },
  };
  const bytes = Buffer.from(JSON.stringify(config));
  return {
    mediaType: MEDIA_TYPES.ociConfig,
    digest: await putLeased(store, bytes, lease),
    size: bytes.length,
  };
}
