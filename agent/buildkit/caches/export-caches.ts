import { type Digest, sha256Of } from '#proto/image/digest.ts';
import { parseReference, withDefaultTag } from '#proto/image/reference.ts';
import { CACHE_CONFIG_TYPE, cacheDocumentOf } from '../../core/build/cache/cache-document.ts';
import type { InstructionResults } from '../../core/build/instruction-results.ts';
import { singleChunk } from '../../core/image/blobs.ts';
import type { ContentLease } from '../../core/image/content-leases.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import type { Images } from '../../core/image/images.ts';
import { type Descriptor, MEDIA_TYPES, ociLayerOf } from '../../core/image/oci.ts';
import type { PortableInstruction } from '../../core/image/portable-instruction.ts';
import { putLeased } from '../../core/image/write.ts';
import { pushBlobs } from '../../core/registry/push.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { Vertex } from '../builds/vertex.ts';
import { ClientContent } from '../exporters/client-content.ts';
import type { ExporterResponse } from '../exporters/image-exporter.ts';
import { imageOptionsOf, isOn } from '../exporters/image-options.ts';
import { compressedLayer, type VariantModules } from '../exporters/image-variant.ts';
import { credentialsFor } from '../session/credentials.ts';
import type { ClientSession } from '../session/sessions.ts';
import { attributeOf, type CacheOption } from './cache-options.ts';
import { INLINE_CACHE_KEY } from './import-caches.ts';

interface Place {
  readonly build: BuildRecord;
  readonly session: ClientSession;
}

/** The results of a build that `--cache-to` can export. */
export interface CacheableResult {
  readonly images: readonly StoredImage[];
  readonly instructions: Pick<InstructionResults, 'images'>;
}

/** A document with its descriptor. */
interface Document extends Descriptor {
  readonly bytes: Buffer;
}

/** A build cache in the form of an image: its config describes the instructions. */
interface CacheImage {
  readonly layers: readonly Descriptor[];
  readonly config: Document;
  readonly manifest: Document;
}

/** Writes the instructions of a build to the caches of `--cache-to`, except inline caches (see withInlineCache). */
export async function exportCaches(
  place: Place,
  options: readonly CacheOption[],
  result: CacheableResult,
  images: Images,
): Promise<ExporterResponse> {
  let response: ExporterResponse = {};
  for (const option of options.filter(({ type }) => type !== 'inline')) {
    const title = option.type === 'local' ? 'client directory' : 'registry';
    const work = (vertex: Vertex): Promise<ExporterResponse> =>
      exportCache({ ...place, vertex }, option, result, images);
    try {
      response = { ...response, ...(await place.build.show(`exporting cache to ${title}`, work)) };
    } catch (error) {
      if (place.build.signal.aborted || !isOn(option.attrs, 'ignore-error')) throw error;
    }
  }
  return response;
}

async function exportCache(
  { build, session, vertex }: Place & { readonly vertex: Vertex },
  option: CacheOption,
  result: CacheableResult,
  images: Images,
): Promise<ExporterResponse> {
  const { signal } = build;
  const { store, registries } = images;
  using lease = store.lease();
  const { layers, config, manifest } = await cacheImageOf(option, result, { store, lease, signal });
  if (option.type === 'local') {
    const target = new ClientContent(session, `local:${attributeOf(option, 'dest')}`, signal);
    for (const layer of layers) await target.write(layer, store.blobs.stream(layer.digest));
    for (const document of [config, manifest]) await target.write(document, singleChunk(document.bytes));
  } else {
    const reference = withDefaultTag(parseReference(attributeOf(option, 'ref')));
    const auth = await credentialsFor(session, reference.domain, signal);
    const client = await registries.pushTo(reference, auth, signal, isOn(option.attrs, 'registry.insecure'));
    const opts = { auth, progress: vertex.transfer, signal };
    await pushBlobs(layers, { reference, client }, opts, { store, ...images.transfers });
    await client.upload(config, config.bytes, { signal });
    await client.putManifest(reference.tag ?? '', manifest.bytes, manifest.mediaType, signal);
  }
  const { mediaType, digest, size } = manifest;
  return { 'cache.manifest': JSON.stringify({ mediaType, digest, size }) };
}

