import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { LogArchive } from '#proto/types/volumes/database-log.ts';
import type { VolumeStamp } from '#proto/types/volumes/stamp.ts';
import type { VolumeDisk } from '../../disk.ts';
import type { LogDriver } from '../log-driver.ts';
import { standbyCopyOf } from '../replay/copy-paths.ts';
import type { ChainFolders } from './chain-folders.ts';
import { type ChainKey, FIRST_SEGMENT, type Segment, type StoredChain } from './plan/chain.ts';
import {
  type ChainFacts,
  copyNeedOf,
  endsBefore,
  hasEnded,
  isCurrent,
  missingSegmentOf,
} from './plan/duties.ts';
import { retentionOf } from './plan/retention.ts';

/** Uploads the log to the backup repository. */
interface ChainArchives {
  assign(key: ChainKey, volume: AssignedVolume): void;
  /** Returns the name of the oldest segment that must stay; undefined if none. */
  needsFrom(key: ChainKey): string | undefined;
  reportOf(key: ChainKey): LogArchive | undefined;
  release(key: ChainKey): Promise<void>;
}

export interface ChainLogModules {
  readonly folders: Pick<
    ChainFolders,
    'create' | 'update' | 'segments' | 'tail' | 'removeSegments' | 'remove' | 'freeBytes'
  >;
  readonly disk: Pick<VolumeDisk, 'read' | 'stagingPaths'>;
  readonly driver: Pick<LogDriver, 'gapIn' | 'neededFrom'>;
  readonly archives?: ChainArchives | undefined;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
}

const READ_COPY_AGAIN_MS = 60_000;

/** The directory of one chain: finds gaps in it, and deletes what nothing needs. Calls must not overlap. */
export class ChainLog {
  readonly #key: ChainKey;
  readonly #modules: ChainLogModules;
  #stored: StoredChain | undefined;
  #isFull = false;
  #completed = FIRST_SEGMENT;
  /** What the standby copy with this id needs. Without `from`, that could not be read. */
  #copy: { readonly id: number; readonly from?: string; readonly atMs: number } | undefined;

  constructor(key: ChainKey, stored: StoredChain | undefined, modules: ChainLogModules) {
    this.#key = key;
    this.#stored = stored;
    this.#modules = modules;
  }

  get stored(): StoredChain | undefined {
    return this.#stored;
  }

  /** Whether the log must not grow. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Notes a segment that the follower has completed. The next check looks for it. Unlike the others, this call may overlap. */
  expect(completed: string): void {
    this.#completed = completed;
  }

  async create(stamp: VolumeStamp): Promise<void> {
    await this.#modules.folders.create({ ...this.#key, stamp });
    this.#stored = { ...this.#key, stamp };
  }

  async close(): Promise<void> {
    await this.check();
    await this.#store({ isClosed: true });
  }

