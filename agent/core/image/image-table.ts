import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { chainIds, type Digest } from '#proto/image/digest.ts';
import { configPlatform, type Platform } from '#proto/image/platform.ts';
import { replaceFile } from '../linux/files/durable.ts';
import type { BlobStore } from './blobs.ts';
import { readIfExists, throwWriteFailure } from './disk.ts';
import {
  type Descriptor,
  type ImageConfig,
  type ImageManifest,
  indexPlatforms,
  isIndexType,
  MEDIA_TYPES,
  parseImageConfig,
  parseIndex,
  parseManifest,
} from './oci.ts';

/** An image in the store. All its blobs are there; `ImageStore.unpacked` waits for the folders of its layers. */
export interface StoredImage {
  /** Image id in the Engine API: the digest of the image config. */
  readonly id: Digest;
  readonly config: ImageConfig;
  /** The manifest that the image was pulled, loaded or built with. */
  readonly manifest: Descriptor;
  readonly content: ImageManifest;
  /** Chain ids of the unpacked layers, base first. */
  readonly chain: readonly Digest[];
  /** Id of the image that the previous build instruction produced. */
  readonly parent?: Digest;
  /** Hash of the build instruction and its inputs. An instruction with the same key can reuse this image. */
  readonly cacheKey?: string;
  /** The image is only build cache and never listed. Not set for the classic builder's instructions, which `images -a` shows. */
  readonly hidden?: true;
  /** End of the last build that used this instruction, and the number of such builds. Absent for other images. */
  readonly usedAtMs?: number;
  readonly useCount?: number;
  /**
   * The image was removed while a container still uses it. It is hidden from lists and deleted after its last
   * container.
   */
  readonly removed?: true;
}

/** An image name and the target it referred to when it was set. */
export interface ImageName {
  /** Complete name with registry: `docker.io/library/busybox:latest`, or with `@digest`. */
  readonly name: string;
  /** Descriptor of the manifest or index that the name refers to. */
  readonly target: Descriptor;
  readonly image: Digest;
  /**
   * Digest of the manifest through which this name reaches the image. Other manifests of the same image may have
   * differently compressed layers.
   */
  readonly manifest: Digest;
  readonly content: ImageManifest;
  /** The platforms that the target has images for. */
  readonly platforms: readonly Platform[];
  /** The manifests that the target lists, if it is an index. */
  readonly entries: readonly IndexEntry[];
  readonly taggedAtMs: number;
  /** Description of the node that this tag was copied from. */
  readonly copiedFrom?: string;
}

/**
 * An image that the cluster uses and no registry has. Like a name, it protects the content of its target; unlike a name, it
 * is not listed, and users cannot remove it. `name` is the digest of the target.
 */
export interface KeptImage extends ImageName {
  /** Text for users, such as `service web`. */
  readonly usedBy: string;
}

/** A manifest in an index. It has `content` if it is on this node; the name then protects its blobs. */
export interface IndexEntry {
  readonly descriptor: Descriptor;
  readonly content?: ImageManifest;
}

export interface ImageTableModules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly blobs: BlobStore;
  readonly log: Log;
}

/**
 * Annotations in index.json. Containerd also uses `io.containerd.image.name`; the `shoal.*` annotations are private.
 */
const ANNOTATION = {
  name: 'io.containerd.image.name',
  refName: 'org.opencontainers.image.ref.name',
  image: 'shoal.image',
  manifest: 'shoal.manifest',
  parent: 'shoal.parent',
  cacheKey: 'shoal.cache-key',
  taggedAt: 'shoal.tagged-at-ms',
  copiedFrom: 'shoal.copied-from',
  hidden: 'shoal.hidden',
  usedAt: 'shoal.used-at-ms',
  useCount: 'shoal.use-count',
  removed: 'shoal.removed',
  keptFor: 'shoal.kept-for',
} as const;

/** Delay before a `changeSoon` change is saved, so that the write does not slow down the response to the client. */
const SAVE_AFTER_MS = 500;

interface Row {
  readonly target: Descriptor;
  readonly annotations: Readonly<Record<string, string>>;
}

interface Groups {
  readonly namesByImage: ReadonlyMap<Digest, readonly ImageName[]>;
  readonly imagesByParent: ReadonlyMap<Digest | undefined, readonly StoredImage[]>;
}

