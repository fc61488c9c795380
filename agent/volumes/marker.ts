import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { Log } from '#proto/base/log.ts';
import type { VolumeDisk } from './disk.ts';
import { hasCurrentData, type VolumeFacts } from './plan/next-change.ts';

export interface MarkerModules {
  readonly disk: Pick<VolumeDisk, 'containers' | 'mark'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly log: Log;
}

/** Each mark costs a write to the managers' log. A snapshot from after the last mark looks like a loss of power. */
const MARK_EVERY_MS = MINUTE_MS;

/**
 * Advances the mark of a volume's data: when a container that writes to it starts or ends, each minute in between, and before a
 * copy. A mark is synced before it is reported, so only a disk that has gone back in time has a lower one than the managers.
 */
export class Marker {
  readonly #name: string;
  readonly #modules: MarkerModules;
  /** The ids of the running containers that write. */
  #writers = '';
  /** On the monotonic clock. */
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(name: string, modules: MarkerModules) {
    this.#name = name;
    this.#modules = modules;
  }

  /** The time until the next mark; Infinity while no container writes. */
  get waitMs(): number {
    return Math.max(0, this.#dueAtMs - this.#modules.clock.monotonicMs());
  }

  /** Call this at each start and end of a container: a short one may be gone by the next pass. */
  noteWriters(): void {
    const containers = this.#modules.disk.containers(this.#name);
    const writers = containers.flatMap(({ id, isRunning, writes }) => (isRunning && writes ? id : [])).join();
    if (writers !== this.#writers) this.#dueAtMs = Number.NEGATIVE_INFINITY;
    this.#writers = writers;
  }

  /** Returns the facts with the new mark. Never rejects: a full or read-only disk must still give its copies. */
  async maybeAdvance(facts: VolumeFacts, beginsCopy: boolean): Promise<VolumeFacts> {
    const { disk, clock, log } = this.#modules;
    if (!beginsCopy && this.waitMs > 0) return facts;
    this.#dueAtMs = this.#writers === '' ? Number.POSITIVE_INFINITY : clock.monotonicMs() + MARK_EVERY_MS;
    const { folder } = facts.local;
    if (folder?.stamp === undefined || !hasCurrentData(facts)) return facts;
    const mark = { ...folder.stamp, count: (folder.mark?.count ?? 0) + 1, atMs: Math.floor(clock.wallMs()) };
    try {
      await disk.mark(this.#name, mark);
      return { ...facts, local: { ...facts.local, folder: { ...folder, mark } } };
    } catch (err) {
      log.warn('cannot mark the writes to a volume', { volume: this.#name, err });
      return facts;
    }
  }
}