async function cacheImageOf(
  { attrs }: CacheOption,
  { images, instructions }: CacheableResult,
  modules: VariantModules,
): Promise<CacheImage> {
  const chosen = instructionsFor(instructions, attrs['mode'] === 'max' ? 'max' : 'min', images);
  const options = imageOptionsOf(attrs, undefined);
  const written = new Map<Digest, Descriptor>();
  for (const layer of ownLayers(chosen))
    written.set(layer.digest, await compressedLayer(layer, options, modules));
  const layers = [...written.values()];
  const recorded = await portable(chosen, modules.store, written);
  const config = documentOf(cacheDocumentOf(recorded), CACHE_CONFIG_TYPE);
  const mediaType = MEDIA_TYPES.ociManifest;
  const { bytes: _, ...descriptor } = config;
  return {
    layers,
    config,
    manifest: documentOf({ schemaVersion: 2, mediaType, config: descriptor, layers }, mediaType),
  };
}

function documentOf(content: object, mediaType: string): Document {
  const bytes = Buffer.from(JSON.stringify(content));
  return { mediaType, digest: sha256Of(bytes), size: bytes.length, bytes };
}

/**
 * Returns a copy of the image whose config contains the cache of its instructions: `--cache-to type=inline`. The lease protects
 * the copy from garbage collection until it has a name.
 */
export async function withInlineCache(
  image: StoredImage,
  instructions: CacheableResult['instructions'],
  store: ImageStore,
  lease: ContentLease,
): Promise<StoredImage> {
  const { records } = cacheDocumentOf(await portable(instructionsFor(instructions, 'min', [image]), store));
  // Each instruction's layers are a prefix of the image's layers, so the records' layer indexes also fit the image manifest.
  const cache = Buffer.from(JSON.stringify(records)).toString('base64');
  const before = JSON.parse((await store.blobs.read(image.id)).toString()) as object;
  const config = documentOf({ ...before, [INLINE_CACHE_KEY]: cache }, MEDIA_TYPES.ociConfig);
  const { bytes, ...descriptor } = config;
  await putLeased(store, bytes, lease);
  const manifest = documentOf({ ...image.content, config: descriptor }, image.manifest.mediaType);
  lease.add(descriptor.digest);
  return await store.add({ manifest: await putLeased(store, manifest.bytes, lease), hidden: true });
}

type Results = Pick<InstructionResults, 'images'>;

/** `max`: all instructions of a build. `min`: those whose layers are in one of its images. */
type CacheMode = 'min' | 'max';

/** Returns the instructions of a build that a cache of this mode contains. */
function instructionsFor(
  { images }: Results,
  mode: CacheMode,
  results: readonly StoredImage[],
): [key: string, image: StoredImage][] {
  const layers = new Set(results.flatMap(({ chain }) => chain));
  return [...images].filter(([, { chain }]) => mode === 'max' || chain.every((id) => layers.has(id)));
}

/** Returns the layers that instructions have made, without those of base images, which builds pull anyway. */
export function ownLayers(instructions: readonly (readonly [string, StoredImage])[]): Descriptor[] {
  const layers = new Map<Digest, Descriptor>();
  for (const [, { config, content }] of instructions) {
    // The history of an instruction's result has one entry for each layer that an instruction has made.
    const own = content.layers.slice(content.layers.length - (config.history?.length ?? 0));
    for (const layer of own) layers.set(layer.digest, ociLayerOf(layer));
  }
  return [...layers.values()];
}

/** Converts instructions to the form that other machines can use. `written` maps layer digests to the exported layers. */
async function portable(
  instructions: readonly (readonly [string, StoredImage])[],
  { blobs }: Pick<ImageStore, 'blobs'>,
  written: ReadonlyMap<Digest, Descriptor> = new Map(),
): Promise<PortableInstruction[]> {
  return await Promise.all(
    instructions.map(async ([key, { id, content }]) => ({
      key,
      config: (await blobs.read(id)).toString(),
      layers: content.layers.map((layer) => written.get(layer.digest) ?? ociLayerOf(layer)),
    })),
  );
}
