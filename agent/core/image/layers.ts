import { createHash, randomUUID } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { assert } from '#proto/base/assert.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { chainIds, type Digest } from '#proto/image/digest.ts';
import { syncFileSystem } from '../linux/sys.ts';
import { moveToTrash, uniquePath } from './disk.ts';
import type { WorkPool } from './jobs/pool.ts';
import { SingleFlight } from './transfer/single-flight.ts';

/** An unpacked layer, identified together with the layers below it. */
export interface Layer {
  readonly chainId: Digest;
  readonly diffId: Digest;
  /** Folder name of the layer. Short, because overlay mount options are limited in length. */
  readonly name: string;
  /** Total size of the layer's files in bytes. */
  readonly size: number;
}

export interface LayerModules {
  readonly pool: Pick<WorkPool, 'run'>;
  readonly log: Log;
  /** Called when a new layer needs a `sync` call. */
  readonly onUnsynced: () => void;
}

export interface UnpackOpts {
  readonly signal?: AbortSignal | undefined;
  /** Receives the number of bytes read from the blob so far. */
  readonly onProgress?: (bytes: number) => void;
}

const NAME_LENGTH_MIN = 8;
const DESCRIPTION = '.json';
/** Marks a tree that was replaced while containers may still have it mounted. */
const REPLACED = '.replaced-';

/** Content of a layer's JSON file. Releases before 0.4.0 wrote it without `synced`, before syncing the layer's files. */
type Description = Layer & { readonly synced?: true };

/**
 * Unpacked layers. Images share a layer if the layers below it are the same too. `l/NAME` is the layer's tree and
 * `l/NAME.json` its description. `sync` writes the description after the tree has reached the disk. A tree without a
 * description may therefore be incomplete: it is removed, and unpacked again from its blob.
 */
export class LayerStore {
  readonly #root: string;
  readonly #trash: string;
  readonly #modules: LayerModules;
  readonly #layers = new Map<Digest, Layer>();
  /** Chain ids of layers whose folders do not exist yet: their files are only in a blob. */
  readonly #packed = new Set<Digest>();
  /** Chain ids of layers unpacked by an older release, whose files a power loss may have truncated. */
  readonly #unverified = new Set<Digest>();
  /** Layers that wait for `sync`. */
  readonly #unsynced = new Set<Layer>();
  /** Names of the folders of replaced trees; each contains `REPLACED`. */
  readonly #replaced = new Set<string>();
  readonly #singleFlight = new SingleFlight<Layer>();
  /** Folder names of layers that are being stored. */
  readonly #reservedNames = new Set<string>();

