import type { Digest } from '#proto/image/digest.ts';
import type { ContentLease } from '../content-leases.ts';
import type { ImageStore } from '../image-store.ts';
import type { StoredImage } from '../image-table.ts';
import { isDangling } from '../remove.ts';

/**
 * Images loaded by one request. They get their names only after all have arrived; until then a lease protects them from
 * pruning.
 */
export class ImageBatch implements Disposable {
  readonly #store: ImageStore;
  readonly lease: ContentLease;
  readonly #before: ReadonlySet<Digest>;
  readonly #ids = new Set<Digest>();

  constructor(store: ImageStore) {
    this.#store = store;
    this.lease = store.lease();
    this.#before = new Set(store.table.images().map(({ id }) => id));
  }

  add({ id, manifest, content }: StoredImage): void {
    this.lease.add(id, manifest.digest, ...content.layers.map(({ digest }) => digest));
    this.#ids.add(id);
  }

  /**
   * If `work` fails, removes the images that this batch added, unless a name, a child image or a container uses them by
   * now.
   */
  async rollBackOnFailure<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      await this.#rollBack();
      throw error;
    }
  }

  async #rollBack(): Promise<void> {
    const { table, users } = this.#store;
    const isUnwanted = (id: Digest): boolean =>
      !this.#before.has(id) && isDangling(this.#store, id) && users.containersOf(id).length === 0;
    const ids = [...this.#ids].filter(isUnwanted);
    this.lease[Symbol.dispose]();
    if (ids.length > 0) await table.change((edit) => ids.forEach((id) => void edit.remove(id)));
    await this.#store.collect();
  }

  [Symbol.dispose](): void {
    this.lease[Symbol.dispose]();
  }
}
