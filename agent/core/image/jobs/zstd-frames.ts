/*
 * Finds the ends of frames in a zstd stream (RFC 8878, section 3.1). Node's decoder stops without an error at a frame
 * that ends in the middle of a chunk (nodejs/node#64741), and continues only if each frame begins a new chunk.
 */

const FRAME_MAGIC = 0xfd2fb528;
/** The lowest four bits of a skippable frame's magic number may have any value. */
const SKIPPABLE_MAGIC = 0x184d2a50;
const MAGIC_BYTES = 4;
const BLOCK_HEADER_BYTES = 3;
const CHECKSUM_BYTES = 4;
/** A block of this type consists of one byte, and its size is the number of repetitions. */
const RLE_BLOCK = 1;

/** Whether content begins with a zstd frame, which may be a skippable one. */
export function isZstd(head: Buffer): boolean {
  if (head.length < MAGIC_BYTES) return false;
  const magic = head.readUInt32LE();
  return magic === FRAME_MAGIC || isSkippable(magic);
}

function isSkippable(magic: number): boolean {
  return magic >>> 4 === SKIPPABLE_MAGIC >>> 4;
}

/** The next part of a frame: either a little-endian number to read, or bytes to skip. */
interface Field {
  readonly bytes: number;
  readonly isNumber: boolean;
}

const numberOf = (bytes: number): Field => ({ bytes, isNumber: true });
const dataOf = (bytes: number): Field => ({ bytes, isNumber: false });

/** Yields the fields of one frame, and receives the value of each number. */
function* fieldsOfFrame(): Generator<Field, void, number> {
  const magic = yield numberOf(MAGIC_BYTES);
  if (isSkippable(magic)) return void (yield dataOf(yield numberOf(4)));
  if (magic !== FRAME_MAGIC) throw new Error('expected a frame, found other data');
  const descriptor = yield numberOf(1);
  yield dataOf(headerBytesAfter(descriptor));
  for (let isLast = false; !isLast;) {
    const header = yield numberOf(BLOCK_HEADER_BYTES);
    isLast = (header & 1) === 1;
    yield dataOf(((header >> 1) & 3) === RLE_BLOCK ? 1 : header >> 3);
  }
  if (descriptor & 0x04) yield dataOf(CHECKSUM_BYTES);
}

/** Returns the size of the window descriptor, the dictionary id and the content size together. */
function headerBytesAfter(descriptor: number): number {
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const [sizeFlag, dictionaryFlag] = [descriptor >> 6, descriptor & 3];
  const sizeBytes = sizeFlag === 0 ? Number(isSingleSegment) : 2 ** sizeFlag;
  return Number(!isSingleSegment) + (dictionaryFlag === 3 ? 4 : dictionaryFlag) + sizeBytes;
}

/** Tracks the position within one frame across chunks. */
class Frame {
  readonly #fields = fieldsOfFrame();
  #field = this.#fields.next();
  #bytesRead = 0;
  #value = 0;

  get isComplete(): boolean {
    return this.#field.done === true;
  }

  /** Returns how many bytes at the start of the chunk belong to this frame. */
  read(chunk: Buffer): number {
    let at = 0;
    while (!this.#field.done) {
      const { bytes, isNumber } = this.#field.value;
      const length = Math.min(bytes - this.#bytesRead, chunk.length - at);
      if (isNumber && length > 0) this.#value += chunk.readUIntLE(at, length) * 256 ** this.#bytesRead;
      at += length;
      this.#bytesRead += length;
      if (this.#bytesRead < bytes) break;
      this.#field = this.#fields.next(this.#value);
      this.#bytesRead = 0;
      this.#value = 0;
    }
    return at;
  }
}

/** Yields the same bytes, with each frame beginning a new chunk. Throws if the stream ends within a frame. */
export async function* splitAtFrames(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let frame: Frame | undefined;
  for await (let chunk of chunks) {
    while (chunk.length > 0) {
      frame ??= new Frame();
      const length = frame.read(chunk);
      yield chunk.subarray(0, length);
      chunk = chunk.subarray(length);
      if (frame.isComplete) frame = undefined;
    }
  }
  if (frame) throw new Error('unexpected end of file');
}
