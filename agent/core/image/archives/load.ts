import { lstatSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { invalid } from '#proto/base/errors.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import { chunksOf } from '../blobs.ts';
import type { ContentLease } from '../content-leases.ts';
import { algorithmOf, chainIds, type Digest, hexOf, isDigest, shortId } from '../digest.ts';
import type { ImageStore } from '../image-store.ts';
import type { StoredImage } from '../image-table.ts';
import {
  type Descriptor,
  DOCUMENT_BYTES_MAX,
  isIndexType,
  MEDIA_TYPES,
  type Platform,
  parseImageConfig,
  parseIndex,
} from '../oci.ts';
import { choosePlatform, HOST_PLATFORM } from '../platform.ts';
import type { ProgressSink } from '../progress.ts';
import { familiarName, type Reference, tryParseReference, withDefaultTag } from '../reference.ts';
import { Fetcher } from '../transfer/fetcher.ts';
import type { ContentSource } from '../transfer/source.ts';
import { type NewLayer, putLeased, writeArchiveLayer } from '../write.ts';
import { type ManifestEntry, parseArchiveManifest } from './docker-manifest.ts';
import { ImageBatch } from './image-batch.ts';
import { extractArchive, spoolToFile } from './spool.ts';

export interface LoadOpts {
  readonly platform?: Platform | undefined;
  readonly progress: ProgressSink;
  readonly signal?: AbortSignal | undefined;
}

/** An image from an archive, with its names in the archive. */
export interface LoadedImage {
  readonly image: StoredImage;
  readonly names: readonly Reference[];
}

interface Archive {
  readonly store: ImageStore;
  readonly batch: ImageBatch;
  readonly root: string;
  readonly opts: LoadOpts;
}

/**
 * `docker load`: loads the images of an OCI layout or of a `docker save` archive of any version. Each image is verified
 * before the store lists it. INVALID_ARGUMENT for any other archive.
 */
export async function loadImages(
  store: ImageStore,
  body: AsyncIterable<Uint8Array>,
  opts: LoadOpts,
): Promise<LoadedImage[]> {
  await using file = await spoolToFile(store, body, opts.signal);
  await using tree = await extractArchive(store, file.path, opts.signal);
  using batch = new ImageBatch(store);
  const archive = { store, batch, root: tree.path, opts };
  const loaded = await batch.rollBackOnFailure(() => loadAll(archive));
  for (const { image, names } of loaded) {
    for (const name of names) await store.setName(name, { image });
    store.event('load', image.id, { name: image.id });
  }
  return loaded;
}

async function loadAll(archive: Archive): Promise<LoadedImage[]> {
  const legacy = parseArchiveManifest(await readJson(archive, 'manifest.json'));
  const index = await indexOf(archive);
  return index ? await loadLayout(archive, index, legacy) : await loadDockerArchive(archive, legacy);
}

/** Returns the lines that `docker load` prints. */
export function loadedLines(loaded: readonly LoadedImage[]): string[] {
  return loaded.flatMap(({ image, names }) =>
    names.length === 0
      ? [`Loaded image ID: ${image.id}`]
      : names.map((name) => `Loaded image: ${familiarName(withDefaultTag(name))}`),
  );
}

/**
 * Returns the manifests listed in `index.json`; undefined if the archive is not an OCI layout or lacks one of these
 * manifests.
 */
async function indexOf(archive: Archive): Promise<Descriptor[] | undefined> {
  const bytes = await readDocument(archive, 'index.json');
  if (!bytes || !(await readDocument(archive, 'oci-layout'))) return undefined;
  const { manifests } = parseIndex(bytes);
  const isHere = ({ digest }: Descriptor): boolean => sizeOf(archive, blobPath(digest)) !== undefined;
  return manifests.length > 0 && manifests.every(isHere) ? [...manifests] : undefined;
}

async function loadLayout(
  archive: Archive,
  manifests: readonly Descriptor[],
  legacy: readonly ManifestEntry[],
): Promise<LoadedImage[]> {
  const { store, opts } = archive;
  const fetcher = new Fetcher(store);
  const source = archiveSource(archive);
  const found = new Map<Digest, { image: StoredImage; names: Reference[] }>();
  for (const descriptor of await resolveIndexes(archive, manifests)) {
    const image = await fetcher.fetch(descriptor, {
      source,
      signal: opts.signal,
      progress: loadingProgress(opts),
    });
    archive.batch.add(image);
    const entry = found.get(image.id) ?? { image, names: namesInManifest(legacy, image.id) };
    const name = tryParseReference(descriptor.annotations?.['io.containerd.image.name'] ?? '');
    if (name && !entry.names.some((known) => familiarName(known) === familiarName(name)))
      entry.names.push(name);
    found.set(image.id, entry);
  }
  return [...found.values()];
}

/** Replaces each index by its manifest for the requested platform. The manifest takes over the index's image name. */
async function resolveIndexes(archive: Archive, manifests: readonly Descriptor[]): Promise<Descriptor[]> {
  const plain: Descriptor[] = [];
  for (const descriptor of manifests) {
    if (!isIndexType(descriptor.mediaType)) plain.push(descriptor);
    else {
      const bytes = await readDocument(archive, blobPath(descriptor.digest));
      const wanted = archive.opts.platform ?? HOST_PLATFORM;
      const choice = bytes && choosePlatform(parseIndex(bytes).manifests, wanted);
      if (!choice) throw invalid(`no image for this platform in ${descriptor.digest}`);
      plain.push({ ...choice, ...(descriptor.annotations && { annotations: descriptor.annotations }) });
    }
  }
  return plain;
}

function namesInManifest(legacy: readonly ManifestEntry[], id: Digest): Reference[] {
  const entry = legacy.find(({ config }) => config.replace(/\.json$/, '').endsWith(hexOf(id)));
  return (entry?.tags ?? []).map(tryParseReference).filter((name) => name !== undefined);
}

async function loadDockerArchive(
  archive: Archive,
  entries: readonly ManifestEntry[],
): Promise<LoadedImage[]> {
  if (entries.length === 0) throw invalid('archive does not contain a manifest.json, nor an OCI layout');
  const loaded: LoadedImage[] = [];
  for (const entry of entries) {
    const image = await loadDockerImage(archive, entry);
    archive.batch.add(image);
    const names = entry.tags.map(tryParseReference).filter((name) => name !== undefined);
    loaded.push({ image, names });
  }
  return loaded;
}

async function loadDockerImage(archive: Archive, entry: ManifestEntry): Promise<StoredImage> {
  const { store } = archive;
  using lease = store.lease();
  const bytes = await readDocument(archive, entry.config);
  if (!bytes) throw invalid(`archive does not contain ${entry.config}`);
  const diffIds = parseImageConfig(bytes).rootfs.diff_ids;
  const files = entry.layers;
  if (files.length !== diffIds.length) {
    throw invalid(
      `invalid manifest, layers length mismatch: expected ${diffIds.length}, got ${files.length}`,
    );
  }
  lease.add(...chainIds(diffIds));
  const layers: Descriptor[] = [];
  for (const [index, file] of files.entries()) {
    const layer = await loadLayer(archive, file, diffIds.slice(0, index + 1), lease);
    layers.push(layer.descriptor);
  }
  const config = {
    mediaType: MEDIA_TYPES.ociConfig,
    digest: await putLeased(store, bytes, lease),
    size: bytes.length,
  };
  const manifest = { schemaVersion: 2, mediaType: MEDIA_TYPES.ociManifest, config, layers };
  return await store.add({ manifest: await putLeased(store, Buffer.from(JSON.stringify(manifest)), lease) });
}

async function loadLayer(
  archive: Archive,
  file: string,
  diffIds: readonly Digest[],
  lease: ContentLease,
): Promise<NewLayer> {
  const { store, root, opts } = archive;
  const size = sizeOf(archive, file);
  if (size === undefined) throw invalid(`archive does not contain ${file}`);
  const layer = await writeArchiveLayer(store, pathInRoot(root, file), lease, opts.signal);
  const wanted = diffIds.at(-1) as Digest;
  if (layer.diffId !== wanted)
    throw invalid(`invalid diffID for layer: expected "${wanted}", got "${layer.diffId}"`);
  await store.layerStore.unpack(diffIds, store.blobs.path(layer.descriptor.digest), { signal: opts.signal });
  opts.progress({ id: shortId(wanted), status: 'Loading layer', current: size, total: size });
  return layer;
}

/** `docker load` shows one progress bar for each layer, filled while the layer is unpacked. */
function loadingProgress({ progress }: LoadOpts): ProgressSink {
  return (line) => {
    if (line.status === 'Extracting') progress({ ...line, status: 'Loading layer' });
  };
}

function archiveSource(archive: Archive): ContentSource {
  return {
    async document(digest) {
      const bytes = await readDocument(archive, blobPath(digest));
      if (!bytes) throw invalid(`archive does not contain ${digest}`);
      return bytes;
    },
    blob(digest, start) {
      const path = blobPath(digest);
      if (sizeOf(archive, path) === undefined) throw invalid(`archive does not contain ${digest}`);
      return Promise.resolve(chunksOf(pathInRoot(archive.root, path), start));
    },
  };
}

function blobPath(digest: Digest): string {
  return isDigest(digest) ? `blobs/${algorithmOf(digest)}/${hexOf(digest)}` : '';
}

async function readJson(archive: Archive, path: string): Promise<unknown> {
  const bytes = await readDocument(archive, path);
  if (!bytes) return undefined;
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch (error) {
    throw invalid(`${path} in the archive is not valid JSON`, { cause: error });
  }
}

/** Returns a file of the archive; undefined if the archive does not have it. */
async function readDocument(archive: Archive, path: string): Promise<Buffer | undefined> {
  const size = sizeOf(archive, path);
  if (size === undefined) return undefined;
  if (size > DOCUMENT_BYTES_MAX) throw invalid(`${path} exceeds the size limit for documents`);
  return await readFile(pathInRoot(archive.root, path));
}

/**
 * Returns the size of a regular file in the archive; undefined for anything else. Symbolic links are resolved within
 * the archive's root.
 */
function sizeOf({ root }: Archive, path: string): number | undefined {
  try {
    const stats = lstatSync(pathInRoot(root, path));
    return stats.isFile() ? stats.size : undefined;
  } catch {
    return undefined;
  }
}
