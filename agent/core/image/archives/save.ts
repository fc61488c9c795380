import { invalid } from '#proto/base/errors.ts';
import { algorithmOf, type Digest, hexOf } from '#proto/image/digest.ts';
import type { Platform } from '#proto/image/platform.ts';
import { familiarName, parseReference, repositoryOf } from '#proto/image/reference.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import type { ImageStore } from '../image-store.ts';
import type { ImageName, StoredImage } from '../image-table.ts';
import { createdMs } from '../list.ts';
import { findName, isIdOf } from '../lookup.ts';
import { type Descriptor, MEDIA_TYPES } from '../oci.ts';
import { isDigestName, repositoryOfName } from '../remove.ts';
import { availableVariants, describingName, exactVariant } from '../variants.ts';

type Content = Pick<StoredImage, 'manifest' | 'content'>;

/** An image and the names that an archive gives it. */
export interface SavedImage {
  readonly image: Content;
  /** For a multi-platform image: `target` is its index, and `all` has the images of that index that are saved. */
  readonly target?: Descriptor;
  readonly all?: readonly Content[];
  /** Complete names with tags. */
  readonly names: readonly string[];
  /** Modification time of its files in the archive, in seconds since the epoch; default: 0. */
  readonly mtime?: number;
}

/**
 * `docker save`: streams an archive that is an OCI layout and also has a `manifest.json` for older programs. An image
 * selected by id is saved without names; a repository without a tag is saved with all its tags. `platforms` selects among
 * the variants of each image. Throws NOT_FOUND before the stream starts.
 */
export function saveImages(
  store: ImageStore,
  wanted: readonly string[],
  platforms: readonly Platform[] = [],
): AsyncGenerator<Uint8Array> {
  if (wanted.length === 0) throw invalid('no images were named');
  const found = wanted.flatMap((name) => {
    const tags = tagsOfRepository(store, name).map((tag) => tag.name);
    return (tags.length > 0 ? tags : [name]).map((one) => savedImage(store, one, platforms));
  });
  for (const name of wanted) store.event('save', name, { name });
  const byContent = Map.groupBy(found, ({ image, target }) => (target ?? image.content.config).digest);
  const images = [...byContent.values()].map((same) => ({
    ...(same[0] as SavedImage),
    names: [...new Set(same.flatMap(({ names }) => names))],
  }));
  return archiveOfImages(store, images);
}

function savedImage(store: ImageStore, nameOrId: string, platforms: readonly Platform[]): SavedImage {
  const image = store.find(nameOrId);
  const named = isIdOf(image, nameOrId) ? undefined : findName(store.table, nameOrId);
  const saved = {
    image,
    names: named && !isDigestName(named) ? [named.name] : [],
    mtime: createdMs(image) / 1000,
  };
  const name = describingName(store, image, nameOrId);
  const variants = availableVariants(store, image, name);
  const all = [...new Set(platforms.map((platform) => exactVariant(variants, platform, nameOrId)))];
  return { ...saved, image: all[0] ?? image, ...(name && all.length > 1 && { target: name.target, all }) };
}

/** Returns all tags of a repository if `name` has no tag; otherwise an empty list. */
function tagsOfRepository(store: ImageStore, name: string): ImageName[] {
  if (/^(sha256:)?[0-9a-f]{64}$/.test(name)) return [];
  const reference = parseReference(name);
  if (reference.tag !== undefined || reference.digest !== undefined) return [];
  return store.table
    .names()
    .filter((named) => !isDigestName(named) && repositoryOfName(named) === repositoryOf(reference));
}

/**
 * Streams an OCI layout with these images. `isLegacy` adds the `manifest.json` that Docker's older programs read.
 */
export async function* archiveOfImages(
  store: ImageStore,
  images: readonly SavedImage[],
  isLegacy = true,
): AsyncGenerator<Uint8Array> {
  using lease = store.lease();
  const mtimes = new Map(
    images.flatMap((saved) => contentOf(saved).map((digest) => [digest, saved.mtime ?? 0])),
  );
  const digests = [...mtimes.keys()];
  lease.add(...digests);
  yield headerOf({ ...EMPTY_FILE_ENTRY, name: 'blobs', type: 'directory', mode: 0o755 });
  for (const algorithm of new Set(digests.map(algorithmOf))) {
    yield headerOf({ ...EMPTY_FILE_ENTRY, name: `blobs/${algorithm}`, type: 'directory', mode: 0o755 });
  }
  for (const [digest, mtime] of mtimes) {
    const size = store.blobs.size(digest) ?? 0;
    yield headerOf({ ...EMPTY_FILE_ENTRY, name: pathOf(digest), size, mtime });
    yield* store.blobs.stream(digest);
    yield paddingOf(size);
  }
  yield documentEntry('index.json', indexOf(images));
  if (isLegacy) yield documentEntry('manifest.json', images.map(legacyEntry));
  yield documentEntry('oci-layout', { imageLayoutVersion: '1.0.0' });
  yield TAR_END;
}

function contentOf({ image, target, all = [image] }: SavedImage): Digest[] {
  const content = all.flatMap(({ manifest, content: { config, layers } }) => [manifest, config, ...layers]);
  return [...content, ...(target ? [target] : [])].map(({ digest }) => digest);
}

function indexOf(images: readonly SavedImage[]): object {
  const manifests = images.flatMap(({ image, target = image.manifest, names }) => {
    if (names.length === 0) return [target];
    return names.map((name) => ({
      ...target,
      annotations: {
        ...target.annotations,
        'io.containerd.image.name': name,
        'org.opencontainers.image.ref.name': parseReference(name).tag ?? '',
      },
    }));
  });
  return { schemaVersion: 2, mediaType: MEDIA_TYPES.ociIndex, manifests };
}

function legacyEntry({ image, names }: SavedImage): object {
  return {
    Config: pathOf(image.content.config.digest),
    RepoTags: names.length === 0 ? null : names.map((name) => familiarName(parseReference(name))),
    Layers: image.content.layers.map(({ digest }) => pathOf(digest)),
  };
}

function pathOf(digest: Digest): string {
  return `blobs/${algorithmOf(digest)}/${hexOf(digest)}`;
}

function documentEntry(name: string, document: object): Buffer {
  const bytes = Buffer.from(JSON.stringify(document));
  return Buffer.concat([
    headerOf({ ...EMPTY_FILE_ENTRY, name, size: bytes.length }),
    bytes,
    paddingOf(bytes.length),
  ]);
}
