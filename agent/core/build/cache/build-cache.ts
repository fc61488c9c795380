import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { ContentLease } from '../../image/content-leases.ts';
import { moveToTrash } from '../../image/disk.ts';
import type { ImageStore } from '../../image/image-store.ts';
import type { StoredImage } from '../../image/image-table.ts';
import { SingleFlight } from '../../image/transfer/single-flight.ts';
import { instructionRecords, isUsed } from './instruction-records.ts';
import { type CacheKind, type CacheRecord, type CacheRule, chooseRemovals } from './records.ts';

/** A folder of the build cache. */
export interface KeptFolder {
  readonly id: string;
  readonly path: string;
  /** The part of the folder whose size counts. */
  readonly content: string;
  readonly description: string;
  readonly createdAtMs: number;
  readonly usedAtMs: number;
  readonly useCount: number;
  readonly inUse: boolean;
}

/** Folders of one kind, on the same file system as the image store. */
export interface KeptFolders {
  readonly kind: CacheKind;
  list(): readonly KeptFolder[];
}

export interface InstructionResult {
  readonly image: StoredImage;
  readonly isCached: boolean;
}

export interface BuildCacheOpts {
  /** Applied in order after builds. */
  readonly rules: readonly CacheRule[];
  /**
   * Delay from the end of a build until the rules are applied, so that garbage collection does not slow a build that
   * follows at once. Builds that end during the delay share one collection. Default: 10 s.
   */
  readonly collectAfterMs?: number;
}

const COLLECT_AFTER_MS = 10_000;

export interface BuildCacheModules {
  readonly store: ImageStore;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The build cache of this node: the results of build instructions, and folders that outlive builds. Parts that a running build
 * uses are never removed.
 */
export class BuildCache implements AsyncDisposable {
  readonly digests: KeptDigests;
  /** The instructions that builds look up or execute now, by cache key. */
  readonly runningInstructions = new SingleFlight<InstructionResult>();
  readonly #opts: BuildCacheOpts;
  readonly #modules: BuildCacheModules;
  readonly #folders: KeptFolders[];
  /** Sizes of folders by path. The content of a folder only changes while a build uses it. */
  readonly #sizes = new Map<string, { readonly usedAtMs: number; readonly bytes: number }>();
  #collecting: Promise<void> = Promise.resolve();
  /** Cancels the timer of the next collection. */
  #cancelTimer: (() => void) | undefined;

  constructor(opts: BuildCacheOpts, modules: BuildCacheModules, folders: readonly KeptFolders[]) {
    this.#opts = opts;
    this.#modules = modules;
    this.#folders = [...folders];
    this.digests = new KeptDigests(modules);
  }

  /** Collects now if a collection is due. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.digests[Symbol.dispose]();
    if (this.#cancelTimer) this.#collectNow();
    await this.#collecting;
  }

  /** Counts more folders as build cache. */
  include(folders: KeptFolders): void {
    this.#folders.push(folders);
  }

  async records(): Promise<CacheRecord[]> {
    const records: CacheRecord[] = instructionRecords(this.#modules.store);
    for (const { kind, folder } of this.#kept()) {
      const { path: _path, content: _content, ...facts } = folder;
      records.push({ ...facts, kind, bytes: await this.#bytesOf(folder), parents: [], shared: false });
    }
    return records;
  }

  /** Removes the records that the rule selects, and returns them. */
  async prune(rule: CacheRule): Promise<CacheRecord[]> {
    const { store, clock } = this.#modules;
    const records = await this.records();
    const { bavail, bsize } = statfsSync(store.root);
    const chosen = chooseRemovals(records, rule, { nowMs: clock.wallMs(), freeBytes: bavail * bsize });
    return await this.#remove(chosen);
  }

  /** Returns a lease for the images of one build. Its disposal records their use. */
  lease(): ContentLease {
    const lease = this.#modules.store.lease();
    const used = new Set<Digest>();
    const add = (...digests: readonly Digest[]): void => {
      lease.add(...digests);
      for (const digest of digests) used.add(digest);
    };
    const dispose = (): void => {
      lease[Symbol.dispose]();
      this.#recordUse(used);
      const { collectAfterMs = COLLECT_AFTER_MS } = this.#opts;
      this.#cancelTimer ??= this.#modules.clock.timer(collectAfterMs, () => this.#collectNow());
    };
    return { add, [Symbol.dispose]: dispose };
  }

  #recordUse(images: Iterable<Digest>): void {
    const { store, clock } = this.#modules;
    const usedAtMs = clock.wallMs();
    const known = [...images].map((id) => store.table.get(id)).filter((image) => image !== undefined);
    const instructions = known.filter(({ cacheKey }) => cacheKey !== undefined);
    store.table.changeSoon((edit) => {
      for (const image of instructions) edit.put({ ...image, usedAtMs, useCount: (image.useCount ?? 0) + 1 });
    });
  }

  #collectNow(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#collecting = this.#collecting.then(() => this.#collect());
  }

  async #collect(): Promise<void> {
    const { log } = this.#modules;
    try {
      for (const rule of this.#opts.rules) {
        const removed = await this.prune(rule);
        if (removed.length > 0) log.info('build cache collected', { records: removed.length });
      }
    } catch (err) {
      log.warn('build cache could not be collected', { err });
    }
  }

  /** Removes the chosen records, except those now in use. No `await` separates the check from the removal. */
  async #remove(chosen: readonly CacheRecord[]): Promise<CacheRecord[]> {
    if (chosen.length === 0) return [];
    const { store } = this.#modules;
    const ids = new Set(chosen.map(({ id }) => id));
    const instructions = instructionRecords(store).filter(
      ({ id, image }) => ids.has(id) && !isUsed(store, image),
    );
    const folders = this.#kept().filter(({ folder }) => ids.has(folder.id) && !folder.inUse);
    for (const { folder } of folders) {
      moveToTrash(folder.path, join(store.root, 'trash'));
      this.#sizes.delete(folder.path);
    }
    await store.table.change((edit) => {
      for (const { image } of instructions) edit.remove(image.id);
    });
    await store.collect();
    const removed = new Set([...instructions.map(({ id }) => id), ...folders.map(({ folder }) => folder.id)]);
    return chosen.filter(({ id }) => removed.has(id));
  }

  #kept(): { readonly kind: CacheKind; readonly folder: KeptFolder }[] {
    return this.#folders.flatMap((of) => of.list().map((folder) => ({ kind: of.kind, folder })));
  }

  async #bytesOf({ path, content, usedAtMs }: KeptFolder): Promise<number> {
    const known = this.#sizes.get(path);
    if (known?.usedAtMs === usedAtMs) return known.bytes;
    const bytes = await this.#modules.store.pool.run('measure', { path: content });
    this.#sizes.set(path, { usedAtMs, bytes });
    return bytes;
  }
}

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