/**
 * The images of the store and their names, saved in the `index.json` of the OCI layout with one entry for each name,
 * each kept image and each image without a name. Each change replaces the file atomically.
 */
export class ImageTable {
  readonly #file: string;
  readonly #modules: ImageTableModules;
  readonly #images = new Map<Digest, StoredImage>();
  readonly #names = new Map<string, ImageName>();
  readonly #kept = new Map<Digest, KeptImage>();
  /** Computed on demand after each change, so that listing all images takes linear time. */
  #groups: Groups | undefined;
  #changes = 0;
  /** Sequence number of the last change that must survive a crash. */
  #lasting = 0;
  #written = 0;
  /** Cancels the timer of the next save in the background. */
  #cancelTimer: (() => void) | undefined;
  #writing: Promise<void> | undefined;

  private constructor(root: string, modules: ImageTableModules) {
    this.#file = join(root, 'index.json');
    this.#modules = modules;
  }

  /** Reads the table. Entries with missing content are dropped with a warning in the log. */
  static async open(root: string, modules: ImageTableModules): Promise<ImageTable> {
    await replaceFile(join(root, 'oci-layout'), JSON.stringify({ imageLayoutVersion: '1.0.0' })).catch(
      throwWriteFailure,
    );
    const table = new ImageTable(root, modules);
    const text = await readIfExists(table.#file);
    if (text === undefined) return table;
    for (const descriptor of (JSON.parse(text) as { manifests: Descriptor[] }).manifests) {
      const { annotations = {}, ...target } = descriptor;
      await table.#load({ target, annotations });
    }
    return table;
  }

  async #load({ target, annotations }: Row): Promise<void> {
    try {
      const manifest = annotations[ANNOTATION.manifest] ?? target.digest;
      const image = await this.#read(
        manifest,
        target.digest === manifest ? target.mediaType : undefined,
        annotations,
      );
      this.#images.set(image.id, image);
      const usedBy = annotations[ANNOTATION.keptFor];
      const name = usedBy === undefined ? annotations[ANNOTATION.name] : target.digest;
      const taggedAtMs = Number(annotations[ANNOTATION.taggedAt] ?? 0);
      if (name === undefined) return;
      const { id, content } = image;
      const platforms = await platformsOf(this.#modules.blobs, target, image);
      const entries = await indexEntries(this.#modules.blobs, target);
      const copiedFrom = annotations[ANNOTATION.copiedFrom];
      const entry = { name, target, image: id, manifest, content, platforms, entries, taggedAtMs };
      if (usedBy === undefined) this.#names.set(name, { ...entry, ...(copiedFrom && { copiedFrom }) });
      else this.#kept.set(name, { ...entry, usedBy });
    } catch (err) {
      this.#modules.log.warn('image dropped: content is missing or damaged', { digest: target.digest, err });
    }
  }

  async #read(
    digest: Digest,
    mediaType: string | undefined,
    annotations: Row['annotations'],
  ): Promise<StoredImage> {
    const [parent, cacheKey] = [annotations[ANNOTATION.parent], annotations[ANNOTATION.cacheKey]];
    const [usedAt, useCount] = [annotations[ANNOTATION.usedAt], annotations[ANNOTATION.useCount]];
    return await readImage(this.#modules.blobs, digest, {
      ...(mediaType !== undefined && { mediaType }),
      ...(parent !== undefined && { parent }),
      ...(cacheKey !== undefined && { cacheKey }),
      ...(annotations[ANNOTATION.hidden] !== undefined && { hidden: true as const }),
      ...(usedAt !== undefined && { usedAtMs: Number(usedAt) }),
      ...(useCount !== undefined && { useCount: Number(useCount) }),
      ...(annotations[ANNOTATION.removed] !== undefined && { removed: true as const }),
    });
  }

  images(): StoredImage[] {
    return [...this.#images.values()];
  }

  get(id: Digest): StoredImage | undefined {
    return this.#images.get(id);
  }

  names(): ImageName[] {
    return [...this.#names.values()];
  }

  name(full: string): ImageName | undefined {
    return this.#names.get(full);
  }

  /** Returns the names of an image in alphabetical order. */
  namesOf(id: Digest): ImageName[] {
    return (this.#grouped().namesByImage.get(id) ?? []).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  kept(): KeptImage[] {
    return [...this.#kept.values()];
  }

  /** Returns the users for which the image is kept, as text; undefined if it is not kept. */
  keptFor(id: Digest): string | undefined {
    return this.#kept.values().find(({ image }) => image === id)?.usedBy;
  }

  children(id: Digest): StoredImage[] {
    return (this.#grouped().imagesByParent.get(id) ?? []).filter(({ removed }) => removed === undefined);
  }

  #grouped(): Groups {
    this.#groups ??= {
      namesByImage: Map.groupBy(this.#names.values(), ({ image }) => image),
      imagesByParent: Map.groupBy(this.#images.values(), ({ parent }) => parent),
    };
    return this.#groups;
  }

  /**
   * Changes the table in memory at once and resolves when the change is saved. If saving fails, the change is undone.
   */
  async change(apply: (edit: TableEdit) => void): Promise<void> {
    const undo = this.#apply(apply);
    this.#lasting = this.#changes;
    try {
      await this.#save(this.#changes);
    } catch (error) {
      for (const step of undo.reverse()) step();
      this.#groups = undefined;
      throw error;
    }
  }

  /**
   * Changes the table in memory at once and saves it after a delay. Use it for changes that may be lost in a crash. If
   * saving fails, the next save includes the change.
   */
  changeSoon(apply: (edit: TableEdit) => void): void {
    this.#apply(apply);
    this.#cancelTimer ??= this.#modules.clock.timer(SAVE_AFTER_MS, () => {
      this.saved().catch((err: unknown) => {
        this.#modules.log.warn('image table not saved: trying again with its next change', { err });
      });
    });
  }

  /** Returns functions that undo the change. */
  #apply(apply: (edit: TableEdit) => void): (() => void)[] {
    const undo: (() => void)[] = [];
    apply({
      put: (image) => undo.push(replaceEntry(this.#images, image.id, image)),
      putName: (name) => undo.push(replaceEntry(this.#names, name.name, name)),
      removeName: (name) => undo.push(replaceEntry(this.#names, name, undefined)),
      putKept: (kept) => undo.push(replaceEntry(this.#kept, kept.name, kept)),
      removeKept: (digest) => undo.push(replaceEntry(this.#kept, digest, undefined)),
      remove: (id) => undo.push(replaceEntry(this.#images, id, undefined)),
    });
    this.#groups = undefined;
    this.#changes += 1;
    return undo;
  }

  /** Saves all changes so far. */
  async saved(): Promise<void> {
    await this.#save(this.#changes);
  }

  /** Resolves when all changes so far are saved, except those made with `changeSoon`. */
  async lastingSaved(): Promise<void> {
    await this.#save(this.#lasting);
  }

  /**
   * Saves the table until change number `upTo` is on disk. Changes made during a write are saved together by the next
   * one.
   */
  async #save(upTo: number): Promise<void> {
    while (this.#written < upTo) {
      this.#writing ??= this.#write().finally(() => {
        this.#writing = undefined;
      });
      await this.#writing;
    }
  }

  async #write(): Promise<void> {
    const changes = this.#changes;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    const rows = [...this.#rows(), ...this.#keptRows()];
    const manifests = rows.map(({ target, annotations }) => ({ ...target, annotations }));
    await replaceFile(
      this.#file,
      JSON.stringify({ schemaVersion: 2, mediaType: MEDIA_TYPES.ociIndex, manifests }, undefined, 1),
    ).catch(throwWriteFailure);
    this.#written = changes;
  }

  #rows(): Row[] {
    return this.images().flatMap((image) => {
      const annotations = annotationsOf(image);
      const names = this.namesOf(image.id);
      if (names.length === 0) return [{ target: image.manifest, annotations }];
      return names.map(({ name, target, manifest, taggedAtMs, copiedFrom }) => ({
        target,
        annotations: {
          ...annotations,
          [ANNOTATION.name]: name,
          [ANNOTATION.refName]: name.slice(Math.max(name.lastIndexOf(':'), name.indexOf('@')) + 1),
          [ANNOTATION.manifest]: manifest,
          [ANNOTATION.taggedAt]: String(taggedAtMs),
          ...(copiedFrom && { [ANNOTATION.copiedFrom]: copiedFrom }),
        },
      }));
    });
  }

  #keptRows(): Row[] {
    return this.kept().flatMap(({ target, image: id, manifest, usedBy }) => {
      const image = this.get(id);
      const own = { [ANNOTATION.manifest]: manifest, [ANNOTATION.keptFor]: usedBy };
      return image === undefined ? [] : { target, annotations: { ...annotationsOf(image), ...own } };
    });
  }
}

/** Sets or deletes a map entry and returns a function that undoes this, unless a later change replaced the entry. */
function replaceEntry<T>(map: Map<string, T>, key: string, value: T | undefined): () => void {
  const before = map.get(key);
  setOrDelete(map, key, value);
  return () => {
    if (map.get(key) === value) setOrDelete(map, key, before);
  };
}

function setOrDelete<T>(map: Map<string, T>, key: string, value: T | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

export interface TableEdit {
  put(image: StoredImage): void;
  putName(name: ImageName): void;
  removeName(name: string): void;
  putKept(kept: KeptImage): void;
  removeKept(digest: Digest): void;
  remove(id: Digest): void;
}

function annotationsOf(image: StoredImage): Record<string, string> {
  return {
    [ANNOTATION.image]: image.id,
    [ANNOTATION.manifest]: image.manifest.digest,
    ...(image.parent !== undefined && { [ANNOTATION.parent]: image.parent }),
    ...(image.cacheKey !== undefined && { [ANNOTATION.cacheKey]: image.cacheKey }),
    ...(image.hidden && { [ANNOTATION.hidden]: 'true' }),
    ...(image.usedAtMs !== undefined && { [ANNOTATION.usedAt]: String(image.usedAtMs) }),
    ...(image.useCount !== undefined && { [ANNOTATION.useCount]: String(image.useCount) }),
    ...(image.removed && { [ANNOTATION.removed]: 'true' }),
  };
}

/** Returns the platforms of a name's target: those listed in an index, or the platform of a single image. */
export async function platformsOf(
  blobs: BlobStore,
  target: Descriptor,
  image: StoredImage,
): Promise<readonly Platform[]> {
  if (!isIndexType(target.mediaType)) return [configPlatform(image.config)];
  return indexPlatforms(await blobs.read(target.digest));
}

/** Returns the manifests that an index lists; none if the target is not an index. */
export async function indexEntries(blobs: BlobStore, target: Descriptor): Promise<IndexEntry[]> {
  if (!isIndexType(target.mediaType)) return [];
  const entries = parseIndex(await blobs.read(target.digest)).manifests.map(async (descriptor) =>
    blobs.has(descriptor.digest) && !isIndexType(descriptor.mediaType)
      ? { descriptor, content: parseManifest(await blobs.read(descriptor.digest)) }
      : { descriptor },
  );
  return await Promise.all(entries);
}

/** Returns the digests of all blobs that a name protects from garbage collection. */
export function blobsOfName({ target, manifest, content, entries }: ImageName): Digest[] {
  const listed = entries.flatMap(({ descriptor, content: one }) =>
    one ? [descriptor, one.config, ...one.layers] : [],
  );
  return [manifest, ...[target, content.config, ...content.layers, ...listed].map(({ digest }) => digest)];
}

/** Reads an image by the digest of its manifest. NOT_FOUND if a document is missing. */
export async function readImage(
  blobs: BlobStore,
  digest: Digest,
  more: { mediaType?: string } & Partial<
    Omit<StoredImage, 'id' | 'config' | 'content' | 'manifest' | 'chain'>
  >,
): Promise<StoredImage> {
  const { mediaType, ...rest } = more;
  const bytes = await blobs.read(digest);
  const content = parseManifest(bytes);
  const config = parseImageConfig(await blobs.read(content.config.digest));
  if (config.rootfs.diff_ids.length !== content.layers.length) {
    throw invalid(
      `manifest ${digest} has ${content.layers.length} layers, its config ${config.rootfs.diff_ids.length}`,
    );
  }
  return {
    id: content.config.digest,
    config,
    content,
    manifest: {
      mediaType: mediaType ?? content.mediaType ?? MEDIA_TYPES.ociManifest,
      digest,
      size: bytes.length,
    },
    chain: chainIds(config.rootfs.diff_ids),
    ...rest,
  };
}
