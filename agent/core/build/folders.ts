import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { nameOf } from '#proto/image/tar-entry.ts';
import { moveToTrash } from '../image/disk.ts';
import type { ImageStore } from '../image/image-store.ts';
import type { StoredImage } from '../image/image-table.ts';
import { copyAttributes } from '../image/tree/attributes.ts';
import { unmountIfMounted } from '../linux/files/mounts.ts';
import { mountOverlay, mountVolatileOverlay } from '../linux/files/overlay.ts';

/** The folders of a writable overlay mount for one build instruction. */
export interface WritableOverlay {
  readonly lowers: readonly string[];
  readonly upper: string;
  readonly work: string;
}

/** The temporary folders and mounts of one build. Disposal unmounts them and moves them to the store's trash. */
export class BuildFolders implements Disposable {
  readonly #store: ImageStore;
  readonly #root: string;
  readonly #uppers = new Set<string>();
  readonly #mounts = new Set<string>();
  #serial = 0;

  constructor(store: ImageStore, id: string) {
    this.#store = store;
    this.#root = join(store.root, 'build', id);
  }

  /** The folder with the unpacked build context. */
  get context(): string {
    return this.#pathOf('context');
  }

  #make(kind: string): string {
    const path = this.fresh(kind);
    mkdirSync(path, { mode: 0o755 });
    return path;
  }

  /** Returns an unused path in the build's folder. */
  fresh(kind: string): string {
    this.#serial += 1;
    return this.#pathOf(`${kind}${this.#serial}`);
  }

  /** Returns a path in the build's folder. The folder is created only now, because a fully cached build needs none. */
  #pathOf(name: string): string {
    mkdirSync(this.#root, { recursive: true, mode: 0o700 });
    return join(this.#root, name);
  }

  /** Returns the layer folders of an image, top first; for `undefined`, an empty folder. */
  async lowersOf(image: StoredImage | undefined): Promise<readonly string[]> {
    if (image) await this.#store.unpacked(image);
    const layers = image ? this.#store.layers(image.id) : [];
    return layers.length > 0 ? layers : [this.#make('empty')];
  }

  /**
   * Creates the folders for the changes of an instruction. They are on the same file system as the layers, so that `upper` can
   * become a layer without copying.
   */
  async writable(image: StoredImage | undefined): Promise<WritableOverlay> {
    const lowers = await this.lowersOf(image);
    const upper = this.#store.layerStore.temporary();
    mkdirSync(upper, { mode: 0o755 });
    this.#uppers.add(upper);
    // The root folder of an overlay mount has the attributes of `upper`, so copy those of the image's root to it.
    copyAttributes(nameOf(lowers[0] as string), nameOf(upper));
    return { lowers, upper, work: this.#make('work') };
  }

  /**
   * Mounts the layers of an image and returns the mount point, by default a new folder. Without `writable` the mount is
   * read-only.
   */
  mount(
    lowers: readonly string[],
    writable?: Pick<WritableOverlay, 'upper' | 'work'>,
    target = this.fresh('root'),
  ): string {
    mkdirSync(target, { recursive: true, mode: 0o755 });
    if (writable) mountVolatileOverlay({ lowers, writable }, target);
    else mountOverlay({ lowers }, target);
    this.#mounts.add(target);
    return target;
  }

  /** Mounts a folder so that it can be written; the changes are discarded. Returns the mount point. */
  discardedView(path: string): string {
    // The user's path may contain colons and commas, which separate the options of a mount.
    const lower = this.fresh('lower');
    symlinkSync(path, lower);
    return this.mount([lower], { upper: this.#make('upper'), work: this.#make('work') });
  }

  unmount(target: string): void {
    unmountIfMounted(target);
    this.#mounts.delete(target);
  }

  [Symbol.dispose](): void {
    for (const target of this.#mounts) unmountIfMounted(target);
    // An upper folder that has become a layer no longer exists at its first path.
    const left = [...this.#uppers, this.#root].filter((path) => existsSync(path));
    for (const path of left) moveToTrash(path, join(this.#store.root, 'trash'));
    if (left.length > 0) this.#store.emptyTrash();
  }
}
