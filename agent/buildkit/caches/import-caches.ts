import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import { choosePlatform, type Platform } from '#proto/image/platform.ts';
import { parseReference, withDefaultTag } from '#proto/image/reference.ts';
import {
  CACHE_CONFIG_TYPE,
  type CacheDocument,
  instructionsIn,
  layersOfImage,
} from '../../core/build/cache/cache-document.ts';
import { type ImportedCache, ImportedCaches } from '../../core/build/cache/imported-caches.ts';
import { localImage } from '../../core/build/platform-images.ts';
import type { Images } from '../../core/image/images.ts';
import { findName } from '../../core/image/lookup.ts';
import { isIndexType, manifestTypeOf, parseIndex, parseManifest } from '../../core/image/oci.ts';
import { type ContentSource, sourceOfBlobs } from '../../core/image/transfer/source.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import { ClientContent } from '../exporters/client-content.ts';
import { isOn } from '../exporters/image-options.ts';
import { credentialsFor } from '../session/credentials.ts';
import type { ClientSession } from '../session/sessions.ts';
import { attributeOf, type CacheOption } from './cache-options.ts';

interface Place {
  readonly build: BuildRecord;
  readonly session: ClientSession;
  /** The platforms that the build is for. */
  readonly platforms: readonly Platform[];
  /** The build of a project takes no cache from the node's images. */
  readonly project: string | undefined;
}

/** Key of a cache inside an image config, as in BuildKit. */
export const INLINE_CACHE_KEY = 'moby.buildkit.cache.v0';

/**
 * Reads the caches of `--cache-from`; undefined if none is usable. An unusable cache never fails the build: the client
 * only shows the reason.
 */
export async function importCaches(
  place: Place,
  options: readonly CacheOption[],
  images: Images,
): Promise<ImportedCaches | undefined> {
  const { build } = place;
  const found: ImportedCache[] = [];
  for (const option of options) {
    const name = option.attrs['ref'] ?? option.attrs['src'] ?? '';
    try {
      await build.show(`importing cache manifest from ${name}`, async (vertex) => {
        const caches = await readCaches(place, option, images);
        found.push(...caches);
        if (caches.length === 0)
          warn(build, vertex.digest, `build cache ${name} was written by another builder: ignored`);
      });
    } catch {
      build.signal.throwIfAborted();
    }
  }
  const onFailure = (error: unknown): void =>
    warn(build, '', `build cache: a step is not used: ${messageOf(error)}`);
  return found.length === 0
    ? undefined
    : new ImportedCaches(found, { images, signal: build.signal, onFailure });
}

function warn({ log }: BuildRecord, vertex: string, text: string): void {
  log.add({ warnings: [{ vertex, level: 1, short: Buffer.from(text) }] });
}

/** Returns the caches of an option, one for each platform; none if another builder wrote them. */
async function readCaches(
  { build, session, platforms, project }: Place,
  option: CacheOption,
  images: Images,
): Promise<ImportedCache[]> {
  const { signal } = build;
  if (option.type === 'local') {
    const source = new ClientContent(session, `local:${attributeOf(option, 'src')}`, signal);
    return await cachesIn(await source.document(attributeOf(option, 'digest')), source, platforms);
  }
  const name = attributeOf(option, 'ref');
  const known = project === undefined ? localImage(images, name) : undefined;
  if (known) {
    const { blobs, table } = images.store;
    const { digest } = findName(table, name)?.target ?? known.manifest;
    return await cachesIn(await blobs.read(digest), sourceOfBlobs(blobs), platforms, (one) => blobs.has(one));
  }
  const reference = withDefaultTag(parseReference(name));
  const auth = await credentialsFor(session, reference.domain, signal);
  const isInsecure = isOn(option.attrs, 'registry.insecure');
  const { root, source } = await images.registries.resolve(reference, auth, signal, {
    isInsecure,
    stored: images.store.blobs,
  });
  const caches = await cachesIn(root.bytes, source, platforms);
  if (project === undefined) return caches;
  return caches.map(({ instructions }) => ({
    instructions,
    source: images.proofs.demandedOf(reference, source),
  }));
}

/**
 * Returns the caches in a manifest or index: a separate cache image, or the inline cache of each platform's image. An
 * index in BuildKit's own cache format is ignored. `isHere` returns whether an image of the index can be read.
 */
async function cachesIn(
  bytes: Uint8Array,
  source: ContentSource,
  platforms: readonly Platform[],
  isHere: (digest: Digest) => boolean = () => true,
): Promise<ImportedCache[]> {
  if (!isIndexType(manifestTypeOf(bytes, undefined))) return await cacheIn(bytes, source);
  const { manifests } = parseIndex(bytes);
  if (manifests.some(({ mediaType }) => mediaType === CACHE_CONFIG_TYPE)) return [];
  const found = manifests.filter(({ digest }) => isHere(digest));
  const images = new Set(platforms.flatMap((platform) => choosePlatform(found, platform) ?? []));
  if (images.size === 0)
    throw new ShoalError('NOT_FOUND', 'the image has no cache for the platforms of this build');
  const caches: ImportedCache[] = [];
  for (const { digest } of images)
    caches.push(...(await cacheIn(await source.document(digest, true), source)));
  return caches;
}

async function cacheIn(bytes: Uint8Array, source: ContentSource): Promise<ImportedCache[]> {
  const { config, layers } = parseManifest(bytes);
  const document = JSON.parse(Buffer.from(await source.document(config.digest, false)).toString()) as object;
  if (config.mediaType !== CACHE_CONFIG_TYPE) return inlineCache(document, layers, source);
  const instructions = instructionsIn(document as CacheDocument);
  return instructions ? [{ instructions, source }] : [];
}

function inlineCache(
  config: object,
  layers: Parameters<typeof layersOfImage>[0],
  source: ContentSource,
): ImportedCache[] {
  const packed = (config as Record<string, unknown>)[INLINE_CACHE_KEY];
  if (typeof packed !== 'string') throw new ShoalError('NOT_FOUND', 'the image contains no build cache');
  const records = JSON.parse(Buffer.from(packed, 'base64').toString()) as CacheDocument['records'];
  const instructions = instructionsIn({ layers: layersOfImage(layers), records });
  return instructions ? [{ instructions, source }] : [];
}