  /** Returns the segments. Stores which there are, or the fault if one is missing. */
  async check(): Promise<Segment[]> {
    if (this.#stored === undefined) return [];
    // A listing may be older than what is noted meanwhile.
    const completed = this.#completed;
    const segments = await this.#modules.folders.segments(this.#key).catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    });
    if (segments === undefined) {
      await this.#break('the directory of its log is gone');
      return [];
    }
    const missing = missingSegmentOf(this.#stored, segments, this.#modules.driver.gapIn);
    const [first, last] = [this.#stored.range?.first ?? segments[0]?.name, segments.at(-1)?.name];
    if (missing !== undefined) await this.#break(`segment ${missing} of its log is missing, or cut off`);
    else if (endsBefore(segments, completed))
      await this.#break(
        `its log lacks segment ${completed}, which it has confirmed, as after a return from a snapshot`,
      );
    else if (first && last) await this.#store({ range: { first, last } });
    return segments;
  }

  async keepUp(facts: () => ChainFacts, signal: AbortSignal): Promise<void> {
    const { folders, disk, archives } = this.#modules;
    // A directory that has lost its note is not listed, but takes space.
    if (this.#stored === undefined) return isCurrent(facts()) ? undefined : await this.#remove();
    const copyNeedsFrom = await this.#copyNeedsFrom(facts(), signal);
    const segments = await this.check();
    if (copyNeedsFrom && copyNeedsFrom < (this.#stored.range?.first ?? FIRST_SEGMENT))
      await this.#break(`its log lacks segment ${copyNeedsFrom}, which the standby copy needs`);
    const [freeBytes, { standby }] = [await folders.freeBytes(), await disk.read(this.#key.volume)];
    const { assigned } = facts();
    if (assigned) archives?.assign(this.#key, assigned);
    const retention = retentionOf({
      ...{ segments, copyNeedsFrom, freeBytes },
      hasEnded: hasEnded(facts(), standby !== undefined),
      archiveNeedsFrom: assigned && archives?.needsFrom(this.#key),
    });
    this.#isFull = retention.kind === 'keep' && retention.isFull;
    if (retention.kind === 'remove') await this.#remove();
    else if (retention.from !== undefined) await this.#trim(segments, retention.from);
  }

  async #copyNeedsFrom(facts: ChainFacts, signal: AbortSignal): Promise<string | undefined> {
    const { clock, log } = this.#modules;
    const id = copyNeedOf(facts);
    if (typeof id !== 'number') return id === 'all' ? FIRST_SEGMENT : undefined;
    const { from, atMs = 0 } = this.#copy ?? {};
    const isKnown =
      this.#copy?.id === id && (from !== undefined || clock.monotonicMs() < atMs + READ_COPY_AGAIN_MS);
    if (isKnown) return from ?? FIRST_SEGMENT;
    try {
      const found = await this.#readCopy(facts, id, signal);
      if (found !== undefined) this.#copy = { id, from: found, atMs: clock.monotonicMs() };
      return found ?? FIRST_SEGMENT;
    } catch (err) {
      signal.throwIfAborted();
      log.warn('cannot read which log the standby copy needs, retrying', { volume: facts.volume, err });
      this.#copy = { id, atMs: clock.monotonicMs() };
      return FIRST_SEGMENT;
    }
  }

  /** Returns undefined if the directory of the standby copy has another one, before or afterwards. */
  async #readCopy(
    { volume, assigned }: ChainFacts,
    id: number,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { disk, driver } = this.#modules;
    const isThere = async (): Promise<boolean> => (await disk.read(volume)).standby?.id === id;
    const copy = assigned && standbyCopyOf(assigned, disk, [volume]);
    if (copy === undefined || !(await isThere())) return undefined;
    const from = await driver.neededFrom(copy, signal);
    return (await isThere()) ? from : undefined;
  }

  /** Stores the new beginning first, so that an interruption looks like no gap. */
  async #trim(segments: readonly Segment[], first: string): Promise<void> {
    const old = segments.filter(({ name }) => name < first);
    const range = this.#stored?.range;
    if (range && first > range.first) await this.#store({ range: { ...range, first } });
    if (old.length > 0) await this.#modules.folders.removeSegments(this.#key, old);
  }

  async #remove(): Promise<void> {
    await this.#modules.archives?.release(this.#key);
    await this.#modules.folders.remove(this.#key);
    this.#stored = undefined;
  }

  /** The fault holds even if it cannot be stored. The next daemon finds it again. */
  async #break(fault: string): Promise<void> {
    if (this.#stored === undefined || this.#stored.fault !== undefined) return;
    const { folders, log } = this.#modules;
    log.error('the log of a database is broken', { ...this.#key, fault });
    this.#stored = { ...this.#stored, fault };
    await folders.update(this.#stored).catch(() => undefined);
  }

  async #store(change: Pick<StoredChain, 'range' | 'isClosed'>): Promise<void> {
    const next = this.#stored && { ...this.#stored, ...change };
    if (next === undefined || sameValue(next, this.#stored)) return;
    if (next.fault === undefined) await this.#modules.folders.update(next);
    this.#stored = next;
  }
}
