import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import { isDigest } from '#proto/image/digest.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { Images, LocalTag } from '../../engine.ts';
import type { FetchLeases } from './fetch-leases.ts';
import type { RegistryProofs } from './registry-proofs.ts';

/**
 * Large blobs that a node sends to peers at the same time; further requests are refused as busy. The limit is low on
 * purpose: a few peers that complete a blob early can serve the others, which is faster than many slow transfers from
 * one node.
 */
const READS_MAX = 3;
/**
 * Blobs up to this size (manifests and configs) are served without regard to the limit of parallel reads: sending them
 * takes less time than asking another node.
 */
const UNLIMITED_BYTES_MAX = 256 * 1024;
/** Digests accepted in one `have` request; the rest is ignored. */
const DIGESTS_MAX = 1000;
/**
 * Size of one message of a blob stream: large enough for little overhead, small enough for parallel streams to share a
 * connection fairly.
 */
const CHUNK_BYTES = 256 * 1024;

export interface ContentServiceOpts {
  readonly readsMax?: number;
  /** This node's hostname. Nodes that use one of its tags name it in their warning. */
  readonly hostname?: string;
}

export interface ContentServiceModules {
  readonly images: Pick<Images, 'has' | 'open' | 'resolveLocal'> & {
    /**
     * Returns the size of a blob in bytes; undefined if this node does not have it. Without this function every read
     * counts against the limit.
     */
    readonly size?: (digest: string) => number | undefined;
    readonly proofs?: Pick<RegistryProofs, 'blobsOf'>;
  };
  /** The fetch leases that this node coordinates for the cluster. */
  readonly leases: FetchLeases;
}

/** Serves this node's image content to other nodes by digest (proto/content.proto). */
export function contentService(
  opts: ContentServiceOpts,
  { images, leases }: ContentServiceModules,
): Implementation<'Content'> {
  const readsMax = opts.readsMax ?? READS_MAX;
  let reads = 0;
  return {
    resolve({ reference }, call) {
      const found = resolveLocal(images, reference);
      if (!found || (call.peer?.role === 'worker' && !isShownToWorkers(reference, found)))
        return Promise.resolve({ found: false });
      return Promise.resolve({ found: true, hostname: opts.hostname ?? '', ...found });
    },

    have({ digests, registry }) {
      const known = digests.slice(0, DIGESTS_MAX).filter((digest) => isDigest(digest) && images.has(digest));
      const pulled = registry ? images.proofs?.blobsOf(registry) : undefined;
      const ofRegistry = known.filter((digest) => pulled?.has(digest));
      return Promise.resolve({ digests: known, readsInProgress: reads, ofRegistry });
    },

    turn({ digest, failed }, call) {
      if (!isDigest(digest)) throw invalid(`invalid digest "${digest}": expected ALGORITHM:HEX`);
      return Promise.resolve(leases.request({ digest, failed }, call.peer?.nodeId ?? call.peerAddr));
    },

    async *read({ digest, offset, length }, call) {
      if (!isDigest(digest)) throw invalid(`invalid digest "${digest}": expected ALGORITHM:HEX`);
      if ((images.size?.(digest) ?? Number.POSITIVE_INFINITY) <= UNLIMITED_BYTES_MAX) {
        return yield* messagesOf(images.open(digest, offset, call.signal), call.signal, length);
      }
      if (reads >= readsMax) {
        throw new ShoalError(
          'RESOURCE_EXHAUSTED',
          `this node already sends ${reads} blobs: ask another node, or try again later`,
        );
      }
      reads += 1;
      try {
        yield* messagesOf(images.open(digest, offset, call.signal), call.signal, length);
      } finally {
        reads -= 1;
      }
    },
  };
}

/**
 * Whether a worker may resolve this reference; the digest lets it read the image. Hidden are tags from a registry, which may
 * have required credentials, and id prefixes, with which a worker could enumerate all images.
 */
function isShownToWorkers(reference: string, { mayHaveMoved, taggedAtMs }: LocalTag): boolean {
  return taggedAtMs === undefined ? /[0-9a-f]{64}$/.test(reference) : !mayHaveMoved;
}

/** Splits a blob into messages of at most `CHUNK_BYTES`. Stops after `length` bytes; 0 means no limit. */
async function* messagesOf(
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
  length: number,
): AsyncGenerator<{ data: Uint8Array }> {
  let left = length > 0 ? length : Number.POSITIVE_INFINITY;
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    const data = chunk.length > left ? chunk.subarray(0, left) : chunk;
    for (let at = 0; at < data.length; at += CHUNK_BYTES) yield { data: data.subarray(at, at + CHUNK_BYTES) };
    left -= data.length;
    if (left <= 0) return;
  }
}

/** Resolves a reference in the local store. A malformed reference counts as not found. */
function resolveLocal(
  images: Pick<Images, 'resolveLocal'>,
  reference: string,
): ReturnType<Images['resolveLocal']> {
  try {
    return images.resolveLocal(reference);
  } catch (error) {
    if (codeOf(error) === 'INVALID_ARGUMENT') return undefined;
    throw error;
  }
}
