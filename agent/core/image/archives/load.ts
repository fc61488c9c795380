import { invalid, ShoalError } from '#proto/base/errors.ts';
import { chainIds, type Digest, hexOf, shortId } from '#proto/image/digest.ts';
import { configPlatform, formatPlatform, type Platform } from '#proto/image/platform.ts';
import { familiarName, type Reference, tryParseReference, withDefaultTag } from '#proto/image/reference.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import type { ContentLease } from '../content-leases.ts';
import type { ImageStore } from '../image-store.ts';
import type { StoredImage } from '../image-table.ts';
import { type Descriptor, MEDIA_TYPES, parseImageConfig } from '../oci.ts';
import type { ProgressSink } from '../progress.ts';
import { Fetcher } from '../transfer/fetcher.ts';
import { type NewLayer, putLeased, writeArchiveLayer } from '../write.ts';
import { type ArchiveFiles, archiveSource, readDocument, readJson, sizeOf } from './archive-files.ts';
import { ImageBatch } from './image-batch.ts';
import { isWanted, type LayoutEntry, readLayout } from './layout.ts';
import { extractArchive, spoolToFile } from './spool.ts';
import { maybeTakeBlob } from './take-blob.ts';

export interface LoadOpts {
  /** Load only the images for these platforms. Default: all images, and of each index one. */
  readonly platforms?: readonly Platform[];
  readonly progress: ProgressSink;
  readonly signal?: AbortSignal | undefined;
}

/** An image from an archive, with its names in the archive. */
export interface LoadedImage {
  readonly image: StoredImage;
  readonly names: readonly Reference[];
  /** The index that the names refer to, if several platforms were loaded. */
  readonly target?: Descriptor;
}

interface Archive extends ArchiveFiles {
  readonly store: ImageStore;
  readonly batch: ImageBatch;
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
  await file[Symbol.asyncDispose]();
  using batch = new ImageBatch(store);
  const archive = { store, batch, root: tree.path, opts };
  const loaded = await batch.rollBackOnFailure(() => loadAll(archive));
  for (const { image, names, target } of loaded) {
    for (const name of names) await store.setName(name, { image, ...(target && { target }) });
    store.event('load', image.id, { name: image.id });
  }
  return loaded;
}

async function loadAll(archive: Archive): Promise<LoadedImage[]> {
  const { platforms = [] } = archive.opts;
  const legacy = parseArchiveManifest(await readJson(archive, 'manifest.json'));
  const layout = await readLayout(archive, platforms).catch((error: unknown) => {
    // Docker reads only manifest.json, so tools get away with a malformed layout beside it.
    if (legacy.length === 0) throw error;
  });
  const loaded = layout
    ? await loadLayout(archive, layout, legacy)
    : await loadDockerArchive(archive, legacy);
  if (loaded.length > 0) return loaded;
  throw new ShoalError(
    'NOT_FOUND',
    `archive contains no image for ${platforms.map(formatPlatform).join(' or ')}`,
  );
}

/** Returns the lines that `docker load` prints. */
export function loadedLines(loaded: readonly LoadedImage[]): string[] {
  return loaded.flatMap(({ image, names }) =>
    names.length === 0
      ? [`Loaded image ID: ${image.id}`]
      : names.map((name) => `Loaded image: ${familiarName(withDefaultTag(name))}`),
  );
}

async function loadLayout(
  archive: Archive,
  entries: readonly LayoutEntry[],
  legacy: readonly ManifestEntry[],
): Promise<LoadedImage[]> {
  const found = new Map<Digest, LoadedImage>();
  for (const { name, manifests } of entries) {
    const [image, ...others] = await fetchVariants(archive, manifests, name !== undefined);
    if (!image) continue;
    const target = others.length > 0 ? await writeIndex(archive, [image, ...others]) : undefined;
    const key = target?.digest ?? image.id;
    const known = found.get(key)?.names ?? namesInManifest(legacy, image.id);
    const isNew = name && !known.some((one) => familiarName(one) === familiarName(name));
    found.set(key, { image, names: isNew ? [...known, name] : known, ...(target && { target }) });
  }
  return [...found.values()];
}

