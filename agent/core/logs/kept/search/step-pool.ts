const BUFFER_BYTES_MAX = 64 * 1024;

/**
 * Puts the records of one step into few buffers, because each buffer is slow to create and to pass to the main thread. Unlike
 * Node's pool, it begins small: a buffer is copied as a whole.
 */
export class StepPool {
  #buffer = Buffer.alloc(0);
  #used = 0;

  encode(text: string, encoding: 'latin1' | 'utf8'): Uint8Array {
    const bytes = Buffer.byteLength(text, encoding);
    if (this.#used + bytes > this.#buffer.length) {
      this.#buffer = Buffer.alloc(Math.max(bytes, Math.min(BUFFER_BYTES_MAX, 2 * this.#buffer.length)));
      this.#used = 0;
    }
    const data = new Uint8Array(this.#buffer.buffer, this.#used, bytes);
    this.#used += this.#buffer.write(text, this.#used, encoding);
    return data;
  }
}
