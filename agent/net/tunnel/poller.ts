import { fixedMemory, native } from './native.ts';

/** A file descriptor to poll. `serve` is called when it is readable, and need not read everything. */
export interface Source {
  readonly descriptor: number;
  serve(): void;
}

const POLLIN = 1;
/** `struct pollfd`: descriptor, wanted events, and the events that occurred. */
const ENTRY = { events: 4, occurred: 6, bytes: 8 } as const;

/** Waits for many sources with poll(2), and serves each one that is readable. */
export class Poller {
  #memory = fixedMemory(64 * ENTRY.bytes);
  #sources: readonly Source[] = [];

  watch(sources: readonly Source[]): void {
    // The memory grows by doubling, because it is never freed.
    while (this.#memory.bytes.length < sources.length * ENTRY.bytes)
      this.#memory = fixedMemory(2 * this.#memory.bytes.length);
    for (const [i, { descriptor }] of sources.entries()) {
      this.#memory.bytes.writeInt32LE(descriptor, i * ENTRY.bytes);
      this.#memory.bytes.writeInt16LE(POLLIN, i * ENTRY.bytes + ENTRY.events);
    }
    this.#sources = sources;
  }

  /** Waits until a source is readable (without a timeout if `waitMs` is -1), and serves all readable sources. */
  serve(waitMs: number): void {
    const { bytes, address } = this.#memory;
    if (native.poll(address, this.#sources.length, waitMs) <= 0) return;
    for (let i = 0; i < this.#sources.length; i++)
      if (bytes.readInt16LE(i * ENTRY.bytes + ENTRY.occurred) !== 0) this.#sources[i]?.serve();
  }
}