/** Fetches the images of one entry. If it has a name, lists show only the first; the name's index refers to the others. */
async function fetchVariants(
  archive: Archive,
  manifests: readonly Descriptor[],
  isNamed: boolean,
): Promise<StoredImage[]> {
  const { store, batch, opts } = archive;
  const maybeStore = (layer: Descriptor): Promise<boolean> =>
    maybeTakeBlob(store, archive, layer, opts.signal);
  const source = { ...archiveSource(archive), maybeStore };
  const from = { source, signal: opts.signal, progress: loadingProgress(opts) };
  const images: StoredImage[] = [];
  for (const manifest of manifests) {
    const isHidden = isNamed && images.length > 0;
    const image = await new Fetcher(store).fetch(manifest, {
      ...from,
      ...(isHidden && { forBuild: { hidden: true } }),
    });
    batch.add(image);
    images.push(image);
  }
  return images;
}

/** Writes an index of only the loaded images, so that the name offers no platform that other nodes cannot fetch. */
async function writeIndex(
  { store, batch: { lease } }: Archive,
  images: readonly StoredImage[],
): Promise<Descriptor> {
  const mediaType = MEDIA_TYPES.ociIndex;
  const manifests = images.map(({ manifest, config }) => ({ ...manifest, platform: configPlatform(config) }));
  const bytes = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, manifests }));
  return { mediaType, digest: await putLeased(store, bytes, lease), size: bytes.length };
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
    if (!image) continue;
    archive.batch.add(image);
    const names = entry.tags.map(tryParseReference).filter((name) => name !== undefined);
    loaded.push({ image, names });
  }
  return loaded;
}

/** Undefined if the image is for an unwanted platform. */
async function loadDockerImage(archive: Archive, entry: ManifestEntry): Promise<StoredImage | undefined> {
  const { store } = archive;
  using lease = store.lease();
  const bytes = await readDocument(archive, entry.config);
  if (!bytes) throw invalid(`archive does not contain ${entry.config}`);
  const parsed = parseImageConfig(bytes);
  if (!isWanted(parsed, archive.opts.platforms ?? [])) return undefined;
  const diffIds = parsed.rootfs.diff_ids;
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

/** One image in the `manifest.json` of a `docker save` archive. */
export interface ManifestEntry {
  /** Path of the image config in the archive. */
  readonly config: string;
  /** Names as written in the archive; they may be invalid references. */
  readonly tags: readonly string[];
  /** Paths of the layers in the archive, base first. */
  readonly layers: readonly string[];
}

/**
 * Reads a `manifest.json`. Returns an empty list if the file is missing (`document` is undefined). INVALID_ARGUMENT if
 * it has another structure.
 */
export function parseArchiveManifest(document: unknown): ManifestEntry[] {
  if (document === undefined || document === null) return [];
  if (!Array.isArray(document)) throw invalidManifest('must be a list');
  return document.map(entryOf);
}

function entryOf(item: unknown, index: number): ManifestEntry {
  const { Config: config, RepoTags: tags, Layers: layers } = (item ?? {}) as Record<string, unknown>;
  if (typeof config !== 'string') throw invalidManifest(`entry ${index} has no Config`);
  return {
    config,
    tags: texts(tags, `RepoTags of entry ${index}`),
    layers: texts(layers, `Layers of entry ${index}`),
  };
}

function texts(list: unknown, what: string): string[] {
  if (list === undefined || list === null) return [];
  if (Array.isArray(list) && list.every((text) => typeof text === 'string')) return list;
  throw invalidManifest(`${what} must be a list of strings`);
}

function invalidManifest(what: string): ShoalError {
  return invalid(`manifest.json in the archive: ${what}`);
}
