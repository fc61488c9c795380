import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { isDiskFull } from '../log/disk.ts';
import type { ServerPort } from '../protocol.ts';
import type { SnapshotInfo } from './snapshot-info.ts';
import type { SnapshotStore, SnapshotWriter } from './snapshot-store.ts';

/** A snapshot is also due after this many bytes of log, because a restart applies all log since the last snapshot. */
const SNAPSHOT_EVERY_BYTES = 32 * 1024 * 1024;
/** Pause after a failed snapshot. */
const RETRY_AFTER_MS = 10_000;

export interface SnapshotCreatorOpts {
  /** Minimum time between two snapshots that are triggered by the entry count alone. */
  readonly pauseMs: number;
}

export interface SnapshotCreatorModules {
  /** Entries between two snapshots, according to the current policy. */
  readonly everyEntries: () => number;
  readonly port: ServerPort;
  readonly snapshots: SnapshotStore;
  readonly infoAt: (index: number) => SnapshotInfo | undefined;
  /** Called when a snapshot is on disk and the log before it can be deleted. */
  readonly taken: (info: SnapshotInfo) => void;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
}

/**
 * Takes snapshots of this manager's state. The main thread sends the state in pieces, which are written as they arrive.
 */
export class SnapshotCreator {
  readonly #opts: SnapshotCreatorOpts;
  readonly #modules: SnapshotCreatorModules;
  #isRequested = false;
  #writer: SnapshotWriter | undefined;
  #retryAtMs = 0;
  #startedAtMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;

  constructor(opts: SnapshotCreatorOpts, modules: SnapshotCreatorModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /** Counts applied entries and requests a snapshot when one is due. */
  applied(index: number, bytes: number): void {
    this.#bytes += bytes;
    const entries = index - (this.#modules.snapshots.latest?.index ?? 0);
    if (this.#bytes >= SNAPSHOT_EVERY_BYTES || (entries >= this.#modules.everyEntries() && this.#isPauseOver))
      this.request();
  }

  get #isPauseOver(): boolean {
    return this.#modules.clock.monotonicMs() - this.#startedAtMs >= this.#opts.pauseMs;
  }

  /** Requests a snapshot now, unless one is in progress or the last one failed recently. */
  request(): void {
    if (this.#isRequested || this.#modules.clock.monotonicMs() < this.#retryAtMs) return;
    this.#isRequested = true;
    this.#modules.port.post({ kind: 'take-snapshot' });
  }

  begin(index: number): void {
    this.#bytes = 0;
    this.#startedAtMs = this.#modules.clock.monotonicMs();
    const info = this.#modules.infoAt(index);
    if (info !== undefined)
      this.#guarded(() => {
        this.#writer = this.#modules.snapshots.create(info);
      });
    this.#modules.port.post({ kind: 'snapshot-more' });
  }

  piece(piece: Uint8Array): void {
    const writer = this.#writer;
    if (writer !== undefined) this.#guarded(() => writer.write(piece));
    this.#modules.port.post({ kind: 'snapshot-more' });
  }

  end(): void {
    const writer = this.#writer;
    if (writer !== undefined) {
      this.#guarded(() => writer.commit());
      if (this.#writer !== undefined) this.#modules.taken(writer.info);
    }
    this.#writer = undefined;
    this.#isRequested = false;
  }

  /** The main thread could not provide the state. */
  failed(): void {
    this.#writer?.abort();
    this.#writer = undefined;
    this.#isRequested = false;
    this.#retryAtMs = this.#modules.clock.monotonicMs() + RETRY_AFTER_MS;
  }

  close(): void {
    this.#writer?.abort();
  }

  /** Runs `work`. If the disk is full, abandons this snapshot and ignores its remaining pieces, instead of throwing. */
  #guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      this.#modules.log.error('cannot write a snapshot, the disk is full', { err: error });
      this.#writer?.abort();
      this.#writer = undefined;
      this.#retryAtMs = this.#modules.clock.monotonicMs() + RETRY_AFTER_MS;
    }
  }
}
