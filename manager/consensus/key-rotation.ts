import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { DataKey, Keys } from './log/keys.ts';
import type { LogStorage } from './log/log-storage.ts';
import type { Wal } from './log/wal.ts';
import type { RunSoon } from './opts.ts';
import type { SnapshotStore } from './snapshots/snapshot-store.ts';

/** How often to check whether files with an older key remain. */
const CHECK_EVERY_MS = 250;

export interface KeyRotationModules {
  readonly keys: Keys;
  readonly wal: Wal;
  readonly storage: Pick<LogStorage, 'forgetOnDiskBefore'>;
  readonly snapshots: SnapshotStore;
  /** Requests a snapshot soon, so that log segments with the old key can be deleted. */
  readonly demandSnapshot: () => void;
  readonly soon: RunSoon;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly log: Log;
}

/**
 * Switches the state on disk to a new key while consensus keeps running: the log continues in a new segment, a new
 * snapshot allows the old segments to be deleted, and if the state has not changed since the last snapshot, that file
 * is re-encrypted.
 */
export class KeyRotation implements Disposable {
  readonly #modules: KeyRotationModules;
  readonly #stopping = new AbortController();

  constructor(modules: KeyRotationModules) {
    this.#modules = modules;
  }

  /** Resolves once every file is encrypted with `key`. */
  async rotate(key: DataKey): Promise<void> {
    const { keys, wal, storage, snapshots, demandSnapshot, clock, log } = this.#modules;
    keys.add(key);
    if (wal.keyIds.at(-1) !== keys.current.id) wal.startSegment();
    for (;;) {
      await snapshots.reencrypt(() => this.#pause());
      storage.forgetOnDiskBefore((snapshots.latest?.index ?? 0) + 1);
      if ([...wal.keyIds, ...snapshots.keyIds].every((id) => id === keys.current.id)) break;
      demandSnapshot();
      await clock.sleep(CHECK_EVERY_MS, this.#stopping.signal);
    }
    log.info('key rotation finished', { key: keys.current.id });
  }

  [Symbol.dispose](): void {
    this.#stopping.abort(new Error('this manager is stopping'));
  }

  /** Yields to the event loop, so that Raft keeps running while a snapshot is re-encrypted. */
  async #pause(): Promise<void> {
    await new Promise<void>((resolve) => this.#modules.soon(resolve));
    this.#stopping.signal.throwIfAborted();
  }
}
