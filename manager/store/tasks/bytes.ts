/*
 * Binary encoding of task bodies: variable-length integers and length-prefixed strings. Snapshots contain the same
 * bytes, so the encoding must not change.
 */

const FIRST_BYTES = 1024;
const NONE: Buffer = Buffer.alloc(0);
/**
 * The highest bit of a byte means that more bytes follow. In the first byte of a signed number the next bit is the
 * sign.
 */
const LOW_BITS = 128;
const SIGNED_LOW_BITS = 64;
const SHORT_CHARS = 40;

/** Up to this length a loop is faster than a call of Buffer.copy. */
const SHORT_BYTES = 96;

export function copyBytes(from: Buffer, start: number, length: number, into: Buffer, at: number): void {
  if (length > SHORT_BYTES) from.copy(into, at, start, start + length);
  else for (let byte = 0; byte < length; byte++) into[at + byte] = from[start + byte] as number;
}

/** Appends encoded values to a growing buffer. */
export class ByteWriter {
  #bytes = NONE;
  #at = 0;

  /** Starts again at the beginning and overwrites the previous bytes. */
  restart(): void {
    this.#at = 0;
  }

  /** Frees the buffer. */
  forget(): void {
    this.#bytes = NONE;
    this.#at = 0;
  }

  /** The buffer; its first `length` bytes were written since restart(). Valid until the next write. */
  get bytes(): Buffer {
    return this.#bytes;
  }

  get length(): number {
    return this.#at;
  }

  /** Writes an integer from 0 to 2^53. */
  count(value: number): void {
    this.#room(8);
    let rest = value;
    while (rest >= LOW_BITS) {
      const high = Math.floor(rest / LOW_BITS);
      this.#bytes[this.#at++] = rest - high * LOW_BITS + LOW_BITS;
      rest = high;
    }
    this.#bytes[this.#at++] = rest;
  }

  /** Writes an integer between -2^53 and 2^53. The first byte holds the sign and the lowest six bits. */
  signed(value: number): void {
    this.#room(1);
    const size = Math.abs(value);
    const rest = Math.floor(size / SIGNED_LOW_BITS);
    const low = size - rest * SIGNED_LOW_BITS;
    this.#bytes[this.#at++] = low + (value < 0 ? SIGNED_LOW_BITS : 0) + (rest > 0 ? LOW_BITS : 0);
    if (rest > 0) this.count(rest);
  }

  text(value: string): void {
    if (value.length <= SHORT_CHARS && this.#maybeAscii(value)) return;
    const bytes = Buffer.byteLength(value);
    this.count(bytes);
    this.#room(bytes);
    this.#at += this.#bytes.write(value, this.#at, 'utf8');
  }

  /** Writes a hexadecimal string as half as many bytes. */
  hex(value: string): void {
    this.#room(value.length / 2);
    this.#at += this.#bytes.write(value, this.#at, 'hex');
  }

  /**
   * Writes a short ASCII string; returns false without writing if it is not ASCII. Faster than a call to Buffer.write.
   */
  #maybeAscii(value: string): boolean {
    this.#room(1 + SHORT_CHARS);
    const from = this.#at + 1;
    for (let char = 0; char < value.length; char++) {
      const code = value.charCodeAt(char);
      if (code >= LOW_BITS) return false;
      this.#bytes[from + char] = code;
    }
    this.#bytes[this.#at] = value.length;
    this.#at = from + value.length;
    return true;
  }

  /** Writes bytes without a length. */
  raw(bytes: Buffer, start: number, length: number): void {
    this.#room(length);
    copyBytes(bytes, start, length, this.#bytes, this.#at);
    this.#at += length;
  }

  #room(bytes: number): void {
    if (this.#at + bytes <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafe(Math.max(FIRST_BYTES, this.#bytes.length * 2, this.#at + bytes));
    this.#bytes.copy(larger);
    this.#bytes = larger;
  }
}

/** Reads values in the order in which ByteWriter wrote them. */
export class ByteReader {
  #bytes: Buffer = NONE;
  #at = 0;

  restart(bytes: Buffer, at: number): void {
    this.#bytes = bytes;
    this.#at = at;
  }

  count(): number {
    let value = 0;
    for (let scale = 1; ; scale *= LOW_BITS) {
      const byte = this.#bytes[this.#at++] as number;
      if (byte < LOW_BITS) return value + byte * scale;
      value += (byte - LOW_BITS) * scale;
    }
  }

  signed(): number {
    const first = this.#bytes[this.#at++] as number;
    const low = first % SIGNED_LOW_BITS;
    const size = first < LOW_BITS ? low : low + this.count() * SIGNED_LOW_BITS;
    return first % LOW_BITS < SIGNED_LOW_BITS ? size : -size;
  }

  text(): string {
    const from = this.skip(this.count());
    return this.#bytes.toString('utf8', from, this.#at);
  }

  hex(bytes: number): string {
    const from = this.skip(bytes);
    return this.#bytes.toString('hex', from, this.#at);
  }

  /** Fills `into` with the next bytes. */
  raw(into: Buffer): void {
    const from = this.skip(into.length);
    this.#bytes.copy(into, 0, from, this.#at);
  }

  /** Skips bytes and returns the offset of the first one. */
  skip(bytes: number): number {
    const from = this.#at;
    this.#at += bytes;
    return from;
  }
}
