import type { ServerPort } from '../protocol.ts';
import type { SnapshotInfo } from './snapshot-info.ts';
import type { SnapshotReader, SnapshotStore } from './snapshot-store.ts';

/** Sends snapshots to the main thread, one piece per request. */
export class SnapshotRestore {
  readonly #port: ServerPort;
  readonly #snapshots: SnapshotStore;
  /**
   * One reader per pending restore, in order. Each is opened when its restore is announced, so that the file stays readable
   * even if a newer snapshot deletes it.
   */
  readonly #readers: SnapshotReader[] = [];

  constructor(port: ServerPort, snapshots: SnapshotStore) {
    this.#port = port;
    this.#snapshots = snapshots;
  }

  start(info: Pick<SnapshotInfo, 'index' | 'term'>): void {
    this.#readers.push(this.#snapshots.read(info));
    this.#port.post({ kind: 'restore', index: info.index });
  }

  more(): void {
    const piece = this.#readers[0]?.next();
    if (piece === undefined) this.#readers.shift()?.close();
    this.#port.post({ kind: 'restore-piece', piece });
  }

  close(): void {
    for (const reader of this.#readers.splice(0)) reader.close();
  }
}
