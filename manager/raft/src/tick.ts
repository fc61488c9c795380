import { maybeCampaign } from './messages/election.ts';
import { broadcastHeartbeat } from './messages/replicate.ts';
import { abortTransfer } from './messages/step-leader.ts';
import { NO_MEMBER, type Raft } from './raft.ts';
import { becomeFollower } from './roles.ts';

/** Advances the timers of a member by one tick. */
export function tick(raft: Raft): void {
  raft.ticks += 1;
  raft.electionElapsed += 1;
  if (raft.role === 'leader') tickLeader(raft);
  else if (raft.promotable && raft.overdueTicks >= raft.electionTimeout) {
    raft.electionElapsed = 0;
    maybeCampaign(raft, raft.settings.preVote ? 'pre' : 'real');
  }
}

function tickLeader(raft: Raft): void {
  const { electionTicks, heartbeatTicks } = raft;
  raft.heartbeatElapsed += 1;
  const isTransferLate = raft.electionElapsed >= electionTicks;
  if (raft.overdueTicks >= electionTicks) {
    raft.electionElapsed = 0;
    if (raft.settings.checkQuorum && !keepsQuorum(raft)) return;
  }
  if (isTransferLate) abortTransfer(raft);
  if (raft.heartbeatElapsed < heartbeatTicks) return;
  raft.heartbeatElapsed = 0;
  broadcastHeartbeat(raft);
}

/** Steps down unless a quorum has answered since the last check (thesis, section 6.2). */
function keepsQuorum(raft: Raft): boolean {
  if (!raft.tracker.quorumActive()) {
    raft.trace?.({ kind: 'quorum-lost' });
    becomeFollower(raft, raft.term, NO_MEMBER);
    return false;
  }
  for (const progress of raft.tracker.progress) {
    if (progress.id !== raft.id) progress.recentActive = false;
  }
  return true;
}
