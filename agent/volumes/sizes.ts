import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { FolderSize } from '#proto/types/volumes/volume.ts';

export interface SizesModules {
  readonly measure: (name: string) => Promise<number>;
  readonly onMeasured: (name: string) => void;
  readonly clock: Clock;
  readonly log: Log;
}

/** A young volume changes most, so the interval grows from the first to the longest. */
const INTERVAL = { firstMs: 5_000, factor: 4, maxMs: 30 * 60_000 };
/** Measuring a volume takes at most this share of the time, however many files it has. */
const BUSY_SHARE_MAX = 0.01;

interface Entry {
  readonly key: string;
  size?: FolderSize;
  cancel?: () => void;
}

/** Measures the sizes of volumes in the background, one at a time. */
export class VolumeSizes implements Disposable {
  readonly #modules: SizesModules;
  readonly #entries = new Map<string, Entry>();
  readonly #turns = new Mutex();

  constructor(modules: SizesModules) {
    this.#modules = modules;
  }

  of(name: string): FolderSize | undefined {
    return this.#entries.get(name)?.size;
  }

  /** Keeps measuring a volume. Another `key` means another folder, whose size is unknown; undefined ends the measuring. */
  track(name: string, key: string | undefined): void {
    if (this.#entries.get(name)?.key === key) return;
    this.#entries.get(name)?.cancel?.();
    this.#entries.delete(name);
    if (key === undefined) return;
    const entry = { key };
    this.#entries.set(name, entry);
    this.#schedule(name, entry, INTERVAL.firstMs);
  }

  [Symbol.dispose](): void {
    for (const name of this.#entries.keys()) this.track(name, undefined);
  }

  #schedule(name: string, entry: Entry, waitMs: number): void {
    const measure = (): Promise<void> => this.#measure(name, entry, waitMs);
    entry.cancel = this.#modules.clock.timer(waitMs, () => void this.#turns.run(measure));
  }

  async #measure(name: string, entry: Entry, waitedMs: number): Promise<void> {
    const { measure, onMeasured, clock, log } = this.#modules;
    const isTracked = (): boolean => this.#entries.get(name) === entry;
    if (!isTracked()) return;
    const startedMs = clock.monotonicMs();
    try {
      entry.size = { measuredAtMs: Math.floor(clock.wallMs()), sizeBytes: await measure(name) };
    } catch (err) {
      log.debug('cannot measure a volume', { volume: name, err });
    }
    if (!isTracked()) return;
    const restMs = (clock.monotonicMs() - startedMs) / BUSY_SHARE_MAX;
    this.#schedule(name, entry, Math.max(restMs, Math.min(waitedMs * INTERVAL.factor, INTERVAL.maxMs)));
    onMeasured(name);
  }
}
