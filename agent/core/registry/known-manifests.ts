import { type Digest, sha256Of } from '#proto/image/digest.ts';
import type { BlobStore } from '../image/blobs.ts';
import { DOCUMENT_BYTES_MAX } from '../image/oci.ts';

export type StoredBlobs = Pick<BlobStore, 'size' | 'read'>;

/** Usual manifests and indexes have less than 10 KiB. */
const RECENT_BYTES_MAX = 64 * 1024;
const RECENT_MAX = 128;

/** Finds manifests without a download. Caches recent ones, as a manager checks tags of images that it never stores. */
export class KnownManifests {
  readonly #recent = new Map<Digest, Buffer>();

  remember(digest: Digest, bytes: Buffer): void {
    if (bytes.length > RECENT_BYTES_MAX) return;
    this.#recent.delete(digest);
    this.#recent.set(digest, bytes);
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(this.#recent.keys().next().value as Digest);
  }

  /** Returns the digests of the manifests that registries have served most recently. */
  recentDigests(): Digest[] {
    return [...this.#recent.keys()];
  }

  /** Returns the manifest with this digest; undefined if it is unknown, or its stored file is damaged. */
  async find(digest: Digest, stored: StoredBlobs | undefined): Promise<Buffer | undefined> {
    const recent = this.#recent.get(digest);
    if (recent || (stored?.size(digest) ?? Infinity) > DOCUMENT_BYTES_MAX) return recent;
    const bytes = await stored?.read(digest).catch(() => undefined);
    return bytes && sha256Of(bytes) === digest ? bytes : undefined;
  }
}
