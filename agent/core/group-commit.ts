import { closeSync, fdatasync, fdatasyncSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { Coalescer } from '#proto/base/coalescer.ts';
import { syncToDiskNow } from './linux/files/durable.ts';

export interface GroupCommitModules {
  /** Flushes a descriptor's data to disk. */
  readonly sync: (fd: number) => Promise<void>;
}

export interface GroupCommitOpts {
  readonly file: string;
  /** Called before each sync. The function that it returns is called after the sync has succeeded. */
  readonly onSync?: () => () => void;
}

const REAL: GroupCommitModules = { sync: promisify(fdatasync) };

/** Flushes writes to a file; concurrent callers share one sync. */
export class GroupCommit implements Disposable {
  readonly #fd: number;
  readonly #modules: GroupCommitModules;
  readonly #onSync: GroupCommitOpts['onSync'];
  readonly #syncs = new Coalescer(() => this.#sync());
  #written = true;

  /** The file must exist. Its directory entry is flushed here. */
  constructor(opts: GroupCommitOpts, modules = REAL) {
    this.#onSync = opts.onSync;
    this.#modules = modules;
    this.#fd = openSync(opts.file, 'r');
    syncToDiskNow(dirname(opts.file));
  }

  /** Records that the file has unflushed data, written through any descriptor. */
  markWritten(): void {
    this.#written = true;
  }

  /** Resolves when all earlier writes are on disk. Does not block the event loop. */
  committed(): Promise<void> {
    return this.#syncs.run();
  }

  /** Flushes synchronously. */
  commitSync(): void {
    const synced = this.#onSync?.();
    fdatasyncSync(this.#fd);
    synced?.();
  }

  async #sync(): Promise<void> {
    if (!this.#written) return;
    this.#written = false;
    try {
      const synced = this.#onSync?.();
      await this.#modules.sync(this.#fd);
      synced?.();
    } catch (error) {
      this.#written = true;
      throw error;
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}
