import { invalid } from '#proto/base/errors.ts';
import { type Digest, sha256Of } from '#proto/image/digest.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import { parseReference, type Reference } from '#proto/image/reference.ts';
import { projectOfImage } from '#proto/types/access/image-names.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import type { ContentLease } from '../content-leases.ts';
import type { ImageStore } from '../image-store.ts';
import { type Descriptor, MEDIA_TYPES, ociLayerOf, parseImageConfig } from '../oci.ts';
import { noProgress } from '../progress.ts';
import { Fetcher } from '../transfer/fetcher.ts';
import { sourceOfBlobs } from '../transfer/source.ts';
import { putLeased, writeArchiveLayer } from '../write.ts';
import { spoolToFile } from './spool.ts';

const REMEMBERED_LAYERS_MAX = 1_000;

export type UploadResult = { readonly missing: readonly Digest[] } | { readonly digest: Digest };

/**
 * Receives images layer by layer. Layers are found by their diff ids, because each engine compresses them differently. No lease
 * protects a layer until its image arrives: an abandoned upload ends with the next garbage collection.
 */
export class ImageUploads {
  readonly #store: ImageStore;
  /** By diff id, oldest first, with the names of the members who have sent each. */
  readonly #received = new Map<
    Digest,
    { readonly descriptor: Descriptor; readonly senders: ReadonlySet<string> }
  >();

  constructor(store: ImageStore) {
    this.#store = store;
  }

  /** Returns the diff id of the layer. `member` is the name of a sender who is no administrator. */
  async addLayer(archive: AsyncIterable<Uint8Array>, signal: AbortSignal, member?: string): Promise<Digest> {
    await using file = await spoolToFile(this.#store, archive, signal);
    using lease = this.#store.lease();
    const { diffId, descriptor } = await writeArchiveLayer(this.#store, file.path, lease, signal);
    const senders = new Set([
      ...(this.#received.get(diffId)?.senders ?? []),
      ...(member === undefined ? [] : [member]),
    ]);
    this.#received.delete(diffId);
    this.#received.set(diffId, { descriptor, senders });
    if (this.#received.size > REMEMBERED_LAYERS_MAX)
      this.#received.delete(this.#received.keys().next().value ?? '');
    return diffId;
  }

  /** Stores and names the image with this config if the store has all its layers, and the sender may have them. */
  async addImage(
    config: Buffer,
    names: readonly Reference[],
    signal: AbortSignal,
    member?: string,
  ): Promise<UploadResult> {
    const store = this.#store;
    const { os, rootfs } = parseImageConfig(config);
    if (os !== HOST_PLATFORM.os) throw invalid(`the image is for ${os}, expected ${HOST_PLATFORM.os}`);
    const known = this.#knownLayers();
    const usable = member === undefined ? known : this.#layersOfMember(member, names).intersection(known);
    const missing = [...new Set(rootfs.diff_ids).difference(usable)];
    if (missing.length > 0) return { missing };
    const layers = rootfs.diff_ids.map((diffId) => ociLayerOf(known.get(diffId) as Descriptor));
    using lease = store.lease(sha256Of(config), ...layers.map(({ digest }) => digest));
    const manifest = await this.#writeManifest(config, layers, lease);
    const source = sourceOfBlobs(store.blobs);
    const image = await new Fetcher(store).fetch(manifest, { source, progress: noProgress, signal });
    for (const name of names) await store.setName(name, { image });
    store.event('load', image.id, { name: image.id });
    return { digest: manifest.digest };
  }

  /** Knowing a diff id gives no layer: a member must have sent it, or an image of the same project must have it. */
  #layersOfMember(member: string, names: readonly Reference[]): Set<Digest> {
    const { table } = this.#store;
    const projects = new Set([ALL_PROJECTS, ...names.flatMap((name) => projectOfImage(name) ?? [])]);
    const own = table.names().filter(({ name }) => projects.has(projectOfImage(parseReference(name)) ?? ''));
    const sent = [...this.#received].filter(([, { senders }]) => senders.has(member));
    return new Set([
      ...own.flatMap(({ image }) => table.get(image)?.config.rootfs.diff_ids ?? []),
      ...sent.map(([diffId]) => diffId),
    ]);
  }

  /** The oldest blob of a layer wins, so that an equal image gets an equal manifest. */
  #knownLayers(): Map<Digest, Descriptor> {
    const { table, blobs } = this.#store;
    const ofImages = table
      .images()
      .flatMap(({ config, content }) =>
        content.layers.map((layer, at) => [config.rootfs.diff_ids[at] as Digest, layer] as const),
      );
    const received = [...this.#received].map(([diffId, { descriptor }]) => [diffId, descriptor] as const);
    return new Map([...ofImages, ...received].filter(([, { digest }]) => blobs.has(digest)).reverse());
  }

  async #writeManifest(
    bytes: Buffer,
    layers: readonly Descriptor[],
    lease: ContentLease,
  ): Promise<Descriptor> {
    const put = async (mediaType: string, document: Buffer): Promise<Descriptor> => ({
      mediaType,
      digest: await putLeased(this.#store, document, lease),
      size: document.length,
    });
    const [mediaType, config] = [MEDIA_TYPES.ociManifest, await put(MEDIA_TYPES.ociConfig, bytes)];
    return await put(mediaType, Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, config, layers })));
  }
}
