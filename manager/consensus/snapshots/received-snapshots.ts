import type { Message } from 'raft-ts';
import { assert } from '#proto/base/assert.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { SnapshotInfo } from './snapshot-info.ts';
import type { SnapshotStore, SnapshotWriter } from './snapshot-store.ts';

/** A snapshot that is being received from another member. */
export interface IncomingSnapshot {
  /** Bytes received so far; the sender continues here. */
  readonly offset: number;
  write(data: Uint8Array): void;
  /** Completes the snapshot and passes `message`, which announces it, to Raft. */
  finish(message: Message): void;
}

/**
 * Snapshots received from other members. One is received at a time; if the connection breaks, its data is kept so that
 * the sender can continue.
 */
export class ReceivedSnapshots {
  readonly #snapshots: SnapshotStore;
  #writer: SnapshotWriter | undefined;
  /** Complete snapshots that Raft has not installed yet, by index. */
  readonly #complete = new Map<number, SnapshotWriter>();

  constructor(snapshots: SnapshotStore) {
    this.#snapshots = snapshots;
  }

  /** Starts or continues receiving a snapshot. Calls `finished` when it is complete. */
  receive(info: SnapshotInfo, finished: IncomingSnapshot['finish']): IncomingSnapshot {
    const there = this.#writer;
    if (there === undefined || there.ended || !sameSnapshot(there.info, info)) {
      there?.abort();
      this.#writer = this.#snapshots.create(info);
    }
    const writer = this.#writer as SnapshotWriter;
    return {
      get offset() {
        return writer.bytes;
      },
      write: (data) => writer.write(data),
      finish: (message) => {
        if (this.#writer !== writer)
          throw new ShoalError(
            'CANCELLED',
            'this snapshot was received from another manager already, or replaced by another one',
          );
        // Allocate all disk space for the snapshot now, while it can still be rejected: once Raft has accepted the snapshot,
        // installing it must not fail.
        writer.seal();
        this.#writer = undefined;
        this.#complete.get(info.index)?.abort();
        this.#complete.set(info.index, writer);
        finished(message);
      },
    };
  }

  /** Moves a complete snapshot into place. */
  install(info: SnapshotInfo): void {
    const writer = this.#complete.get(info.index);
    assert(writer !== undefined, `the snapshot at index ${info.index} was received`);
    writer.commit();
    this.#complete.delete(info.index);
  }

  /** Deletes a complete snapshot that Raft rejected. */
  discard(info: SnapshotInfo): void {
    this.#complete.get(info.index)?.abort();
    this.#complete.delete(info.index);
  }

  close(): void {
    this.#writer?.abort();
    for (const writer of this.#complete.values()) writer.abort();
  }
}

function sameSnapshot(a: SnapshotInfo, b: SnapshotInfo): boolean {
  return a.index === b.index && a.term === b.term;
}
