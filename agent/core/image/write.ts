import { rm } from 'node:fs/promises';
import { chainIds, type Digest, EMPTY_DIFF_ID, sha256Of } from '#proto/image/digest.ts';
import { HOST_PLATFORM, type Platform } from '#proto/image/platform.ts';
import { syncToDisk } from '../linux/files/durable.ts';
import { settleBoth } from '../settle-both.ts';
import type { ContentLease } from './content-leases.ts';
import { DiskReserve, throwWriteFailure } from './disk.ts';
import type { ImageStore } from './image-store.ts';
import type { StoredImage } from './image-table.ts';
import type { PackedTree, PackResult } from './jobs/job-context.ts';
import { type Descriptor, type HistoryEntry, type ImageConfig, MEDIA_TYPES, ociLayerOf } from './oci.ts';
import type { RunConfig } from './run-config.ts';

export interface NewImage {
  /** The image to extend; undefined for an image without a base. */
  readonly base: StoredImage | undefined;
  /** The file changes of the new image, if any. */
  readonly layer?: NewLayer | undefined;
  readonly run: RunConfig;
  /** The entry of the instruction that made the image; absent if `earlierHistory` has all entries. */
  readonly history?: Omit<HistoryEntry, 'created' | 'empty_layer'>;
  /** Default: the author in `history`. */
  readonly author?: string;
  /** Entries before `history` for instructions that changed no files and have no image of their own. */
  readonly earlierHistory?: readonly HistoryEntry[];
  /** Marks the image as the result of a build instruction that has this cache key. */
  readonly cacheKey?: string;
  /** The image is only build cache. */
  readonly hidden?: true | undefined;
  /** Protects the new image beyond this call. */
  readonly lease?: ContentLease | undefined;
  /** Creation time; default: now. */
  readonly created?: string | undefined;
  /** Platform of an image without a base; default: that of this machine. */
  readonly platform?: Platform;
  /** The container that the image is committed from. */
  readonly container?: CommittedContainer | undefined;
}

interface CommittedContainer {
  readonly id: string;
  readonly config: RunConfig;
}

/** A new layer. If `stored` is set, the blob is in the store only after that promise has resolved. */
export interface NewLayer {
  readonly diffId: Digest;
  readonly descriptor: Descriptor;
  readonly stored?: Promise<unknown>;
}

export interface LayerTree {
  /** The upper folder of an overlay mount on top of the base image's layers. */
  readonly tree: string;
  /**
   * True: move the tree into the store as the unpacked layer; the tree must be on the store's file system and not be used
   * afterwards. False: writeImage() schedules unpacking in the background.
   */
  readonly adopt: boolean;
  /** Create a layer even if the tree contains no changes. */
  readonly keepEmpty?: boolean;
  /** The tree's archive, if it is packed already. The file is moved or removed. */
  readonly packed?: PackedFile | undefined;
}

export interface PackedFile extends PackedTree {
  readonly file: string;
  /** Only the archive was written. The tree does not have the files, so it cannot be adopted. */
  readonly isAlone?: boolean;
}

/**
 * Creates a layer from a tree and adds it to the lease. Undefined if the tree contains no changes. Pass the layer to
 * writeImage(), which waits for the layer's and the image's disk writes together.
 */
export async function writeLayer(
  store: ImageStore,
  base: StoredImage | undefined,
  { tree, adopt, keepEmpty, packed: known }: LayerTree,
  lease: ContentLease,
  signal?: AbortSignal,
): Promise<NewLayer | undefined> {
  const file = known?.file ?? store.blobs.temporary();
  await using unused = new AsyncDisposableStack();
  unused.defer(() => rm(file, { force: true }));
  const packed = known ?? (await store.pool.run('pack', { tree, target: file, whiteouts: true }, { signal }));
  if (packed.diffId === EMPTY_DIFF_ID && !keepEmpty) return undefined;
  const diffIds = [...(base?.config.rootfs.diff_ids ?? []), packed.diffId];
  lease.add(packed.digest, ...chainIds(diffIds));
  const blob = storeBlob(store, file, packed);
  const unpacked: Promise<unknown> =
    adopt && !known?.isAlone
      ? store.layerStore.adopt(diffIds, tree, packed.contentBytes)
      : blob.then(() => {
          new DiskReserve(store.root).take(packed.contentBytes);
          store.layerStore.addPacked(diffIds, packed.contentBytes);
        });
  const temporary = unused.move();
  const stored = settleBoth(blob, unpacked).finally(() => temporary.disposeAsync());
  stored.catch(() => undefined);
  return { ...layerOf(packed), stored };
}

/** Creates a layer blob from an archive, compressed or not, and adds it to the lease. Does not unpack it. */
export async function writeArchiveLayer(
  store: ImageStore,
  archive: string,
  lease: ContentLease,
  signal?: AbortSignal,
): Promise<NewLayer> {
  const file = store.blobs.temporary();
  try {
    const packed = await store.pool.run('compress', { archive, target: file }, { signal });
    lease.add(packed.digest);
    await storeBlob(store, file, packed);
    return layerOf(packed);
  } finally {
    await rm(file, { force: true });
  }
}