  /** `root` and `trash` must be on the same file system. */
  constructor(root: string, trash: string, modules: LayerModules) {
    this.#root = root;
    this.#trash = trash;
    this.#modules = modules;
    mkdirSync(root, { recursive: true });
    const files = readdirSync(root);
    for (const file of files) if (file.endsWith(DESCRIPTION)) this.#load(file);
    const known = new Set([...this.#layers.values()].flatMap(({ name }) => [name, name + DESCRIPTION]));
    for (const file of files) if (!known.has(file)) this.#discard(file);
  }

  #load(file: string): void {
    try {
      const { synced, ...layer } = JSON.parse(readFileSync(join(this.#root, file), 'utf8')) as Description;
      if (`${layer.name}${DESCRIPTION}` !== file) return;
      if (!statSync(join(this.#root, layer.name), { throwIfNoEntry: false })?.isDirectory()) return;
      this.#layers.set(layer.chainId, layer);
      if (!synced) this.#unverified.add(layer.chainId);
    } catch (error) {
      // A damaged description counts as missing: the layer is removed here and unpacked again when an image needs it.
      if (!(error instanceof SyntaxError)) throw error;
    }
  }

  /** Discards an entry of the root folder. A layer's tree is only renamed, as a running container may have it mounted. */
  #discard(file: string): void {
    if (!/^[a-z2-7]+$/.test(file) && !file.includes(REPLACED))
      return moveToTrash(join(this.#root, file), this.#trash);
    const replaced = file.includes(REPLACED) ? file : `${file}${REPLACED}${randomUUID()}`;
    renameSync(join(this.#root, file), join(this.#root, replaced));
    this.#replaced.add(replaced);
  }

  /** Removes the replaced trees, except those of the layers whose chain ids `mounted` returns. */
  removeReplaced(mounted: () => readonly Digest[]): void {
    if (this.#replaced.size === 0) return;
    const names = mounted().map(longestName);
    for (const file of this.#replaced) {
      const name = file.slice(0, file.indexOf(REPLACED));
      if (names.some((longest) => longest.startsWith(name))) continue;
      this.#replaced.delete(file);
      moveToTrash(join(this.#root, file), this.#trash);
    }
  }

  /** Writes new layers to the disk, and records them as complete. */
  async sync(): Promise<void> {
    const layers = [...this.#unsynced];
    if (layers.length === 0) return;
    await syncFileSystem(this.#root);
    for (const layer of layers) {
      // The description needs no sync of its own: if it is lost, the layer is only unpacked again.
      if (this.#unsynced.has(layer))
        writeFileSync(this.path(layer) + DESCRIPTION, JSON.stringify({ ...layer, synced: true }), {
          mode: 0o600,
        });
      this.#unsynced.delete(layer);
    }
  }

  get(chainId: Digest): Layer | undefined {
    return this.#layers.get(chainId);
  }

  all(): Layer[] {
    return [...this.#layers.values()];
  }

  /** True if the files of a layer are known to be in its folder, not only in a blob. */
  isUnpacked(chainId: Digest): boolean {
    return this.#layers.has(chainId) && !this.#packed.has(chainId) && !this.#unverified.has(chainId);
  }

  /**
   * Registers the top layer of `diffIds`, which has a blob but no folder yet. `unpack` must create the folder before the
   * layer is read. `size` may be 0 if it is not known yet.
   */
  addPacked(diffIds: readonly Digest[], size: number): void {
    const chainId = chainIds(diffIds).at(-1) as Digest;
    if (this.#layers.has(chainId)) return;
    const diffId = diffIds.at(-1) as Digest;
    this.#layers.set(chainId, { chainId, diffId, name: this.#nameFor(chainId), size });
    this.#packed.add(chainId);
  }

  path(layer: Layer): string {
    return join(this.#root, layer.name);
  }

  /** Returns the folders of an image's layers, top first. NOT_FOUND if a layer is missing. */
  pathsTopFirst(diffIds: readonly Digest[]): string[] {
    const paths = chainIds(diffIds).map((chainId) => {
      const layer = this.#layers.get(chainId);
      if (!layer) throw new ShoalError('NOT_FOUND', `layer ${chainId} is not in the image store`);
      return this.path(layer);
    });
    return paths.reverse();
  }

  /**
   * Unpacks the top layer of `diffIds`, unless that is done already. The layers below must be unpacked. `blob` is the path
   * of the layer's archive. FAILED_PRECONDITION if the archive does not match the last diff id.
   */
  async unpack(diffIds: readonly Digest[], blob: string, opts: UnpackOpts = {}): Promise<Layer> {
    return await this.#once(diffIds, opts.signal, (chainId) => this.#unpack(chainId, diffIds, blob, opts));
  }

  /**
   * Stores a tree, such as the upper folder of an overlay mount, as the top layer of `diffIds`. The tree must be on the
   * store's file system.
   */
  async adopt(diffIds: readonly Digest[], tree: string, contentBytes: number): Promise<Layer> {
    const layer = await this.#once(diffIds, undefined, (chainId) =>
      this.#store(chainId, diffIds.at(-1) as Digest, tree, contentBytes),
    );
    // The layer existed already: this copy is not needed.
    if (existsSync(tree)) moveToTrash(tree, this.#trash);
    return layer;
  }

  async #once(
    diffIds: readonly Digest[],
    signal: AbortSignal | undefined,
    make: (chainId: Digest) => Promise<Layer>,
  ): Promise<Layer> {
    const chainId = chainIds(diffIds).at(-1);
    assert(chainId !== undefined, 'a layer is named');
    const findLayer = (): Layer | undefined =>
      this.isUnpacked(chainId) ? this.#layers.get(chainId) : undefined;
    return await this.#singleFlight.run(chainId, signal, findLayer, async () => {
      if (this.#unverified.has(chainId)) await this.#verify(this.#layers.get(chainId) as Layer);
      return findLayer() ?? (await make(chainId));
    });
  }

  /** Checks the size of a tree that an older release unpacked. If bytes are missing, marks the layer for unpacking. */
  async #verify(layer: Layer): Promise<void> {
    const { pool, log } = this.#modules;
    const bytes = await pool.run('measure', { path: this.path(layer), filesOnly: true });
    if (!this.#unverified.delete(layer.chainId)) return;
    if (bytes >= layer.size) return this.#awaitSync(layer);
    log.warn('files of a layer are incomplete, unpacking it again', {
      layer: layer.diffId,
      expected: layer.size,
      bytes,
    });
    this.#packed.add(layer.chainId);
    rmSync(this.path(layer) + DESCRIPTION, { force: true });
    this.#discard(layer.name);
  }

  #awaitSync(layer: Layer): void {
    this.#unsynced.add(layer);
    this.#modules.onUnsynced();
  }

  async #unpack(chainId: Digest, diffIds: readonly Digest[], blob: string, opts: UnpackOpts): Promise<Layer> {
    const diffId = diffIds.at(-1) as Digest;
    const lowers = this.pathsTopFirst(diffIds.slice(0, -1));
    using tree = await this.newTree();
    const done = await this.#modules.pool.run('unpack', { blob, target: tree.path, lowers }, opts);
    if (done.diffId !== diffId) {
      throw refused(`layer has diff id ${done.diffId}, expected ${diffId} as in the image config`);
    }
    return await this.#store(chainId, diffId, tree.path, done.contentBytes);
  }

  /** Creates an empty folder for a layer's files. Disposal discards it, unless it has become a layer. */
  async newTree(): Promise<{ readonly path: string } & Disposable> {
    const path = this.temporary();
    await mkdir(path, { mode: 0o755 });
    const discard = (): void => {
      if (existsSync(path)) moveToTrash(path, this.#trash);
    };
    return { path, [Symbol.dispose]: discard };
  }

  /** Returns an unused path on the same file system for a tree that may become a layer. */
  temporary(): string {
    return uniquePath(this.#root);
  }

  async #store(chainId: Digest, diffId: Digest, tree: string, size: number): Promise<Layer> {
    const name = this.#layers.get(chainId)?.name ?? this.#nameFor(chainId);
    const layer = { chainId, diffId, name, size };
    this.#reservedNames.add(layer.name);
    try {
      await rename(tree, this.path(layer));
      this.#layers.set(chainId, layer);
      this.#packed.delete(chainId);
      this.#awaitSync(layer);
      return layer;
    } finally {
      this.#reservedNames.delete(layer.name);
    }
  }

  /**
   * Derives a folder name from the chain id: the first 8 base-32 digits of its hash, or more if another layer has the
   * same name.
   */
  #nameFor(chainId: Digest): string {
    const names = new Set([...this.#reservedNames, ...[...this.#layers.values()].map(({ name }) => name)]);
    const full = longestName(chainId);
    for (let length = NAME_LENGTH_MIN; ; length++) {
      const name = full.slice(0, length);
      if (!names.has(name)) return name;
    }
  }

  /** Removes a layer and returns its size in bytes. The disk space is free once the trash has been emptied. */
  remove(chainId: Digest): number {
    const layer = this.#layers.get(chainId);
    if (!layer) return 0;
    this.#layers.delete(chainId);
    this.#unverified.delete(chainId);
    this.#unsynced.delete(layer);
    if (this.#packed.delete(chainId)) return 0;
    rmSync(this.path(layer) + DESCRIPTION, { force: true });
    moveToTrash(this.path(layer), this.#trash);
    return layer.size;
  }
}

function longestName(chainId: Digest): string {
  return base32(createHash('sha256').update(chainId).digest());
}

function base32(bytes: Uint8Array): string {
  const digits = 'abcdefghijklmnopqrstuvwxyz234567';
  const bits = [...bytes].map((byte) => byte.toString(2).padStart(8, '0')).join('');
  return (bits.match(/.{5}/g) ?? []).map((five) => digits[Number.parseInt(five, 2)]).join('');
}
