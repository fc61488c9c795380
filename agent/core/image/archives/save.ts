import { invalid } from '#proto/base/errors.ts';
import { algorithmOf, type Digest, hexOf } from '../digest.ts';
import type { ImageStore } from '../image-store.ts';
import type { ImageName, StoredImage } from '../image-table.ts';
import { findName, isIdOf } from '../lookup.ts';
import { type Descriptor, MEDIA_TYPES } from '../oci.ts';
import { familiarName, parseReference, repositoryOf } from '../reference.ts';
import { isDigestName, repositoryOfName } from '../remove.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '../tar/writer.ts';

/** An image and the names that an archive gives it. */
export interface SavedImage {
  readonly image: StoredImage;
  /** For a multi-platform image: `target` is its index, and `all` has the images of that index. */
  readonly target?: Descriptor;
  readonly all?: readonly StoredImage[];
  /** Complete names with tags. */
  readonly names: readonly string[];
}

/**
 * `docker save`: streams an archive that is an OCI layout and also has a `manifest.json` for older programs. An image
 * selected by id is saved without names; a repository without a tag is saved with all its tags. Throws NOT_FOUND before
 * the stream starts.
 */
export function saveImages(store: ImageStore, wanted: readonly string[]): AsyncGenerator<Uint8Array> {
  const images = imagesOf(store, wanted);
  return archiveOfImages(store, images);
}

function imagesOf(store: ImageStore, wanted: readonly string[]): SavedImage[] {
  if (wanted.length === 0) throw invalid('no images were named');
  const saved = new Map<Digest, SavedImage>();
  for (const name of wanted) {
    const repository = tagsOfRepository(store, name);
    if (repository.length > 0) for (const tag of repository) put(saved, store.find(tag.image), [tag]);
    else {
      const image = store.find(name);
      const named = isIdOf(image, name) ? undefined : findName(store.table, name);
      put(saved, image, named && !isDigestName(named) ? [named] : []);
    }
    store.event('save', name, { name });
  }
  return [...saved.values()];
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

function put(saved: Map<Digest, SavedImage>, image: StoredImage, names: readonly ImageName[]): void {
  const known = saved.get(image.id)?.names ?? [];
  saved.set(image.id, { image, names: [...new Set([...known, ...names.map(({ name }) => name)])] });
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
  const digests = new Set(images.flatMap(contentOf));
  lease.add(...digests);
  yield headerOf({ ...EMPTY_FILE_ENTRY, name: 'blobs', type: 'directory', mode: 0o755 });
  for (const algorithm of new Set([...digests].map(algorithmOf))) {
    yield headerOf({ ...EMPTY_FILE_ENTRY, name: `blobs/${algorithm}`, type: 'directory', mode: 0o755 });
  }
  for (const digest of digests) {
    const size = store.blobs.size(digest) ?? 0;
    yield headerOf({ ...EMPTY_FILE_ENTRY, name: pathOf(digest), size });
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
    Config: pathOf(image.id),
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
