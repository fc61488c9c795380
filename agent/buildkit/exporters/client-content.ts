import type { Digest } from '#proto/image/digest.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import type { CallOpts } from '#proto/rpc/h2/client.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import type { Descriptor } from '../../core/image/oci.ts';
import type { ContentSource } from '../../core/image/transfer/source.ts';
import { readDocument } from '../../core/image/transfer/source.ts';
import { READ_BLOB, WRITE_BLOB } from '../session/session-methods.ts';
import type { ClientSession } from '../session/sessions.ts';

const ACTION = { status: 0, write: 1, commit: 2 } as const;
/** Stays below the 4 MiB that clients accept in one message. */
const PART_BYTES = 1024 * 1024;

/** A folder of the client in the form of an OCI layout, for build caches and results. The client writes its index. */
export class ClientContent implements ContentSource {
  readonly #session: ClientSession;
  readonly #opts: CallOpts;

  /** `id` names the folder: `local:PATH` for a build cache, `export` for a result. */
  constructor(session: ClientSession, id: string, signal: AbortSignal) {
    this.#session = session;
    this.#opts = { signal, metadata: { 'buildkit-attachable-store-id': id } };
  }

  async document(digest: Digest): Promise<Uint8Array> {
    return await readDocument(await this.blob(digest, 0));
  }

  blob(digest: Digest, offset: number): Promise<AsyncIterable<Uint8Array>> {
    return Promise.resolve(this.#read(digest, offset));
  }

  async *#read(digest: Digest, offset: number): AsyncGenerator<Uint8Array> {
    const exchange = this.#session.open(READ_BLOB, this.#opts);
    await exchange.send({ digest, offset });
    exchange.end();
    for await (const { data } of exchange.received) yield data;
  }

  /** Writes a blob, unless the client has it already. */
  async write({ digest, size }: Descriptor, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const exchange = this.#session.open(WRITE_BLOB, this.#opts);
    const blob = { ref: `shoal-${digest}`, total: size, expected: digest };
    const next = async (): Promise<BuildMessages['BlobWritten'] | undefined> =>
      (await exchange.received.next()).value as BuildMessages['BlobWritten'] | undefined;
    try {
      await exchange.send({ ...blob, action: ACTION.status });
      let offset = Number((await next())?.offset ?? 0);
      for await (const data of partsOf(chunks, offset)) {
        await exchange.send({ ...blob, action: ACTION.write, offset, data });
        await next();
        offset += data.length;
      }
      await exchange.send({ ...blob, action: ACTION.commit, offset });
      await next();
      exchange.end();
      for await (const _ of exchange.received);
    } catch (error) {
      if (!(error instanceof GrpcError) || error.code !== 'ALREADY_EXISTS') throw error;
    }
  }
}

/** Yields the stream after its first `skip` bytes, in chunks that fit into a message. */
async function* partsOf(chunks: AsyncIterable<Uint8Array>, skip: number): AsyncGenerator<Uint8Array> {
  let left = skip;
  for await (const chunk of chunks) {
    const rest = chunk.subarray(Math.min(left, chunk.length));
    left -= chunk.length - rest.length;
    for (let at = 0; at < rest.length; at += PART_BYTES) yield rest.subarray(at, at + PART_BYTES);
  }
}
