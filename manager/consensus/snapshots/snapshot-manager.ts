import type { Message } from 'raft-ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { SnapshotPolicy } from '../consensus.ts';
import type { MembershipHistory } from '../log/membership.ts';
import type { ServerPort, SnapshotToServer } from '../protocol.ts';
import type { MemberState } from '../state.ts';
import { type IncomingSnapshot, ReceivedSnapshots } from './received-snapshots.ts';
import { SnapshotCreator } from './snapshot-creator.ts';
import { type SnapshotInfo, snapshotOf } from './snapshot-info.ts';
import type { SnapshotReader, SnapshotStore } from './snapshot-store.ts';

/** Limit on the bytes of log before a snapshot that stay on disk for slow followers. */
const KEPT_BYTES = 16 * 1024 * 1024;

export interface SnapshotManagerOpts {
  /** The initial policy. */
  readonly policy: SnapshotPolicy;
  readonly pauseMs: number;
}

export interface SnapshotManagerModules {
  readonly state: Pick<MemberState, 'snapshots' | 'storage' | 'wal'>;
  readonly history: MembershipHistory;
  readonly port: ServerPort;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
}

/**
 * All snapshot work of a member: taking its own, receiving those of the leader, and restoring the main thread's state.
 */
export class SnapshotManager {
  readonly #modules: SnapshotManagerModules;
  readonly #own: SnapshotCreator;
  readonly #restore: SnapshotRestore;
  readonly #intake: ReceivedSnapshots;
  #policy: SnapshotPolicy;

  constructor(opts: SnapshotManagerOpts, modules: SnapshotManagerModules) {
    this.#policy = opts.policy;
    this.#modules = modules;
    const { snapshots } = modules.state;
    this.#restore = new SnapshotRestore(modules.port, snapshots);
    this.#intake = new ReceivedSnapshots(snapshots);
    this.#own = new SnapshotCreator(opts, {
      ...modules,
      snapshots,
      everyEntries: () => this.#policy.everyEntries,
      infoAt: (index) => this.#infoAt(index),
      taken: (info) => this.#taken(info),
    });
  }

  /** Restores the main thread's state from the snapshot on disk, if there is one. */
  begin(snapshot: SnapshotInfo | undefined): void {
    if (snapshot !== undefined) this.#restore.start(snapshot);
  }

  /** Handles the main thread's messages about snapshots. */
  handle(message: SnapshotToServer): void {
    switch (message.kind) {
      case 'snapshot-policy':
        return this.#setPolicy(message.policy);
      case 'snapshot-begin':
        return this.#own.begin(message.index);
      case 'snapshot-piece':
        return this.#own.piece(message.piece);
      case 'snapshot-end':
        return this.#own.end();
      case 'snapshot-failed':
        this.#modules.log.error('cannot take a snapshot of the state', { ...message.failure });
        return this.#own.failed();
      case 'restore-more':
        return this.#restore.more();
    }
  }

  applied(index: number, bytes: number): void {
    this.#own.applied(index, bytes);
  }

  /** Requests a snapshot now, unless one is in progress. */
  request(): void {
    this.#own.request();
  }

  receive(info: SnapshotInfo, finished: (message: Message) => void): IncomingSnapshot {
    return this.#intake.receive(info, finished);
  }

  /** Deletes a received snapshot that Raft rejected. */
  discard(info: SnapshotInfo): void {
    this.#intake.discard(info);
  }

  /** Installs a received snapshot on disk and restores the main thread's state from it. */
  install(info: SnapshotInfo): void {
    this.#intake.install(info);
    this.#modules.history.restart(info.index, info.membership);
    this.#restore.start(info);
    this.#modules.log.info('installed a snapshot of the leader', { index: info.index, term: info.term });
  }

  close(): void {
    this.#own.close();
    this.#intake.close();
    this.#restore.close();
  }

  #setPolicy(policy: SnapshotPolicy): void {
    this.#policy = policy;
    this.#modules.state.snapshots.keep(policy.filesKept);
  }

  #infoAt(index: number): SnapshotInfo | undefined {
    const { storage } = this.#modules.state;
    if (index <= storage.snapshot().meta.index) return undefined;
    return { index, term: storage.term(index), membership: this.#modules.history.at(index) };
  }

  /** After a snapshot, deletes the log before it, except the entries kept for slow followers. */
  #taken(info: SnapshotInfo): void {
    const { storage } = this.#modules.state;
    if (info.index <= storage.snapshot().meta.index) return;
    const { meta, data } = snapshotOf(info);
    storage.createSnapshot(info.index, meta.confState, data);
    storage.forgetBefore(this.#firstKept(info.index));
    this.#modules.history.forgetBefore(info.index);
    this.#modules.log.info('took a snapshot', { index: info.index });
  }

  #firstKept(snapshotIndex: number): number {
    const { storage, wal } = this.#modules.state;
    const wanted = snapshotIndex + 1 - this.#policy.entriesForSlowFollowers;
    return Math.max(storage.firstIndex(), wanted, wal.firstWithin(snapshotIndex + 1, KEPT_BYTES));
  }
}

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
