import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import { choosePlatform, formatPlatform, HOST_PLATFORM } from '#proto/image/platform.ts';
import { parseReference, type Reference } from '#proto/image/reference.ts';
import { projectOfImage } from '#proto/types/access/image-names.ts';
import type { ImageStore } from '../image-store.ts';
import { blobsOfName } from '../image-table.ts';
import { type Descriptor, isIndexType, manifestTypeOf, parseIndex, parseManifest } from '../oci.ts';
import { noProgress } from '../progress.ts';
import { Fetcher } from '../transfer/fetcher.ts';
import { sourceOfBlobs } from '../transfer/source.ts';

const REMEMBERED_BLOBS_MAX = 10_000;

/** A sender who is no administrator. */
export interface Member {
  readonly name: string;
  /** Whether the member may use the images of a project. */
  readonly mayUse: (project: string) => boolean;
}

interface Copy {
  /** The digest of the index or the manifest. */
  readonly digest: Digest;
  /** The blobs of the image that the sender has. */
  readonly blobs: readonly Digest[];
  readonly name: Reference;
}

/**
 * Receives images blob by blob, so that they keep their digests. An image exists only once all its blobs have arrived. Those of
 * a copy that broke off serve the next attempt, until a garbage collection removes them.
 */
export class ImageCopies {
  readonly #store: ImageStore;
  /** The blobs that members have sent, by `keyOf`, oldest first. */
  readonly #sent = new Set<string>();

  constructor(store: ImageStore) {
    this.#store = store;
  }

  /** Throws FAILED_PRECONDITION if the content has another digest. */
  async addBlob(
    digest: Digest,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
    member?: Member,
  ): Promise<void> {
    await this.#store.blobs.ingest(digest, () => content, { signal });
    if (member !== undefined) this.#sent.add(keyOf(member, digest));
    if (this.#sent.size > REMEMBERED_BLOBS_MAX) this.#sent.delete(this.#sent.values().next().value ?? '');
  }

  /** Stores and names the image, unless the sender has yet to send some blobs. Returns those. */
  async addImage(copy: Copy, signal: AbortSignal, member?: Member): Promise<Digest[]> {
    const store = this.#store;
    const blobs = new Set([copy.digest, ...copy.blobs]);
    using lease = store.lease(...blobs);
    const missing = this.#missing(blobs, member);
    if (missing.length > 0) return missing;
    const root = await store.blobs.read(copy.digest);
    const target = { mediaType: manifestTypeOf(root, undefined), digest: copy.digest, size: root.length };
    const manifests = isIndexType(target.mediaType) ? copiedEntries(root, blobs, member) : [target];
    for (const manifest of manifests) requireContent(await store.blobs.read(manifest.digest), blobs);
    const main = choosePlatform(manifests, HOST_PLATFORM) ?? manifests.find(isRunnable);
    if (main === undefined) throw invalid(`the copy of ${copy.digest} has an image for no platform`);
    const fetcher = new Fetcher(store);
    const opts = { source: sourceOfBlobs(store.blobs), signal, progress: noProgress };
    for (const other of manifests.filter((each) => each !== main && isRunnable(each)))
      lease.add((await fetcher.fetch(other, { ...opts, forBuild: { hidden: true } })).id);
    const image = await fetcher.fetch(main, opts);
    lease.add(image.id);
    await store.setName(copy.name, { image, target });
    store.event('load', image.id, { name: image.id });
    return [];
  }

  /** Knowing a digest gives no blob: a member must have sent it, or may already use an image that has it. */
  #missing(wanted: ReadonlySet<Digest>, member: Member | undefined): Digest[] {
    const { table, blobs } = this.#store;
    if (member === undefined) return [...wanted].filter((digest) => !blobs.has(digest));
    const own = table.names().filter(({ name }) => {
      const project = projectOfImage(parseReference(name));
      return project !== undefined && member.mayUse(project);
    });
    const usable = new Set(own.flatMap(blobsOfName));
    return [...wanted].filter(
      (digest) => !blobs.has(digest) || !(usable.has(digest) || this.#sent.has(keyOf(member, digest))),
    );
  }
}

function keyOf({ name }: Member, digest: Digest): string {
  return `${digest} ${name}`;
}

/** Nodes take an absent entry from any node that has its digest, so the index of a member must be complete. */
function copiedEntries(index: Buffer, blobs: ReadonlySet<Digest>, member: Member | undefined): Descriptor[] {
  const { manifests } = parseIndex(index);
  const absent = manifests.find((each) => !blobs.has(each.digest));
  if (absent === undefined || member === undefined)
    return manifests.filter(({ digest }) => blobs.has(digest));
  throw new ShoalError(
    'FORBIDDEN',
    `the copy lacks the image for ${absent.platform ? formatPlatform(absent.platform) : absent.digest}, and only an administrator may store a part of an index: log in to the image's registry`,
  );
}

/** Attestations have the platform `unknown`. */
function isRunnable({ platform }: Descriptor): boolean {
  return platform?.os !== 'unknown';
}

function requireContent(manifest: Buffer, blobs: ReadonlySet<Digest>): void {
  const { config, layers } = parseManifest(manifest);
  const absent = [config, ...layers].find(({ digest }) => !blobs.has(digest));
  if (absent !== undefined) throw invalid(`the image has the blob ${absent.digest}, expected it in Blobs`);
}
