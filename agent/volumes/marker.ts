import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { Log } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { WriteMark } from '#proto/types/volumes/volume.ts';
import type { VolumeDisk } from './disk.ts';
import { hasCurrentData, type VolumeFacts } from './plan/next-change.ts';

export interface MarkerModules {
  readonly disk: Pick<VolumeDisk, 'containers' | 'read' | 'mark'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly log: Log;
}

/** Each mark costs a write to the managers' log. A snapshot from after the last mark looks like a loss of power. */
const MARK_EVERY_MS = MINUTE_MS;

/**
 * Advances the mark of a volume's data: when a container that writes to it starts or ends, each minute in between, and before and
 * after a copy. A mark is synced before it is reported, so only a disk that has gone back in time has a lower one than the managers.
 */
export class Marker {
  readonly #name: string;
  readonly #modules: MarkerModules;
  /** A phase and a pass may mark at the same time. */
  readonly #mutex = new Mutex();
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
    const writers = this.#runningWriters();
    if (writers !== this.#writers) this.#dueAtMs = Number.NEGATIVE_INFINITY;
    this.#writers = writers;
  }

  /** Returns the facts with the new mark. Never rejects: a full or read-only disk must still give its copies. */
  async maybeAdvance(facts: VolumeFacts, beginsCopy: boolean): Promise<VolumeFacts> {
    const { clock } = this.#modules;
    if (!beginsCopy && this.waitMs > 0) return facts;
    this.#dueAtMs = this.#writers === '' ? Number.POSITIVE_INFINITY : clock.monotonicMs() + MARK_EVERY_MS;
    const { folder } = facts.local;
    const mark = hasCurrentData(facts) ? await this.#mutex.run(() => this.#advance(facts)) : undefined;
    return folder && mark ? { ...facts, local: { ...facts.local, folder: { ...folder, mark } } } : facts;
  }

  /**
   * Call this when a copy has been read. It may have writes from after the last mark, which a snapshot with that mark lacks. If no
   * writer runs, their end is marked anyway, and the copy must not pass for that last state. Never rejects.
   */
  advanceIfWritten(facts: VolumeFacts): Promise<WriteMark | undefined> {
    return this.#mutex.run(async () =>
      this.#runningWriters() === '' ? undefined : await this.#advance(facts),
    );
  }

  #runningWriters(): string {
    const containers = this.#modules.disk.containers(this.#name);
    return containers.flatMap(({ id, isRunning, writes }) => (isRunning && writes ? id : [])).join();
  }

  async #advance(facts: VolumeFacts): Promise<WriteMark | undefined> {
    const { disk, clock, log } = this.#modules;
    try {
      const local = await disk.read(this.#name);
      const { stamp, mark: last } = local.folder ?? {};
      if (stamp === undefined || !hasCurrentData({ ...facts, local })) return undefined;
      const mark = { ...stamp, count: (last?.count ?? 0) + 1, atMs: Math.floor(clock.wallMs()) };
      await disk.mark(this.#name, mark);
      return mark;
    } catch (err) {
      log.warn('cannot mark the writes to a volume', { volume: this.#name, err });
      return undefined;
    }
  }
}
