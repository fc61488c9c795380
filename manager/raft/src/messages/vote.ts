import { NO_MEMBER, type Raft } from '../raft.ts';
import { abandonPreVote } from '../roles.ts';
import type { EntryId } from '../trace.ts';
import { type Message, MessageType } from '../types.ts';
import { isByTransfer, responseType } from './election.ts';

/** The last entry of the candidate's log. */
function lastOf({ logTerm = 0, index = 0 }: Message): EntryId {
  return { term: logTerm, index };
}

function ballot(raft: Raft, message: Message) {
  return {
    pre: message.type === MessageType.PreVote,
    from: message.from,
    last: lastOf(message),
    ownLast: raft.log.last,
    ownVote: raft.vote,
    ownTerm: raft.term,
  };
}

/**
 * Whether to ignore a vote request. That is the case if this member heard from a leader recently, so that the candidate must
 * have been isolated (thesis, section 4.2.3). With lease reads it is also the case just after a restart, because a leader's
 * lease may still rely on this member. A request in an election that the leader asked for is never ignored.
 */
export function withholdsVote(raft: Raft, message: Message): boolean {
  if (isByTransfer(message)) return false;
  const remainingTicks =
    raft.settings.checkQuorum && raft.leader !== NO_MEMBER
      ? raft.electionTicks - raft.overdueTicks
      : raft.silentUntil - raft.ticks;
  if (remainingTicks <= 0) return false;
  raft.trace?.({ kind: 'vote-ignored', ...ballot(raft, message), remainingTicks });
  return true;
}

/** Grants or rejects a vote (Raft paper, sections 5.2 and 5.4.1). The request's term is at least the member's own. */
export function stepVote(raft: Raft, message: Message): void {
  const pre = message.type === MessageType.PreVote;
  const free =
    raft.vote === message.from ||
    (raft.vote === NO_MEMBER && raft.leader === NO_MEMBER) ||
    (pre && message.term > raft.term);
  if (!free || !raft.log.isUpToDate(lastOf(message))) {
    rejectVote(raft, message);
    return;
  }
  // Learners vote too, because they may have become voters without knowing it yet.
  raft.trace?.({ kind: 'vote-cast', ...ballot(raft, message) });
  // Answer with the request's term: a pre-vote asks about a term that this member has not entered.
  raft.sendAfterAppend({ type: responseType(pre), to: message.from, from: raft.id, term: message.term });
  if (!pre) {
    raft.electionElapsed = 0;
    raft.vote = message.from;
  } else if (yieldsTo(raft, message)) abandonPreVote(raft);
}

/** Whether this member gives up its own pre-vote in favour of the sender's, see Config.preVoteTieBreak. */
function yieldsTo(raft: Raft, message: Message): boolean {
  if (!raft.settings.preVoteTieBreak || raft.role !== 'pre-candidate') return false;
  const { term, index } = lastOf(message);
  return message.from < raft.id || term !== raft.log.last.term || index !== raft.log.last.index;
}

/** Rejects a vote request. The rejection includes this member's commit index, see learnCommit. */
export function rejectVote(raft: Raft, message: Message): void {
  const pre = message.type === MessageType.PreVote;
  const { committed } = raft.log;
  raft.trace?.({ kind: 'vote-rejected', ...ballot(raft, message) });
  raft.sendAfterAppend({
    type: responseType(pre),
    to: message.from,
    from: raft.id,
    term: raft.term,
    reject: true,
    commit: committed,
    logTerm: raft.log.term(committed) ?? 0,
  });
}

/**
 * Adopts the commit index in a vote rejection, if the local log has that entry. Without this a group could block forever: a
 * leader commits its own removal, appends more entries and stops. The other members have the removal but do not know that it
 * is committed, so they still need the removed member's vote, which it refuses because its log is longer.
 */
export function learnCommit(raft: Raft, { commit = 0, logTerm = 0 }: Message): void {
  if (
    raft.role !== 'leader' &&
    commit > raft.log.committed &&
    raft.log.matches({ index: commit, term: logTerm })
  )
    raft.log.commitTo(commit);
}
