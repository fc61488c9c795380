import type { Clock } from '#proto/base/clock.ts';

/** 64 bytes for each file: enough for half a million. */
const BYTES_MAX = 32 * 1024 * 1024;
/** After this time without a build, the digests are dropped to free their memory. */
const KEEP_MS = 10 * 60_000;

/** Digests of the files in build contexts, in memory from one build to the next. See FileDigests. */
export class KeptDigests implements Disposable {
  readonly #clock: Pick<Clock, 'timer'>;
  /** Least recently used first. */
  readonly #records = new Map<string, Uint8Array>();
  #cancelTimer: (() => void) | undefined;

  constructor({ clock }: { readonly clock: Pick<Clock, 'timer'> }) {
    this.#clock = clock;
  }

  /** Returns the records of a folder; empty if there are none. */
  get(folder: string): Uint8Array {
    return this.#records.get(folder) ?? new Uint8Array();
  }

  set(folder: string, records: Uint8Array): void {
    this.#records.delete(folder);
    this.#records.set(folder, records);
    let bytes = [...this.#records.values()].reduce((sum, { length }) => sum + length, 0);
    for (const [oldest, { length }] of this.#records) {
      if (bytes <= BYTES_MAX) break;
      this.#records.delete(oldest);
      bytes -= length;
    }
    this.#cancelTimer?.();
    this.#cancelTimer = this.#clock.timer(KEEP_MS, () => this.#records.clear());
  }

  [Symbol.dispose](): void {
    this.#cancelTimer?.();
    this.#records.clear();
  }
}
