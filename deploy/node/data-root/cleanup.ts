import { statfsSync } from 'node:fs';
import type { BuildCache } from '#agent/core/build/cache/build-cache.ts';
import { imageRecords } from '#agent/core/build/cache/image-records.ts';
import { chooseRemovals } from '#agent/core/build/cache/records.ts';
import { ownDigestsOf } from '#agent/core/image/cluster/kept-images.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import type { Images } from '#agent/core/image/images.ts';
import { maybeRemoveDangling, unusedDanglingImages } from '#agent/core/image/prune.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { cleanupMarks, type DiskCleanupSetting } from '../config/disk-cleanup.ts';
import type { DaemonOpts } from '../config/flags.ts';
import type { Reserve } from './reserve.ts';

const CHECK_EVERY_MS = 10_000;
/** Anything used within this time stays: an image that was just fetched or built is about to get its container. */
const KEEP_MS = 60_000;
/** Sizes are estimates, as images and build cache share layers. So the clean-up measures the disk after each round. */
const ROUNDS_MAX = 20;

export interface DiskCleanupOpts {
  readonly setting: DiskCleanupSetting;
  /** False if `builder.gc.enabled` is. */
  readonly removesBuildCache: boolean;
}

export interface DiskCleanupModules {
  readonly images: Pick<Images, 'store' | 'kept'>;
  readonly cache: Pick<BuildCache, 'records' | 'prune'>;
  readonly reserve: Pick<Reserve, 'freeDiskSpace'>;
  /** Measures the disk of the image store. */
  readonly measure: () => { readonly freeBytes: number; readonly diskBytes: number };
  readonly clock: Clock;
  readonly log: Log;
}

/** Numbers of removed objects. */
export interface Removed {
  readonly images: number;
  readonly cacheRecords: number;
}

/** Starts the clean-up of the disk that holds the images. */
export function startDiskCleanup(
  { diskCleanup: setting, builder }: Pick<DaemonOpts, 'diskCleanup' | 'builder'>,
  modules: Omit<DiskCleanupModules, 'measure'>,
): DiskCleanup {
  const measure: DiskCleanupModules['measure'] = () => {
    const { bsize, blocks, bfree, bavail } = statfsSync(modules.images.store.root);
    // As in `df`, the blocks that only root may use count neither as used nor as free.
    return { freeBytes: bavail * bsize, diskBytes: (blocks - bfree + bavail) * bsize };
  };
  const removesBuildCache = builder.gc?.enabled !== false;
  return new DiskCleanup({ setting, removesBuildCache }, { ...modules, measure }).start();
}

/** Removes unused images without a tag, and build cache, when the disk runs short of space: least recently used first. */
export class DiskCleanup implements AsyncDisposable {
  readonly #opts: DiskCleanupOpts;
  readonly #modules: DiskCleanupModules;
  readonly #stopped = new AbortController();
  #running: Promise<void> = Promise.resolve();
  #removed: Removed = { images: 0, cacheRecords: 0 };

  constructor(opts: DiskCleanupOpts, modules: DiskCleanupModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /** The totals since the daemon started. */
  get removed(): Removed {
    return this.#removed;
  }

  /** Checks the disk at regular intervals until this object is disposed of. */
  start(): this {
    if (this.#opts.setting.enabled !== false) this.#running = this.#repeat(this.#stopped.signal);
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort(new Error('the daemon is stopping'));
    await this.#running;
  }

  /** Cleans up if the free space is below the mark. Returns false if it is still below the mark afterwards. */
  async check(): Promise<boolean> {
    const { measure, log } = this.#modules;
    const before = { ...measure(), ...this.#removed };
    const { minFreeBytes, targetFreeBytes } = cleanupMarks(this.#opts.setting, before.diskBytes);
    if (before.freeBytes >= minFreeBytes) return true;
    for (let round = 0; round < ROUNDS_MAX && !this.#stopped.signal.aborted; round++)
      if (measure().freeBytes >= targetFreeBytes || !(await this.#removeOldest(targetFreeBytes))) break;
    const { freeBytes } = measure();
    const images = this.#removed.images - before.images;
    const cacheRecords = this.#removed.cacheRecords - before.cacheRecords;
    if (images + cacheRecords > 0)
      log.info('disk cleaned up', {
        images,
        cacheRecords,
        freeBytesBefore: before.freeBytes,
        freeBytes,
        targetFreeBytes,
      });
    return freeBytes >= minFreeBytes;
  }

  async #repeat(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    for (let hasRoom = true; !signal.aborted;) {
      try {
        // After a clean-up that did not suffice, wait until more has become old enough.
        await clock.sleep(hasRoom ? CHECK_EVERY_MS : KEEP_MS, signal);
        hasRoom = await this.check();
      } catch (err) {
        hasRoom = false;
        if (err !== signal.reason) log.warn('cannot clean up the disk, retrying', { err });
      }
    }
  }

  /**
   * Removes what should free half of the missing space, because a record of the build cache may free twice its size. Returns
   * false if nothing could be removed.
   */
  async #removeOldest(targetFreeBytes: number): Promise<boolean> {
    const { images, cache, reserve, measure, clock } = this.#modules;
    const { store } = images;
    const cached = this.#opts.removesBuildCache ? await cache.records() : [];
    const removable = await this.#removableImages();
    const disk = { nowMs: clock.wallMs(), freeBytes: measure().freeBytes };
    const freeBytesMin = (disk.freeBytes + targetFreeBytes) / 2;
    const chosen = chooseRemovals(
      [...imageRecords(store, removable), ...cached],
      { keepMs: KEEP_MS, freeBytesMin },
      disk,
    );
    if (chosen.length === 0) return false;
    const ids = new Set(chosen.map(({ id }) => id));
    reserve.freeDiskSpace('removal');
    const chosenImages = removable.filter(({ id }) => ids.has(id));
    for (const image of chosenImages) await maybeRemoveDangling(store, image);
    const gone = chosenImages.filter(({ id }) => store.table.get(id) === undefined).length;
    const records = (await cache.prune({ matches: ({ id }) => ids.has(id) })).length;
    this.#removed = {
      images: this.#removed.images + gone,
      cacheRecords: this.#removed.cacheRecords + records,
    };
    await store.trashEmptied();
    return gone + records > 0;
  }

  /**
   * Outside a cluster no image is removed, as in Docker. While no manager answers, images that were built or loaded here
   * stay, because a service may have begun to use them.
   */
  async #removableImages(): Promise<StoredImage[]> {
    const { store, kept } = this.#modules.images;
    if (!kept.isInCluster) return [];
    const areUsesKnown = await kept.tryRefresh();
    return unusedDanglingImages(store).filter(
      (image) => areUsesKnown || ownDigestsOf(store.table, image).length === 0,
    );
  }
}
