import type { PeerProgress } from 'raft-ts';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Member, MemberStatus } from '../consensus.ts';
import { type MembershipHistory, membersOf, type Peer, peerOf, wasRemoved } from '../log/membership.ts';
import { REMOVED_MESSAGE } from './transport.ts';

/** Limit on remembered announcements, far above the number of managers in a cluster. */
const INTRODUCED_MAX = 256;

export interface PeerTrackerOpts {
  readonly self: Peer;
  /** A member is reachable if a message from it arrived within the returned time. */
  readonly reachableMs: () => number;
}

export interface PeerTrackerModules {
  readonly history: MembershipHistory;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/**
 * What this member knows about the others: membership from the log, addresses that they announced, and the time of
 * their last message.
 */
export class PeerTracker {
  readonly #opts: PeerTrackerOpts;
  readonly #modules: PeerTrackerModules;
  readonly #heardAtMs = new Map<number, number>();
  readonly #introduced = new Map<number, Peer>();

  constructor(opts: PeerTrackerOpts, modules: PeerTrackerModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /**
   * Checks a connecting member and stores its addresses. Throws FORBIDDEN if it was removed, UNAUTHENTICATED if its
   * Raft id belongs to another node.
   */
  admit(sender: Peer): void {
    const { current } = this.#modules.history;
    if (wasRemoved(current, sender.raftId)) throw new ShoalError('FORBIDDEN', REMOVED_MESSAGE);
    const known = peerOf(current, sender.raftId);
    if (known !== undefined && known.nodeId !== sender.nodeId) {
      const message = `manager ${sender.raftId} is node ${known.nodeId}, not ${sender.nodeId}`;
      throw new ShoalError('UNAUTHENTICATED', message);
    }
    this.#introduced.delete(sender.raftId);
    this.#introduced.set(sender.raftId, sender);
    const [oldest] = this.#introduced.keys();
    if (this.#introduced.size > INTRODUCED_MAX && oldest !== undefined) this.#introduced.delete(oldest);
  }

  /** The addresses that a member announced since this process started. */
  announcedPeer(raftId: number): Peer | undefined {
    return this.#introduced.get(raftId);
  }

  messageReceived(raftId: number): void {
    this.#heardAtMs.set(raftId, this.#modules.clock.monotonicMs());
  }

  isReachable(raftId: number): boolean {
    return this.wasHeard(raftId, this.#opts.reachableMs());
  }

  /** Whether a message from the member arrived in the last `withinMs`; true for this member itself. */
  wasHeard(raftId: number, withinMs: number): boolean {
    if (raftId === this.#opts.self.raftId) return true;
    const atMs = this.#heardAtMs.get(raftId);
    return atMs !== undefined && this.#modules.clock.monotonicMs() - atMs <= withinMs;
  }

  /** Whether the leader was heard in the last `withinMs`; if this member is the leader, whether a quorum was. */
  hasContact(leader: number, withinMs: number): boolean {
    if (leader !== this.#opts.self.raftId) return this.wasHeard(leader, withinMs);
    const { voters } = this.#modules.history.current.confState;
    return voters.filter((raftId) => this.wasHeard(raftId, withinMs)).length > voters.length / 2;
  }

  /** Forgets removed members. */
  membersChanged(): void {
    for (const raftId of this.#introduced.keys())
      if (wasRemoved(this.#modules.history.current, raftId)) {
        this.#introduced.delete(raftId);
        this.#heardAtMs.delete(raftId);
      }
  }

  get members(): readonly Member[] {
    return membersOf(this.#modules.history.current);
  }

  /** Returns a member, or a connected peer that the log does not contain yet. */
  find(raftId: number): Member | undefined {
    const member = this.members.find((other) => other.raftId === raftId);
    if (member !== undefined) return member;
    const peer = this.#introduced.get(raftId);
    return peer === undefined ? undefined : { ...peer, learner: false };
  }

  get self(): Member {
    const { self } = this.#opts;
    return { ...self, learner: this.#modules.history.current.confState.learners.includes(self.raftId) };
  }

  /**
   * Returns the status of all members. `hears` tells whether a member has a connection open to this manager. On a follower
   * such a connection counts as reachable, because a follower receives Raft messages only from the leader.
   */
  status(progress: readonly PeerProgress[], hears: (raftId: number) => boolean): MemberStatus[] {
    return this.members.map((member) => {
      const { raftId } = member;
      const own = progress.find((one) => one.id === raftId);
      const reachable = this.isReachable(raftId) || (progress.length === 0 && hears(raftId));
      return { member, reachable, ...(own !== undefined && { matchIndex: own.match }) };
    });
  }
}
