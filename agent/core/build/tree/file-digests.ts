import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';

/** Inode, times of the last change and modification, and size, each as a 64-bit number. Together they identify unchanged content. */
const FIELDS = ['ino', 'ctimeMs', 'mtimeMs', 'size'] as const;
const NUMBER_BYTES = 8;
const FACTS_BYTES = FIELDS.length * NUMBER_BYTES;
const DIGEST_BYTES = 32;
const RECORD_BYTES = FACTS_BYTES + DIGEST_BYTES;
const RECORDS_MIN = 64;

/**
 * Caches the SHA-256 digests of files, so that files hashed for an earlier build are not read again. A program can set a
 * file's modification time, but not that of its last change.
 */
export class FileDigests {
  readonly #known: Buffer;
  /** Offset of a record in `known`, by inode. */
  readonly #places = new Map<number, number>();
  #records = Buffer.allocUnsafeSlow(RECORDS_MIN * RECORD_BYTES);
  #used = 0;

  /** `known` are the records of an earlier instance. */
  constructor(known: Uint8Array) {
    this.#known = Buffer.from(known.buffer, known.byteOffset, known.byteLength);
    for (let at = 0; at < known.length; at += RECORD_BYTES)
      this.#places.set(this.#known.readDoubleLE(at), at);
  }

  /** Returns the digest of a file, in hex. Calls `content` only if the digest is not cached. */
  of(stats: Stats, content: () => Iterable<Buffer>): string {
    const at = this.#add(stats);
    const known = this.#places.get(stats.ino);
    const end = at + FACTS_BYTES;
    const isKnown =
      known !== undefined && this.#records.compare(this.#known, known, known + FACTS_BYTES, at, end) === 0;
    if (isKnown) this.#known.copy(this.#records, end, known + FACTS_BYTES, known + RECORD_BYTES);
    else this.#records.set(digestOf(content()), end);
    return this.#records.toString('hex', end, end + DIGEST_BYTES);
  }

  /** Returns the records of all files that this instance was asked for, without the unused part of their buffer. */
  records(): Uint8Array {
    return new Uint8Array(this.#records.subarray(0, this.#used));
  }

  /** Begins a record and returns its offset. */
  #add(stats: Stats): number {
    const at = this.#used;
    this.#used += RECORD_BYTES;
    if (this.#used > this.#records.length) {
      const larger = Buffer.allocUnsafeSlow(this.#records.length * 2);
      this.#records.copy(larger);
      this.#records = larger;
    }
    for (const [index, field] of FIELDS.entries())
      this.#records.writeDoubleLE(stats[field], at + index * NUMBER_BYTES);
    return at;
  }
}

function digestOf(content: Iterable<Buffer>): Buffer {
  const hash = createHash('sha256');
  for (const piece of content) hash.update(piece);
  return hash.digest();
}
