import { codeOf, FAILURES, invalid, ShoalError } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { ContentPeers, FetchLease } from '../../engine.ts';
import type { BlobStore } from '../blobs.ts';
import { type Descriptor, DOCUMENT_BYTES_MAX } from '../oci.ts';
import type { BlobChunks } from '../partial-blob.ts';

/**
 * A source of image content: a registry, other nodes or an archive. Its content is not trusted; the reader verifies the
 * digest.
 */
export interface ContentSource {
  /** Returns a manifest, index or config. */
  document(digest: Digest, isManifest: boolean, signal?: AbortSignal): Promise<Uint8Array>;
  /** Streams a blob from byte `offset`. `size` is the size of the whole blob, if known. */
  blob(digest: Digest, offset: number, signal?: AbortSignal, size?: number): Promise<BlobChunks>;
  /** Puts a verified layer into the store in a cheaper way than `blob`. Returns false if it cannot. */
  readonly maybeStore?: (layer: Descriptor) => Promise<boolean>;
  /** Throws if the reader may not have these blobs of an image, which are all stored by now. */
  readonly confirm?: (blobs: readonly Descriptor[], signal?: AbortSignal) => Promise<void>;
  /** The source to use if this one returned content that does not match the digest. */
  readonly fallback?: ContentSource;
}

/** The origin of images that only other nodes can provide. */
export const NO_REGISTRY: ContentSource = { document: onNoNode, blob: onNoNode };

function onNoNode(digest: Digest): Promise<never> {
  return Promise.reject(new ShoalError('NOT_FOUND', `no node that is up has the content ${digest}`));
}

/** Returns blobs of this node as a source. */
export function sourceOfBlobs(blobs: Pick<BlobStore, 'read' | 'stream'>): ContentSource {
  return {
    document: (digest) => blobs.read(digest),
    blob: (digest, offset) => Promise.resolve(blobs.stream(digest, offset)),
  };
}

/** Attempts to read a document from other nodes. A node may leave the cluster while it sends one. */
const DOCUMENT_TRIES = 3;

/**
 * Reads from the other nodes of the cluster first. If none has the content, reads from `origin` under a fetch lease.
 * The fallback source excludes the nodes that sent invalid content before.
 */
export function clusterFirstSource(peers: ContentPeers, origin: ContentSource): ContentSource {
  const senders = new Map<Digest, Set<string>>();
  const recordingRead: ContentPeers['read'] = async (digest, offset, opts) => {
    const found = await peers.read(digest, offset, opts);
    if ('lease' in found) return found;
    senders.set(digest, new Set([...(senders.get(digest) ?? []), ...found.from]));
    return found;
  };
  const readFromOthers: ContentPeers['read'] = (digest, offset, opts) =>
    peers.read(digest, offset, { ...opts, except: [...(senders.get(digest) ?? [])] });
  return {
    ...clusterSource(recordingRead, origin),
    fallback: clusterSource(readFromOthers, origin.fallback ?? origin),
  };
}

/** Reads from other nodes without a fetch lease. One that failed would let several nodes ask the registry at once. */
export function peersSource(peers: ContentPeers): ContentSource {
  return clusterSource(
    (digest, offset, opts) => peers.read(digest, offset, { ...opts, isLastResort: true }),
    NO_REGISTRY,
  );
}

function clusterSource(read: ContentPeers['read'], origin: ContentSource): ContentSource {
  // An image that was built on a node is in no registry, and that node may only have been slow.
  const askAgain = async (error: unknown, ...[digest, offset, opts]: Parameters<typeof read>) => {
    if (opts?.signal?.aborted) throw error;
    const found = await read(digest, offset, { ...opts, isLastResort: true });
    if ('lease' in found) throw error;
    return found.chunks;
  };
  const blob: ContentSource['blob'] = async (digest, offset, signal, size) => {
    const found = await read(digest, offset, { signal, size });
    if ('chunks' in found) return found.chunks;
    return await failLeaseOnError(found.lease, () => origin.blob(digest, offset, signal, size)).then(
      (chunks) => renewLeaseWhileReading(found.lease, chunks),
      (error: unknown) => askAgain(error, digest, offset, { signal, size }),
    );
  };
  const document: ContentSource['document'] = async (digest, isManifest, signal) => {
    for (let attempt = 1; ; attempt++) {
      const found = await read(digest, 0, { signal });
      if ('lease' in found)
        return await failLeaseOnError(found.lease, () => origin.document(digest, isManifest, signal)).catch(
          async (error: unknown) => readDocument(await askAgain(error, digest, 0, { signal })),
        );
      try {
        return await readDocument(found.chunks);
      } catch (error) {
        signal?.throwIfAborted();
        if (attempt === DOCUMENT_TRIES) throw error;
      }
    }
  };
  return { blob, document };
}

/** Gives up the fetch lease if the fetch cannot start, so that another node can try at once. */
async function failLeaseOnError<T>(lease: FetchLease, fetch: () => Promise<T>): Promise<T> {
  try {
    return await fetch();
  } catch (error) {
    lease.fail();
    throw error;
  }
}

/** Renews the fetch lease while content arrives. Peers may read the blob during this download. */
function renewLeaseWhileReading(lease: FetchLease, chunks: AsyncIterable<Uint8Array>): BlobChunks {
  const renewing = async function* (): AsyncGenerator<Uint8Array> {
    let isComplete = false;
    try {
      for await (const chunk of chunks) {
        lease.renew();
        yield chunk;
      }
      isComplete = true;
    } finally {
      // After success the lease stays until it expires: the coordinator then directs other nodes to this one.
      if (!isComplete) lease.fail();
    }
  };
  return { isFromOrigin: true, [Symbol.asyncIterator]: renewing };
}

/**
 * Combines sources: the first one that has the content provides it. If all fail, throws the first temporary failure,
 * else the last failure.
 */
export function firstAvailable(sources: readonly ContentSource[]): ContentSource {
  const ask = async <T>(get: (source: ContentSource) => Promise<T>, signal?: AbortSignal): Promise<T> => {
    const failures: unknown[] = [new ShoalError('NOT_FOUND', 'no source for image content is configured')];
    for (const source of sources) {
      try {
        return await get(source);
      } catch (error) {
        signal?.throwIfAborted();
        failures.push(error);
      }
    }
    throw failures.find((error) => FAILURES[codeOf(error)].retry) ?? failures.at(-1);
  };
  const last = sources.length > 1 ? sources.at(-1) : undefined;
  return {
    ...(last && { fallback: last }),
    document: (digest, isManifest, signal) =>
      ask((source) => source.document(digest, isManifest, signal), signal),
    blob: (digest, offset, signal, size) =>
      ask((source) => source.blob(digest, offset, signal, size), signal),
  };
}

/** Reads a stream into memory. INVALID_ARGUMENT if it exceeds `bytesMax`. */
export async function readDocument(
  chunks: AsyncIterable<Uint8Array>,
  bytesMax = DOCUMENT_BYTES_MAX,
): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    size += chunk.length;
    if (size > bytesMax) throw invalid(`document of more than ${bytesMax} bytes`);
    parts.push(Buffer.from(chunk));
  }
  return Buffer.concat(parts);
}
