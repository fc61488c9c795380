import { invalid } from '../base/errors.ts';

/* Splits a byte stream into frames. Each frame is preceded by its length. */

const LENGTH_BYTES = 4;

/** How the length of a frame is written before it. */
export interface FrameHeader {
  readonly bytes: number;
  /** Returns the length of the frame whose complete header starts at `at`. */
  readonly length: (data: Buffer, at: number) => number;
}

/** A length as u32, little-endian. */
const PLAIN_HEADER: FrameHeader = { bytes: LENGTH_BYTES, length: (data, at) => data.readUInt32LE(at) };

/** Encodes a frame. */
export function frameOf(content: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(LENGTH_BYTES + content.length);
  frame.writeUInt32LE(content.length, 0);
  frame.set(content, LENGTH_BYTES);
  return frame;
}

/** Reassembles frames from chunks of a stream. */
export class FrameReader {
  readonly #bytesMax: number;
  readonly #header: FrameHeader;
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** Bytes needed before the next frame can be complete. */
  #needed: number;

  /** `bytesMax` limits the size of a frame. */
  constructor(bytesMax: number, header = PLAIN_HEADER) {
    this.#bytesMax = bytesMax;
    this.#header = header;
    this.#needed = header.bytes;
  }

  /**
   * Adds a chunk and returns the frames that are now complete, as views of the received bytes. INVALID_ARGUMENT for a
   * frame over the limit.
   */
  push(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    return this.#bytes < this.#needed ? [] : this.#whole();
  }

  #whole(): Buffer[] {
    const all = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks);
    const frames: Buffer[] = [];
    let at = 0;
    for (let end = this.#endOf(all, at); end <= all.length; end = this.#endOf(all, at)) {
      frames.push(all.subarray(at + this.#header.bytes, end));
      at = end;
    }
    this.#needed = this.#endOf(all, at) - at;
    this.#chunks = at === all.length ? [] : [all.subarray(at)];
    this.#bytes = all.length - at;
    return frames;
  }

  /** Returns the end offset of the frame that starts at `at`, or of its header if the header is still incomplete. */
  #endOf(all: Buffer, at: number): number {
    const { bytes, length: lengthOf } = this.#header;
    if (all.length - at < bytes) return at + bytes;
    const length = lengthOf(all, at);
    if (length <= this.#bytesMax) return at + bytes + length;
    const message = `a frame of ${length} bytes was announced, and at most ${this.#bytesMax} are allowed`;
    throw invalid(message);
  }
}