/** Syncs a complete file, which jobs leave unsynced, and moves it into the store. Does nothing if the blob exists. */
export async function storeBlob(
  { blobs }: Pick<ImageStore, 'blobs'>,
  file: string,
  { digest, size }: PackResult,
): Promise<void> {
  if (blobs.has(digest)) return;
  await syncToDisk(file).catch(throwWriteFailure);
  await blobs.adopt(file, digest, size);
}

function layerOf({ diffId, digest, size }: PackResult): NewLayer {
  return { diffId, descriptor: { mediaType: MEDIA_TYPES.ociLayerGzip, digest, size } };
}

/**
 * Writes the config and manifest of an image and adds it to the store. The caller must hold a content lease on the new
 * layer until this returns.
 */
export async function writeImage(store: ImageStore, image: NewImage): Promise<StoredImage> {
  const { base, layer, cacheKey, hidden } = image;
  const created = image.created ?? new Date(store.modules.clock.wallMs()).toISOString();
  const config = configOf(image, created);
  using own = store.lease();
  const lease = image.lease ?? own;
  const configBytes = Buffer.from(JSON.stringify(config));
  const manifest = {
    schemaVersion: 2,
    mediaType: MEDIA_TYPES.ociManifest,
    config: { mediaType: MEDIA_TYPES.ociConfig, digest: sha256Of(configBytes), size: configBytes.length },
    layers: [...(base?.content.layers ?? []).map(ociLayerOf), ...(layer ? [layer.descriptor] : [])],
  };
  const stored = settleBoth(Promise.resolve(layer?.stored), putLeased(store, configBytes, lease));
  const manifestBytes = Buffer.from(JSON.stringify(manifest));
  const [, digest] = await settleBoth(stored, putLeased(store, manifestBytes, lease));
  const added = await store.add({
    manifest: digest,
    // A cache image records no parent, so that it never prevents the removal of its base image.
    ...(base !== undefined && !hidden && { parent: base.id }),
    ...(cacheKey !== undefined && { cacheKey }),
    ...(hidden && { hidden }),
  });
  store.unpackSoon(added);
  return added;
}

/** Stores a document after adding it to the lease, so that garbage collection cannot remove it in between. */
export async function putLeased(store: ImageStore, bytes: Buffer, lease: ContentLease): Promise<Digest> {
  lease.add(sha256Of(bytes));
  return await store.blobs.put(bytes);
}

function configOf(image: NewImage, created: string): ImageConfig {
  const { base, layer, run, history, earlierHistory = [], container, platform = HOST_PLATFORM } = image;
  const from = base?.config;
  const { architecture, os, variant } = from ?? platform;
  const author = image.author ?? history?.author;
  return {
    created,
    ...(author !== undefined && author !== '' && { author }),
    architecture,
    os,
    ...(variant !== undefined && { variant }),
    config: withoutEmptyFields(run),
    rootfs: {
      type: 'layers',
      diff_ids: [...(from?.rootfs.diff_ids ?? []), ...(layer ? [layer.diffId] : [])],
    },
    history: [
      ...(from?.history ?? []),
      ...earlierHistory,
      ...(history ? [{ created, ...history, ...(layer === undefined && { empty_layer: true }) }] : []),
    ],
    ...(container && { container: container.id, container_config: container.config }),
  };
}

/** The fields of an image's container defaults (OCI image-spec, "config", and Docker's additions). */
const RUN_KEYS = [
  'User',
  'ExposedPorts',
  'Env',
  'Entrypoint',
  'Cmd',
  'Volumes',
  'WorkingDir',
  'Labels',
  'StopSignal',
  'StopTimeout',
  'Healthcheck',
  'OnBuild',
  'Shell',
  'ArgsEscaped',
] as const satisfies readonly (keyof RunConfig)[];

/** Removes empty fields and fields that do not belong in an image. */
export function withoutEmptyFields(run: RunConfig): RunConfig {
  const nonEmptyFields = RUN_KEYS.filter((key) => !isEmpty(run[key])).map((key) => [key, run[key]]);
  return Object.fromEntries(nonEmptyFields) as RunConfig;
}

/** True for the values that Go's JSON encoder leaves out of optional fields, except the number 0. */
function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === '' || value === false) return true;
  if (Array.isArray(value)) return value.length === 0;
  return typeof value === 'object' && Object.keys(value).length === 0;
}

export interface CommitOpts {
  readonly base: StoredImage;
  readonly upper: string;
  readonly run: RunConfig;
  readonly author?: string;
  readonly comment?: string;
  /** The command that the container ran. */
  readonly createdBy?: string;
  readonly container?: CommittedContainer;
}

/** `docker commit`: creates an image from the changes of a container. The container's files stay unchanged. */
export async function commit(
  store: ImageStore,
  opts: CommitOpts,
  signal?: AbortSignal,
): Promise<StoredImage> {
  const { base, upper, run, author, comment, createdBy, container } = opts;
  using lease = store.lease(base.id, ...base.chain, ...base.content.layers.map(({ digest }) => digest));
  const layer = await writeLayer(store, base, { tree: upper, adopt: false }, lease, signal);
  const history = {
    ...(author !== undefined && { author }),
    ...(comment !== undefined && { comment }),
    ...(createdBy !== undefined && { created_by: createdBy }),
  };
  return await writeImage(store, { base, layer, run, history, container });
}
