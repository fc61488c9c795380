import { copyBytes } from './bytes.ts';

const CHUNK_BYTES = 1024 * 1024;
/** Block sizes are multiples of this. */
const UNIT_BYTES = 32;
const UNITS_IN_CHUNK = CHUNK_BYTES / UNIT_BYTES;
const LENGTH_BYTES = 2;
const BITS_IN_BYTE = 8;
const BYTE = 0xff;
/** Block numbers from this value on denote large blocks, stored outside the chunks. Lower numbers address up to 64 GiB. */
const FIRST_LARGE = 2 ** 31;
/**
 * Size classes in bytes. There are few, so that freed blocks can be reused. The smallest fits most tasks even in their final
 * state, so that a growing task rarely moves to another block.
 */
const SIZES = [96, 128, 192, 256, 384, 512, 768, 1024, 2048, 4096];

/** Index into SIZES by number of units. */
const SIZE_OF_UNITS = Array.from({ length: (SIZES.at(-1) as number) / UNIT_BYTES + 1 }, (_, units) =>
  SIZES.findIndex((size) => size >= units * UNIT_BYTES),
);

/**
 * A slab allocator for small byte strings outside of the garbage-collected heap. Freed blocks are reused for strings of
 * the same size class; chunks are never returned, so memory use follows the highest number of blocks of each size.
 */
export class Slab {
  readonly #chunks: Buffer[] = [];
  /** Freed blocks by size class. */
  readonly #free: number[][] = SIZES.map(() => []);
  /** Byte strings that are larger than the largest block. */
  readonly #large = new Map<number, Buffer>();
  #largeMade = 0;
  /** Offset of the free space in the newest chunk. */
  #at = CHUNK_BYTES;

  /** Stores a copy of `length` bytes starting at `from` and returns the number of the block, which is never 0. */
  add(bytes: Buffer, from = 0, length = bytes.length): number {
    const size = sizeFor(length);
    if (size === undefined) return this.#addLarge(bytes.subarray(from, from + length));
    const block = this.#free[size]?.pop() ?? this.#cut(SIZES[size] as number);
    this.#write(block, bytes, from, length);
    return block;
  }

  /** Replaces the content of a block. Returns its number, which changes if the size class does. */
  replace(block: number, bytes: Buffer, from = 0, length = bytes.length): number {
    const size = sizeFor(length);
    if (size !== undefined && block < FIRST_LARGE && size === sizeFor(this.#lengthOf(block))) {
      this.#write(block, bytes, from, length);
      return block;
    }
    this.remove(block);
    return this.add(bytes, from, length);
  }

  remove(block: number): void {
    if (block >= FIRST_LARGE) this.#large.delete(block);
    else this.#free[sizeFor(this.#lengthOf(block)) as number]?.push(block);
  }

  /** Returns the buffer that contains the block, valid until the next change. See startOf() and lengthOf(). */
  bytesOf(block: number): Buffer {
    return block >= FIRST_LARGE ? (this.#large.get(block) as Buffer) : this.#chunkOf(block);
  }

  startOf(block: number): number {
    return block >= FIRST_LARGE ? 0 : offsetOf(block) + LENGTH_BYTES;
  }

  lengthOf(block: number): number {
    return block >= FIRST_LARGE ? this.bytesOf(block).length : this.#lengthOf(block);
  }

  #addLarge(bytes: Buffer): number {
    const block = FIRST_LARGE + this.#largeMade++;
    this.#large.set(block, Buffer.from(bytes));
    return block;
  }

  #cut(bytes: number): number {
    if (this.#at + bytes > CHUNK_BYTES) {
      this.#chunks.push(Buffer.alloc(CHUNK_BYTES));
      // Skips the first unit, so that no block has the number 0.
      this.#at = this.#chunks.length === 1 ? UNIT_BYTES : 0;
    }
    const block = ((this.#chunks.length - 1) * CHUNK_BYTES + this.#at) / UNIT_BYTES;
    this.#at += bytes;
    return block;
  }

  #write(block: number, bytes: Buffer, from: number, length: number): void {
    const chunk = this.#chunkOf(block);
    const at = offsetOf(block);
    chunk[at] = length & BYTE;
    chunk[at + 1] = length >> BITS_IN_BYTE;
    copyBytes(bytes, from, length, chunk, at + LENGTH_BYTES);
  }

  #lengthOf(block: number): number {
    const chunk = this.#chunkOf(block);
    const at = offsetOf(block);
    return (chunk[at] as number) + ((chunk[at + 1] as number) << BITS_IN_BYTE);
  }

  #chunkOf(block: number): Buffer {
    return this.#chunks[Math.floor(block / UNITS_IN_CHUNK)] as Buffer;
  }
}

function sizeFor(bytes: number): number | undefined {
  return SIZE_OF_UNITS[Math.ceil((bytes + LENGTH_BYTES) / UNIT_BYTES)];
}

function offsetOf(block: number): number {
  return (block % UNITS_IN_CHUNK) * UNIT_BYTES;
}
