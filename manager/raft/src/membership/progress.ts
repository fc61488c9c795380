import { assert } from '../errors.ts';
import type { PeerId } from '../types.ts';
import type { Inflights } from './inflights.ts';

/**
 * `probe`: the end of the peer's log is unknown; one message is sent per heartbeat until the peer answers. `replicate`:
 * entries are sent without waiting for answers, up to the inflight limits. `snapshot`: the peer needs compacted
 * entries; nothing is sent until it has the snapshot.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** Progress of a peer as seen by the leader, as a plain value. */
export interface PeerProgress {
  readonly id: PeerId;
  readonly state: ProgressState;
  readonly match: number;
  readonly next: number;
  readonly isLearner: boolean;
  readonly paused: boolean;
  /** 0 unless the state is `snapshot`. */
  readonly pendingSnapshot: number;
  readonly recentActive: boolean;
  readonly inflightMessages: number;
  readonly inflightBytes: number;
  readonly inflightFull: boolean;
}

/** What the leader knows about a peer's log; also kept for the leader itself. Valid on the leader only. */
export class Progress {
  readonly id: PeerId;
  readonly inflights: Inflights;

  /** Up to this index the peer's log is known to equal the leader's. 0 <= match < next. */
  match = 0;

  /**
   * Next entry to send. Earlier entries are matched, in flight or, in `snapshot`, part of the snapshot. In `probe` it
   * is a guess; in `replicate` it advances with each message.
   */
  next: number;

  /**
   * Highest commit index that was sent and is not assumed lost. Less than `next`, because the peer cannot commit entries
   * that it has not been sent.
   */
  #sentCommit = 0;

  state: ProgressState = 'probe';

  /** In `snapshot`, the index of the snapshot, and next === pendingSnapshot + 1. Otherwise 0. */
  pendingSnapshot = 0;

  /** The peer has answered since the last quorum check. */
  recentActive: boolean;

  /**
   * If true, no appends are sent. In `probe`: an append was sent, and the leader waits for its answer or for a heartbeat
   * answer. In `replicate`: the inflight limit is reached. Any answer allows one more message, so that a lost message does
   * not block the peer forever.
   */
  appendsPaused = false;

  /** The peer receives entries but does not vote. Follows the configuration. */
  isLearner = false;

  /** Number of the latest heartbeat that the peer answered; see heartbeat.ts. */
  ackedRound = 0;

  /** The leader's tick when it sent that heartbeat. */
  ackedTick = Number.NEGATIVE_INFINITY;

  /** `next` is the first index to probe. A new peer counts as active, so that it has time to answer. */
  constructor(id: PeerId, next: number, inflights: Inflights) {
    this.id = id;
    this.next = next;
    this.inflights = inflights;
    this.recentActive = true;
  }

  /** Resets the progress when the term changes. `lastIndex` is that of the local log. */
  reset(lastIndex: number): void {
    this.match = 0;
    this.next = lastIndex + 1;
    this.#sentCommit = 0;
    this.recentActive = false;
    this.ackedRound = 0;
    this.ackedTick = Number.NEGATIVE_INFINITY;
    this.#enter('probe');
  }

  get paused(): boolean {
    return this.state === 'snapshot' || this.appendsPaused;
  }

  becomeProbe(): void {
    // The snapshot may have arrived without a report, so probing starts after it.
    const afterSnapshot = this.state === 'snapshot' ? this.pendingSnapshot + 1 : 0;
    this.#enter('probe');
    this.next = Math.max(this.match + 1, afterSnapshot);
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
  }

  becomeReplicate(): void {
    this.#enter('replicate');
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter('snapshot');
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.#sentCommit = index;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.appendsPaused = false;
    this.pendingSnapshot = 0;
    this.inflights.reset();
  }

  /** Records a sent message with `count` entries of `bytes` data. */
  sentEntries(count: number, bytes: number): void {
    assert(this.state !== 'snapshot', 'entries were sent to a peer that waits for a snapshot');
    if (this.state === 'replicate') {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, bytes);
      }
      this.appendsPaused = this.inflights.full;
    } else if (count > 0) {
      this.appendsPaused = true;
    }
  }

  sentCommit(commit: number): void {
    this.#sentCommit = commit;
  }

  /** Whether sending `commit` would raise the peer's commit index beyond the last commit index that was sent. */
  canBumpCommit(commit: number): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.next - 1;
  }

  /** Records that the peer has the entries up to `index`. Returns false if the leader knew that already. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.appendsPaused = false;
    return true;
  }

  /**
   * Lowers `next` after the peer rejected an append after index `rejected`; its log may match at `hint`. Returns false if
   * the rejection is outdated.
   */
  maybeDecrease(rejected: number, hint: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else {
      // Only the answer to the latest probe counts.
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
      this.appendsPaused = false;
    }
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
    return true;
  }

  status(): PeerProgress {
    return {
      id: this.id,
      state: this.state,
      match: this.match,
      next: this.next,
      isLearner: this.isLearner,
      paused: this.paused,
      pendingSnapshot: this.pendingSnapshot,
      recentActive: this.recentActive,
      inflightMessages: this.inflights.count,
      inflightBytes: this.inflights.bytes,
      inflightFull: this.inflights.full,
    };
  }
}
