import { codeOf, invalid, messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { chainIds, type Digest, isDigest, shortId } from '#proto/image/digest.ts';
import { choosePlatform, formatPlatform, HOST_PLATFORM, type Platform } from '#proto/image/platform.ts';
import { singleChunk } from '../blobs.ts';
import type { ContentLease } from '../content-leases.ts';
import type { ImageStore } from '../image-store.ts';
import type { StoredImage } from '../image-table.ts';
import {
  type Descriptor,
  type ImageConfig,
  type ImageManifest,
  isIndexType,
  manifestTypeOf,
  parseImageConfig,
  parseIndex,
  parseManifest,
} from '../oci.ts';
import type { ProgressSink } from '../progress.ts';
import { pauseToRetry } from './retry.ts';
import { SingleFlight } from './single-flight.ts';
import type { ContentSource } from './source.ts';

/** Docker's default of `max-concurrent-downloads`. */
export const DOWNLOADS_MAX = 3;

export interface FetchOpts {
  readonly source: ContentSource;
  readonly platform?: Platform | undefined;
  readonly progress: ProgressSink;
  readonly signal?: AbortSignal | undefined;
  /** Set for an image that only builds see. `cacheKey` identifies the build instruction that produced it. */
  readonly forBuild?: { readonly cacheKey?: string; readonly hidden: true };
}

interface LayerOpts extends FetchOpts {
  /** Collects the layers that this fetch has unpacked itself, which verifies their diff ids. */
  readonly unpacked: Set<Descriptor>;
}

/** Downloads images into the store. Layers are downloaded in parallel; each is unpacked after the layers below it. */
export class Fetcher {
  readonly #store: ImageStore;
  readonly #blobs = new SingleFlight<true>();
  readonly #downloads: Limiter;

  constructor(store: ImageStore, downloadsMax: () => number = () => DOWNLOADS_MAX) {
    this.#store = store;
    this.#downloads = new Limiter(downloadsMax);
  }

  /**
   * Fetches an image by its manifest or index. From an index, it picks the image for the requested platform. The store lists
   * the image only after all its content has arrived.
   */
  async fetch(target: Descriptor, opts: FetchOpts): Promise<StoredImage> {
    try {
      return await this.#fetch(target, opts);
    } catch (error) {
      await this.#store.collectIfFull(error);
      throw error;
    }
  }

  async #fetch(target: Descriptor, opts: FetchOpts): Promise<StoredImage> {
    if (!isDigest(target.digest)) throw invalid(`invalid digest "${target.digest}": expected ALGORITHM:HEX`);
    using lease = this.#store.lease(target.digest);
    const manifest = isIndexType(target.mediaType) ? await this.#chooseManifest(target, lease, opts) : target;
    lease.add(manifest.digest);
    const content = parseManifest(await this.readDocument(manifest, true, opts));
    lease.add(content.config.digest, ...content.layers.map(({ digest }) => digest));
    const config = parseImageConfig(await this.readDocument(content.config, false, opts));
    checkShape(manifest.digest, content, config);
    const chain = chainIds(config.rootfs.diff_ids);
    lease.add(...chain);
    const unpacked = new Set<Descriptor>();
    await this.#layers(content.layers, config.rootfs.diff_ids, chain, { ...opts, unpacked });
    await opts.source.confirm?.([content.config, ...content.layers], opts.signal);
    await this.#checkDiffIds(content.layers, config.rootfs.diff_ids, { ...opts, unpacked });
    return await this.#store.add({ manifest: manifest.digest, ...opts.forBuild });
  }

  /**
   * Checks the layers whose unpacked files the store had already. Otherwise an image could get the files of another one by
   * naming their diff ids beside any blobs.
   */
  async #checkDiffIds(
    layers: readonly Descriptor[],
    diffIds: readonly Digest[],
    opts: LayerOpts,
  ): Promise<void> {
    const { table, pool, blobs } = this.#store;
    const isKnown = (digest: Digest, at: number): boolean =>
      table
        .images()
        .some(
          ({ content, config }) =>
            content.layers[at]?.digest === digest && config.rootfs.diff_ids[at] === diffIds[at],
        );
    for (const [at, layer] of layers.entries()) {
      if (opts.unpacked.has(layer) || isKnown(layer.digest, at)) continue;
      const found = await pool.run('diffId', { blob: blobs.path(layer.digest) }, { signal: opts.signal });
      if (found !== diffIds[at])
        throw refused(`layer ${layer.digest} has the diff id ${found}, but its image expects ${diffIds[at]}`);
    }
  }

  /**
   * Fetches the manifest or index with this digest and returns its descriptor. Does not retry. The caller must hold a
   * content lease on the digest.
   */
  async descriptorOf(digest: Digest, opts: FetchOpts): Promise<Descriptor> {
    const bytes = await this.readDocument({ digest }, true, { ...opts, retries: false });
    return { mediaType: manifestTypeOf(bytes, undefined), digest, size: bytes.length };
  }

  async #chooseManifest(target: Descriptor, lease: ContentLease, opts: FetchOpts): Promise<Descriptor> {
    const index = parseIndex(await this.readDocument(target, true, opts));
    const wanted = opts.platform ?? HOST_PLATFORM;
    const chosen = choosePlatform(index.manifests, wanted);
    if (!chosen) {
      throw new ShoalError(
        'NOT_FOUND',
        `no matching manifest for ${formatPlatform(wanted)} in the manifest list entries`,
      );
    }
    lease.add(chosen.digest);
    if (!isIndexType(chosen.mediaType)) return chosen;
    throw invalid(`index ${target.digest} contains another index, which is not supported`);
  }

  /** Returns a manifest, index or config from the store, after fetching it if necessary. The caller must hold a lease. */
  async readDocument(
    { digest, size }: Pick<Descriptor, 'digest'> & Partial<Descriptor>,
    isManifest: boolean,
    opts: FetchOpts & { readonly retries?: boolean },
  ): Promise<Buffer> {
    const { blobs } = this.#store;
    await this.#blobs.run(
      digest,
      opts.signal,
      () => blobs.has(digest) || undefined,
      async () => {
        const ingest = async (from: ContentSource): Promise<void> => {
          const get = async (): Promise<AsyncIterable<Uint8Array>> =>
            singleChunk(await from.document(digest, isManifest, opts.signal));
          await blobs.ingest(digest, get, {
            ...(size !== undefined && { size }),
            ...(opts.retries !== false && { retry: this.#retry(digest, opts) }),
            signal: opts.signal,
          });
        };
        await withFallback(opts.source, ingest, opts.signal);
        return true;
      },
    );
    return await blobs.read(digest);
  }

  async #layers(
    layers: readonly Descriptor[],
    diffIds: readonly Digest[],
    chain: readonly Digest[],
    opts: LayerOpts,
  ): Promise<void> {
    const stop = new AbortController();
    const signal = opts.signal ? AbortSignal.any([opts.signal, stop.signal]) : stop.signal;
    const within = { ...opts, signal };
    const isHere = (index: number): boolean => this.#isUnpacked(layers, chain, index);
    for (const [index, { digest }] of layers.entries()) {
      opts.progress({ id: shortId(digest), status: isHere(index) ? 'Already exists' : 'Pulling fs layer' });
    }
    const downloads = layers.map((layer, index) =>
      isHere(index) ? Promise.resolve() : this.#download(layer, within),
    );
    // A failed download aborts the others. All downloads have ended before this function returns.
    for (const download of downloads) download.catch((error: unknown) => stop.abort(error));
    try {
      for (const [index, layer] of layers.entries()) {
        if (isHere(index)) continue;
        await downloads[index];
        await this.#unpackOrRefetch(layer, diffIds.slice(0, index + 1), within);
      }
    } catch (error) {
      stop.abort(error);
      throw error;
    } finally {
      await Promise.allSettled(downloads);
    }
  }

  #isUnpacked(layers: readonly Descriptor[], chain: readonly Digest[], index: number): boolean {
    const isUnpacked = this.#store.layerStore.isUnpacked(chain[index] as Digest);
    return isUnpacked && this.#store.blobs.has((layers[index] as Descriptor).digest);
  }

  async #download(layer: Descriptor, opts: FetchOpts): Promise<void> {
    const { digest, size } = layer;
    const { blobs } = this.#store;
    const id = shortId(digest);
    if (this.#downloads.isFull) opts.progress({ id, status: 'Waiting' });
    const make = async (): Promise<true> => {
      if (await opts.source.maybeStore?.(layer)) return true;
      const ingest = (from: ContentSource): Promise<void> =>
        blobs.ingest(digest, (offset) => from.blob(digest, offset, opts.signal, size), {
          size,
          signal: opts.signal,
          retry: this.#retry(digest, opts),
          onProgress: (current) => opts.progress({ id, status: 'Downloading', current, total: size }),
        });
      await withFallback(opts.source, ingest, opts.signal);
      return true;
    };
    const findBlob = (): true | undefined => blobs.has(digest) || undefined;
    await this.#downloads.run(() => this.#blobs.run(digest, opts.signal, findBlob, make), opts.signal);
    opts.progress({ id, status: 'Verifying Checksum' });
    opts.progress({ id, status: 'Download complete' });
  }

  /** If a stored layer blob turns out to be damaged, downloads it again and repeats the unpacking. */
  async #unpackOrRefetch(layer: Descriptor, diffIds: readonly Digest[], opts: LayerOpts): Promise<void> {
    try {
      await this.#unpack(layer, diffIds, opts);
    } catch (error) {
      opts.signal?.throwIfAborted();
      if (!isInvalidContent(error) || (await this.#store.blobs.isUndamaged(layer.digest))) throw error;
      await this.#download(layer, opts);
      await this.#unpack(layer, diffIds, opts);
    }
  }

  async #unpack(layer: Descriptor, diffIds: readonly Digest[], opts: LayerOpts): Promise<void> {
    const { digest, size } = layer;
    const id = shortId(digest);
    const extracting = (current: number): void =>
      opts.progress({ id, status: 'Extracting', current, total: size });
    let isRead = false;
    await this.#store.layerStore.unpack(diffIds, this.#store.blobs.path(digest), {
      signal: opts.signal,
      onProgress: (current) => {
        isRead = true;
        extracting(current);
      },
    });
    if (isRead) opts.unpacked.add(layer);
    extracting(size);
    opts.progress({ id, status: 'Pull complete' });
  }

  #retry(
    digest: Digest,
    { signal, progress }: FetchOpts,
  ): (error: unknown, attempt: number) => Promise<boolean> {
    return async (error, attempt) => {
      const isRepeated = await pauseToRetry(error, attempt, this.#store.modules.clock, signal);
      const failure = messageOf(error);
      if (isRepeated) progress({ id: shortId(digest), status: `Retrying: ${failure}`, failure });
      return isRepeated;
    };
  }
}

/** True if the content did not match its digest, size or format, as opposed to a failed transfer. */
function isInvalidContent(error: unknown): boolean {
  return ['FAILED_PRECONDITION', 'INVALID_ARGUMENT'].includes(codeOf(error));
}

/** Ingests content from a source. If the content is invalid, tries the source's fallback. */
async function withFallback(
  source: ContentSource,
  ingest: (from: ContentSource) => Promise<void>,
  signal: AbortSignal | undefined,
): Promise<void> {
  try {
    await ingest(source);
  } catch (error) {
    signal?.throwIfAborted();
    if (!isInvalidContent(error) || !source.fallback) throw error;
    // Report the first source's error: it explains the problem better than the fallback's.
    await ingest(source.fallback).catch(() => Promise.reject(error));
  }
}

function checkShape(digest: Digest, content: ImageManifest, config: ImageConfig): void {
  if (content.layers.length !== config.rootfs.diff_ids.length || !isDigest(content.config.digest)) {
    throw invalid(`manifest ${digest} and its config have different numbers of layers`);
  }
}
