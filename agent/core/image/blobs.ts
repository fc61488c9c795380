import { createHash, type Hash } from 'node:crypto';
import { createReadStream, type Dirent, mkdirSync, type PathLike, readdirSync, statSync } from 'node:fs';
import { type FileHandle, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { algorithmOf, type Digest, hexOf, isDigest, sha256Of } from '#proto/image/digest.ts';
import { renameFile } from '../linux/files/durable.ts';
import { countStreamed, freeingBuffers } from '../linux/memory.ts';
import { DiskReserve, moveToTrash, throwWriteFailure, uniquePath, writeFailure } from './disk.ts';
import { DOCUMENT_BYTES_MAX } from './oci.ts';
import { type BlobChunks, PartialBlob } from './partial-blob.ts';

/** Less than the 256 KiB from which the daemon's malloc(3) maps new pages for each buffer. */
const READ_BYTES = 240 * 1024;

/**
 * Reads a file from byte `start` to its end. The file is opened at the first read, so that open errors reach the
 * reader.
 */
export async function* chunksOf(path: PathLike, start = 0): AsyncGenerator<Buffer, void, undefined> {
  const file = createReadStream(path, { start, highWaterMark: READ_BYTES });
  yield* freeingBuffers(file as AsyncIterable<Buffer>);
}

/** Opens a stream of a blob that starts at byte `offset`. */
export type BlobSource = (offset: number) => BlobChunks | Promise<BlobChunks>;

export interface IngestOpts {
  /** Expected size of the blob in bytes. A blob of another size is refused. */
  readonly size?: number;
  readonly signal?: AbortSignal | undefined;
  /** Called after each chunk with the number of bytes written so far. */
  readonly onProgress?: ((bytes: number) => void) | undefined;
  /**
   * Decides after a failed transfer whether to resume it at the current offset. Without it, the first failure is final.
   */
  readonly retry?: (error: unknown, attempt: number) => Promise<boolean>;
}

/**
 * Blobs by digest, in the folder structure of an OCI layout: `blobs/ALGORITHM/HEX`. A blob is written to a temporary
 * file, verified and synced before it is renamed to its digest, so that a file with a digest as its name is always
 * complete.
 */
export class BlobStore {
  readonly #root: string;
  readonly #ingest: string;
  readonly #trash: string;
  readonly #sizes = new Map<Digest, number>();
  readonly #partialBlobs = new Map<Digest, PartialBlob>();

  /** Opens the store in the folder `root`. `ingest` (temporary files) and `trash` must be on the same file system. */
  constructor(root: string, ingest: string, trash: string) {
    this.#root = root;
    this.#ingest = ingest;
    this.#trash = trash;
    mkdirSync(join(root, 'sha256'), { recursive: true });
    for (const algorithm of readdirSync(root)) this.#list(algorithm);
  }

  #list(algorithm: string): void {
    const files: Dirent[] = readdirSync(join(this.#root, algorithm), { withFileTypes: true });
    for (const file of files) {
      const digest = `${algorithm}:${file.name}`;
      if (isDigest(digest)) this.#sizes.set(digest, statSync(this.path(digest)).size);
    }
  }

  has(digest: Digest): boolean {
    return this.#sizes.has(digest);
  }

  /** Returns the size of a blob in bytes; undefined if the store does not have it. */
  size(digest: Digest): number | undefined {
    return this.#sizes.get(digest);
  }

  all(): Digest[] {
    return [...this.#sizes.keys()];
  }

  path(digest: Digest): string {
    return join(this.#root, algorithmOf(digest), hexOf(digest));
  }

  /**
   * Returns a manifest, index or config. NOT_FOUND if the store does not have it, INVALID_ARGUMENT if it exceeds
   * `DOCUMENT_BYTES_MAX`.
   */
  async read(digest: Digest): Promise<Buffer> {
    const size = this.#sizes.get(digest);
    if (size === undefined) throw missing(digest);
    if (size > DOCUMENT_BYTES_MAX) throw invalid(`${digest} exceeds the size limit for documents`);
    return await readFile(this.path(digest));
  }

  /**
   * Streams a blob from byte `offset`. Throws NOT_FOUND at the call, not at the first read, if the store does not have
   * the blob.
   */
  stream(digest: Digest, offset = 0): AsyncIterable<Buffer> {
    if (!this.has(digest)) throw missing(digest);
    return chunksOf(this.path(digest), offset);
  }

  /** Like `stream`, but also follows a blob that is still being downloaded from its registry. */
  follow(digest: Digest, offset = 0, signal?: AbortSignal): AsyncIterable<Uint8Array> {
    const partial = this.has(digest) ? undefined : this.#partialBlobs.get(digest);
    return partial?.isReadable ? partial.follow(offset, signal) : this.stream(digest, offset);
  }

  /** Stores a manifest, index or config and returns its digest. */
  async put(bytes: Uint8Array): Promise<Digest> {
    const digest = sha256Of(bytes);
    if (!this.has(digest)) {
      await this.ingest(digest, () => singleChunk(bytes), { size: bytes.length });
    }
    return digest;
  }

  /**
   * Returns a new path for a temporary file. The caller creates the file and either removes it or passes it to `adopt`.
   */
  temporary(): string {
    return uniquePath(this.#ingest);
  }

  /** Moves a file into the store. The caller has verified its digest and synced it. */
  async adopt(file: string, digest: Digest, size: number): Promise<void> {
    mkdirSync(join(this.#root, algorithmOf(digest)), { recursive: true });
    await renameFile(file, this.path(digest)).catch(throwWriteFailure);
    this.#sizes.set(digest, size);
  }

  /**
   * Downloads a blob into the store. After a broken transfer, `retry` decides whether to resume at the current offset.
   * FAILED_PRECONDITION if the content does not match the digest.
   */
  async ingest(digest: Digest, source: BlobSource, opts: IngestOpts = {}): Promise<void> {
    const file = this.temporary();
    const partial = new PartialBlob(file);
    this.#partialBlobs.set(digest, partial);
    try {
      const size = await this.#fetch({ file, partial }, digest, source, opts);
      await this.adopt(file, digest, size);
    } finally {
      partial.transferStopped();
      if (this.#partialBlobs.get(digest) === partial) this.#partialBlobs.delete(digest);
      await rm(file, { force: true });
    }
  }

  async #fetch(
    { file, partial }: { readonly file: string; readonly partial: PartialBlob },
    digest: Digest,
    source: BlobSource,
    opts: IngestOpts,
  ): Promise<number> {
    await using handle = await open(file, 'wx', 0o600);
    const disk = { handle, reserve: new DiskReserve(this.#ingest), partial };
    const transfer = new Transfer(disk, createHash(algorithmOf(digest)), digest, opts);
    for (let attempt = 0; ; attempt++) {
      const before = transfer.size;
      try {
        await transfer.append(await source(transfer.size));
        break;
      } catch (error) {
        partial.transferStopped();
        opts.signal?.throwIfAborted();
        if (error instanceof WrongContent || error instanceof DiskFailure) throw error;
        // The transfer made progress since the last failure: count the attempts from 0 again.
        if (transfer.size > before) attempt = 0;
        if (!(await opts.retry?.(error, attempt))) throw error;
      }
    }
    transfer.verifyDigest();
    partial.complete();
    await handle.sync();
    return transfer.size;
  }

  /** Hashes a stored blob again. If it no longer matches its digest, removes it and returns false. */
  async isUndamaged(digest: Digest): Promise<boolean> {
    const hash = createHash(algorithmOf(digest));
    for await (const chunk of this.stream(digest)) hash.update(chunk);
    const isWhole = hash.digest('hex') === hexOf(digest);
    if (!isWhole) this.remove(digest);
    return isWhole;
  }

  /** Removes a blob and returns its size in bytes. The disk space is free once the trash has been emptied. */
  remove(digest: Digest): number {
    const size = this.#sizes.get(digest);
    if (size === undefined) return 0;
    this.#sizes.delete(digest);
    moveToTrash(this.path(digest), this.#trash);
    return size;
  }
}

/** The content does not match the digest or size. Another attempt at the same source would fail as well. */
class WrongContent extends ShoalError {
  constructor(message: string) {
    super('FAILED_PRECONDITION', message);
  }
}

/** Writing to this node's disk failed. Another source would not help. */
class DiskFailure extends ShoalError {
  constructor(cause: unknown) {
    const failure = writeFailure(cause);
    super(codeOf(failure), messageOf(failure), { cause });
  }
}

interface Disk {
  readonly handle: FileHandle;
  readonly reserve: DiskReserve;
  readonly partial: PartialBlob;
}

class Transfer {
  readonly #disk: Disk;
  readonly #hash: Hash;
  readonly #digest: Digest;
  readonly #opts: IngestOpts;
  size = 0;

  constructor(disk: Disk, hash: Hash, digest: Digest, opts: IngestOpts) {
    this.#disk = disk;
    this.#hash = hash;
    this.#digest = digest;
    this.#opts = opts;
  }

  async append(chunks: BlobChunks): Promise<void> {
    this.#disk.partial.transferStarted(chunks);
    for await (const chunk of chunks) {
      this.#opts.signal?.throwIfAborted();
      if (this.#opts.size !== undefined && this.size + chunk.length > this.#opts.size) {
        throw new WrongContent(`${this.#digest}: expected ${this.#opts.size} bytes, got more`);
      }
      // A failed write ends the transfer for good, so the hash may run ahead of it.
      const written = this.#write(chunk);
      this.#hash.update(chunk);
      await written;
      this.size += chunk.length;
      countStreamed(chunk.length);
      this.#disk.partial.bytesWritten(this.size);
      this.#opts.onProgress?.(this.size);
    }
    if (this.#opts.size !== undefined && this.size < this.#opts.size) {
      throw new ShoalError(
        'UNAVAILABLE',
        `${this.#digest}: unexpected EOF: got ${this.size} of ${this.#opts.size} bytes`,
      );
    }
  }

  async #write(chunk: Uint8Array): Promise<void> {
    const { handle, reserve } = this.#disk;
    try {
      reserve.take(chunk.length);
      for (let at = 0; at < chunk.length;) {
        at += (await handle.write(chunk, at, chunk.length - at, this.size + at)).bytesWritten;
      }
    } catch (error) {
      throw new DiskFailure(error);
    }
  }

  verifyDigest(): void {
    const found = `${algorithmOf(this.#digest)}:${this.#hash.digest('hex')}`;
    if (found !== this.#digest) {
      throw new WrongContent(`filesystem layer verification failed for digest ${this.#digest}: got ${found}`);
    }
  }
}

export async function* singleChunk(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

function missing(digest: Digest): ShoalError {
  return new ShoalError('NOT_FOUND', `blob ${digest} is not in the image store`);
}
