/*
 * Packs many small byte strings into one buffer, because each buffer that crosses between threads has a fixed cost far
 * above that of its bytes. Layout: count (u32), end offset of each string (u32), then the strings.
 */

export type PackedBuffers = Uint8Array<ArrayBuffer>;

/** Buffers of at least this size are transferred to the other thread, smaller ones copied. */
const TRANSFER_BYTES_MIN = 16 * 1024;

export function packBuffers(strings: readonly Uint8Array[]): PackedBuffers {
  const headBytes = 4 * (1 + strings.length);
  const bytes = new Uint8Array(strings.reduce((sum, string) => sum + string.length, headBytes));
  const head = new Uint32Array(bytes.buffer, 0, 1 + strings.length);
  head[0] = strings.length;
  let end = headBytes;
  for (const [at, string] of strings.entries()) {
    bytes.set(string, end);
    end += string.length;
    head[at + 1] = end;
  }
  return bytes;
}

/** Returns the strings as views of the packed buffer. */
export function unpackBuffers(packed: PackedBuffers): Uint8Array[] {
  const [count = 0] = new Uint32Array(packed.buffer, packed.byteOffset, 1);
  let from = 4 * (1 + count);
  return Array.from(new Uint32Array(packed.buffer, packed.byteOffset + 4, count), (end) => {
    const string = packed.subarray(from, end);
    from = end;
    return string;
  });
}

/** Returns the transfer list for postMessage: the buffer if transferring is cheaper than copying. */
export function transferList(bytes: Uint8Array<ArrayBuffer>): ArrayBuffer[] {
  return bytes.length < TRANSFER_BYTES_MIN ? [] : [bytes.buffer];
}
