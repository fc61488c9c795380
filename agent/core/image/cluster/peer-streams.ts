import { codeOf } from '#proto/base/errors.ts';
import type { Client } from '#proto/rpc/types.ts';
import type { PeerReadOpts } from '../../engine.ts';
import type { RangeReader } from './parallel-read.ts';

type ContentClient = Client<'Content'>;

/** A node with its content service. */
export interface ContentNode {
  readonly nodeId: string;
  readonly client: ContentClient;
}

/** A node that has the requested blob. */
export interface BlobHolder extends ContentNode {
  /** Number of blobs that the node is sending to peers. */
  readonly reads: number;
  readonly answerMs: number;
}

export interface BlobRequest extends PeerReadOpts {
  readonly digest: string;
  readonly offset: number;
}

/**
 * The result of an attempt to read a blob: a stream; `busy` if the nodes with the blob refuse further reads; `nowhere`
 * if no node has it.
 */
export type ReadAttempt = BlobStream | 'busy' | 'nowhere';

export interface BlobStream {
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Ids of the nodes that send the blob. */
  readonly from: readonly string[];
}

/** A node counts as near if its response time is at most `times` the fastest one plus `ms` milliseconds. */
const NEAR_LIMIT = { times: 4, ms: 5 } as const;

/** Returns the nodes that are about as near as the nearest one. */
export function nearestHolders(holders: readonly BlobHolder[]): BlobHolder[] {
  const nearestMs = Math.min(...holders.map(({ answerMs }) => answerMs));
  return holders.filter(({ answerMs }) => answerMs <= nearestMs * NEAR_LIMIT.times + NEAR_LIMIT.ms);
}

/**
 * Sorts near nodes first, and among them the least busy. Equal nodes keep their random order, which spreads the load.
 */
export function sortByPreference(holders: readonly BlobHolder[]): BlobHolder[] {
  const near = new Set(nearestHolders(holders));
  const farness = (holder: BlobHolder): number => (near.has(holder) ? 0 : 1);
  return holders.toSorted((a, b) => farness(a) - farness(b) || a.reads - b.reads);
}

/** Starts to read a blob from one node. Errors after the first chunk reach the reader of the stream. */
export async function openStream(
  { nodeId, client }: ContentNode,
  { digest, offset, signal }: BlobRequest,
): Promise<ReadAttempt> {
  const chunks = dataOf(client.read({ digest, offset }, signal ? { signal } : {}));
  return await awaitFirstChunk({ chunks, from: [nodeId] }, signal);
}

/** Returns a function that reads ranges of the blob from this node. */
export function rangeReaderOf({ client }: ContentNode, digest: string): RangeReader {
  return (offset, length, signal) => dataOf(client.read({ digest, offset, length }, { signal }));
}

/** Waits for the first chunk, as a node reports only then that it is busy or lacks the blob. */
export async function awaitFirstChunk(
  { chunks, from }: BlobStream,
  signal?: AbortSignal,
): Promise<ReadAttempt> {
  const stream = chunks[Symbol.asyncIterator]();
  try {
    return { chunks: rest(await stream.next(), stream), from };
  } catch (error) {
    signal?.throwIfAborted();
    return codeOf(error) === 'RESOURCE_EXHAUSTED' ? 'busy' : 'nowhere';
  }
}

async function* dataOf(messages: AsyncIterable<{ readonly data: Uint8Array }>): AsyncGenerator<Uint8Array> {
  for await (const { data } of messages) yield data;
}

async function* rest(
  first: IteratorResult<Uint8Array>,
  stream: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  try {
    for (let item = first; !item.done; item = await stream.next()) yield item.value;
  } finally {
    await stream.return?.();
  }
}
