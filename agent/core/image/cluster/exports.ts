import { codeOf, ShoalError } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { ContentPeers } from '../../engine.ts';
import type { ImageStore } from '../image-store.ts';
import { type Descriptor, isIndexType, manifestTypeOf, parseIndex, parseManifest } from '../oci.ts';
import { type ContentSource, firstAvailable, peersSource, sourceOfBlobs } from '../transfer/source.ts';

type Blob = Pick<Descriptor, 'digest' | 'size'>;

interface Modules {
  readonly store: Pick<ImageStore, 'blobs'>;
  readonly peers?: ContentPeers;
}

/** Reads images from this node and the others, byte for byte, so that a copy has the same digest. Stores nothing. */
export class ImageExports {
  readonly #modules: Modules;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /** Returns the blobs of an image, without the platforms that no node has. Throws NOT_FOUND if none has any. */
  async blobsOf(digest: Digest, signal: AbortSignal): Promise<Blob[]> {
    const root = await this.#manifest(digest, signal);
    const listed = root && isIndex(root) ? parseIndex(root).manifests : [];
    const entries = listed.filter((each) => !isIndexType(each.mediaType));
    const found: Blob[] = root && !isIndex(root) ? contentOf(root) : [];
    for (const entry of entries) {
      const manifest = await this.#manifest(entry.digest, signal);
      if (manifest !== undefined) found.push(entry, ...contentOf(manifest));
    }
    if (root === undefined || found.length === 0)
      throw new ShoalError('NOT_FOUND', `no node that is up has the image ${digest}`);
    return [
      ...new Map([{ digest, size: root.length }, ...found].map((each) => [each.digest, each])).values(),
    ];
  }

  async isIndex(digest: Digest, signal: AbortSignal): Promise<boolean> {
    return isIndex(await this.#manifest(digest, signal));
  }

  /** Throws NOT_FOUND before the stream starts if no node has the blob. */
  async open({ digest, size }: Blob, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    return await this.#source().blob(digest, 0, signal, size);
  }

  async #manifest(digest: Digest, signal: AbortSignal): Promise<Uint8Array | undefined> {
    try {
      return await this.#source().document(digest, true, signal);
    } catch (error) {
      if (codeOf(error) === 'NOT_FOUND') return undefined;
      throw error;
    }
  }

  #source(): ContentSource {
    const { store, peers } = this.#modules;
    return firstAvailable([sourceOfBlobs(store.blobs), ...(peers ? [peersSource(peers)] : [])]);
  }
}

function isIndex(document: Uint8Array | undefined): boolean {
  return document !== undefined && isIndexType(manifestTypeOf(document, undefined));
}

function contentOf(manifest: Uint8Array): Blob[] {
  const { config, layers } = parseManifest(manifest);
  return [config, ...layers];
}
