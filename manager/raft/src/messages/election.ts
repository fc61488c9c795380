import { votersOf } from '../membership/conf-change.ts';
import { NO_MEMBER, type Raft } from '../raft.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from '../roles.ts';
import { EntryType, type Message, MessageType } from '../types.ts';
import { broadcastAppend } from './replicate.ts';

/** `transfer`: the leader requested this election, so it needs no pre-vote and does not wait for the lease to end. */
export type ElectionKind = 'pre' | 'real' | 'transfer';

/**
 * Context of a vote request in an election that the leader requested. Members vote even though they hear from a leader.
 */
const BY_TRANSFER = Uint8Array.of(1);

/** Whether the leader requested the election that this vote request belongs to. */
export function isByTransfer(message: Message): boolean {
  return message.context !== undefined && message.context.length > 0;
}

/** Starts a campaign if this member may campaign. */
export function maybeCampaign(raft: Raft, kind: ElectionKind): void {
  if (raft.role === 'leader') return;
  if (!raft.promotable) {
    raft.trace?.({ kind: 'election-unpromotable' });
    return;
  }
  if (hasUnappliedConfChange(raft)) {
    raft.trace?.({ kind: 'election-conf-pending', term: raft.term });
    return;
  }
  raft.trace?.({ kind: 'election-started', term: raft.term });
  campaign(raft, kind);
}

/** Committed entries may change the members, so a campaign must wait until they are applied. */
function hasUnappliedConfChange(raft: Raft): boolean {
  const { log } = raft;
  return log.some(log.applied + 1, log.committed + 1, ({ type }) => type !== EntryType.Normal);
}

function campaign(raft: Raft, kind: ElectionKind): void {
  const pre = kind === 'pre';
  if (pre) becomePreCandidate(raft);
  else becomeCandidate(raft);
  const term = pre ? raft.term + 1 : raft.term;
  for (const to of votersOf(raft.tracker.conf)) {
    // The member's own vote counts only once it is durable, like any other.
    if (to === raft.id) raft.sendAfterAppend({ type: responseType(pre), to, from: to, term });
    else requestVote(raft, to, term, kind);
  }
}

function requestVote(raft: Raft, to: number, term: number, kind: ElectionKind): void {
  const { last } = raft.log;
  const pre = kind === 'pre';
  raft.trace?.({ kind: 'vote-requested', pre, to, last, term: raft.term });
  raft.send({
    type: pre ? MessageType.PreVote : MessageType.Vote,
    to,
    from: raft.id,
    term,
    logTerm: last.term,
    index: last.index,
    ...(kind === 'transfer' ? { context: BY_TRANSFER } : {}),
  });
}

/** Returns the message type that answers a vote or pre-vote request. */
export function responseType(pre: boolean): MessageType {
  return pre ? MessageType.PreVoteResp : MessageType.VoteResp;
}

/**
 * Counts an answer to a vote request. A winner leads only once its own vote is durable too. Otherwise it could crash,
 * win the same term again and write different entries at the same indexes.
 */
export function countVote(raft: Raft, message: Message): void {
  const pre = message.type === MessageType.PreVoteResp;
  const granted = message.reject !== true;
  raft.trace?.({ kind: 'vote-received', pre, from: message.from, granted, term: raft.term });
  raft.tracker.recordVote(message.from, granted);
  const tally = raft.tracker.tally();
  raft.trace?.({ kind: 'votes-counted', pre, granted: tally.granted, rejected: tally.rejected });
  if (tally.result === 'lost') {
    // A lost pre-vote also ends here: the term is unchanged, and the next timeout starts another attempt.
    becomeFollower(raft, raft.term, NO_MEMBER);
  } else if (tally.result === 'won') {
    if (pre) campaign(raft, 'real');
    else if (raft.tracker.hasVoted(raft.id)) {
      becomeLeader(raft);
      broadcastAppend(raft);
    }
  }
}

/**
 * Called when the connection to the leader closed. Campaigns at once, but with a pre-vote, so that the leader is not
 * replaced if other members still hear from it.
 */
export function leaderGone(raft: Raft, leader: number): void {
  if (raft.role !== 'follower' || raft.leader === NO_MEMBER || raft.leader !== leader) return;
  if (!forgetLeader(raft)) return;
  raft.trace?.({ kind: 'leader-gone', leader, term: raft.term });
  if (raft.promotable) maybeCampaign(raft, 'pre');
}

/**
 * Makes a follower forget its leader until the leader's next message, so that it may vote for other members. Returns false
 * with lease reads, because the lease relies on followers not voting before their election timeout.
 */
export function forgetLeader(raft: Raft): boolean {
  if (raft.role !== 'follower') return false;
  if (raft.settings.reads === 'lease') {
    raft.trace?.({ kind: 'leader-kept', why: 'lease-reads' });
    return false;
  }
  if (raft.leader === NO_MEMBER) return false;
  raft.trace?.({ kind: 'leader-forgotten', leader: raft.leader, term: raft.term });
  raft.leader = NO_MEMBER;
  return true;
}
