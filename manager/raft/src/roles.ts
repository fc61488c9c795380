import { assert } from './errors.ts';
import { appendEntries } from './messages/replicate.ts';
import { NO_MEMBER, type Raft } from './raft.ts';
import { EntryType, type PeerId, type Role } from './types.ts';

/*
 * Changes of role. A new term resets the vote. Becoming follower, candidate or leader also resets the known leader, the
 * progress of the peers and all waiting reads and transfers.
 */

/** Follows `leader`; 0 if it is not known yet. */
export function becomeFollower(raft: Raft, term: number, leader: PeerId): void {
  reset(raft, term);
  raft.leader = leader;
  enter(raft, 'follower');
}

/** Starts a pre-vote, which changes neither term nor vote and so does not disturb the group. */
export function becomePreCandidate(raft: Raft): void {
  assert(raft.role !== 'leader', 'a leader does not campaign');
  raft.tracker.resetVotes();
  raft.leader = NO_MEMBER;
  enter(raft, 'pre-candidate');
}

/** Starts an election in the next term and votes for itself. */
export function becomeCandidate(raft: Raft): void {
  assert(raft.role !== 'leader', 'a leader does not campaign');
  reset(raft, raft.term + 1);
  raft.vote = raft.id;
  enter(raft, 'candidate');
}

/** Takes over leadership after a won election. */
export function becomeLeader(raft: Raft): void {
  assert(raft.role === 'candidate', `a ${raft.role} does not become leader`);
  reset(raft, raft.term);
  raft.leader = raft.id;
  raft.role = 'leader';
  const { self } = raft;
  assert(self !== undefined, 'a leader is a member');
  // The leader's own log needs no probing, and the leader always counts as active.
  self.becomeReplicate();
  self.recentActive = true;
  raft.pendingConfIndex = raft.log.lastIndex;
  // An entry of its own term lets the leader commit those of earlier terms (Raft paper, section 5.4.2).
  const appended = appendEntries(raft, [{ type: EntryType.Normal, data: new Uint8Array() }]);
  assert(appended, 'an entry without data always has room');
  raft.trace?.({ kind: 'role-changed', role: 'leader', term: raft.term });
}

/** Gives up a pre-vote. The election timer keeps running, so that the next attempt is not delayed. */
export function abandonPreVote(raft: Raft): void {
  assert(raft.role === 'pre-candidate', `a ${raft.role} has no pre-vote to give up`);
  enter(raft, 'follower');
}

function enter(raft: Raft, role: Role): void {
  raft.role = role;
  raft.trace?.({ kind: 'role-changed', role, term: raft.term });
}

function reset(raft: Raft, term: number): void {
  if (raft.term !== term) {
    raft.term = term;
    raft.vote = NO_MEMBER;
  }
  raft.leader = NO_MEMBER;
  raft.electionElapsed = 0;
  raft.heartbeatElapsed = 0;
  raft.timeoutShare = raft.settings.random();
  scaleElectionTimeout(raft);
  raft.transferee = NO_MEMBER;
  raft.timeoutNowSent = false;
  raft.pendingConfIndex = 0;
  raft.uncommittedBytes = 0;
  raft.reads.reset();
  raft.tracker.resetVotes();
  const { lastIndex } = raft.log;
  for (const progress of raft.tracker.progress) progress.reset(lastIndex);
  if (raft.self !== undefined) raft.self.match = lastIndex;
}

/** Computes the election timeout from electionTicks and the random share that was drawn. */
export function scaleElectionTimeout(raft: Raft): void {
  raft.electionTimeout = Math.floor(raft.timeoutShare * raft.electionTicks) + raft.electionTicks;
}
