import { handleAppended, handleAppendedEarlier, handleApplied } from '../log/storage-answers.ts';
import { NO_MEMBER, type Raft } from '../raft.ts';
import { becomeFollower } from '../roles.ts';
import { type Message, MessageType } from '../types.ts';
import { stepCandidate } from './step-candidate.ts';
import { stepFollower } from './step-follower.ts';
import { stepLeader } from './step-leader.ts';
import { learnCommit, rejectVote, stepVote, withholdsVote } from './vote.ts';

/** Handles a message from a peer or from this member's storage. Returns false if a proposal was dropped. */
export function step(raft: Raft, message: Message): boolean {
  // Term 0: the message does not depend on the term.
  if (message.term > raft.term) {
    if (!enterTerm(raft, message)) return true;
  } else if (message.term < raft.term && message.term !== 0) {
    answerEarlierTerm(raft, message);
    return true;
  }
  switch (message.type) {
    case MessageType.StorageAppendResp:
      handleAppended(raft, message);
      return true;
    case MessageType.StorageApplyResp:
      handleApplied(raft, message.entries ?? []);
      return true;
    case MessageType.Vote:
    case MessageType.PreVote:
      stepVote(raft, message);
      return true;
    case MessageType.VoteResp:
    case MessageType.PreVoteResp:
      learnCommit(raft, message);
      return stepRole(raft, message);
    default:
      return stepRole(raft, message);
  }
}

function stepRole(raft: Raft, message: Message): boolean {
  switch (raft.role) {
    case 'leader':
      return stepLeader(raft, message);
    case 'follower':
      return stepFollower(raft, message);
    default:
      return stepCandidate(raft, message);
  }
}

/**
 * Handles a message of a later term: the member becomes a follower in that term (Raft paper, section 5.1). Returns
 * false if the message is to be ignored.
 */
function enterTerm(raft: Raft, message: Message): boolean {
  const { type, from, term } = message;
  const asksForVote = type === MessageType.Vote || type === MessageType.PreVote;
  if (asksForVote && withholdsVote(raft, message)) return false;
  // A pre-vote names a term that has not started yet, and so does a granted pre-vote.
  if (type === MessageType.PreVote || (type === MessageType.PreVoteResp && !message.reject)) return true;
  raft.trace?.({ kind: 'term-raised', type, from, term, ownTerm: raft.term });
  const fromLeader = type === MessageType.App || type === MessageType.Heartbeat || type === MessageType.Snap;
  becomeFollower(raft, term, fromLeader ? from : NO_MEMBER);
  return true;
}

function answerEarlierTerm(raft: Raft, message: Message): void {
  const { type, from, term } = message;
  const { checkQuorum, preVote } = raft.settings;
  const fromLeader = type === MessageType.App || type === MessageType.Heartbeat;
  if ((checkQuorum || preVote) && fromLeader) {
    // This member has a higher term than the leader, but its vote requests are ignored because the other members hear from
    // that leader. Answering with the higher term makes the leader step down; otherwise this member could never rejoin.
    raft.sendAfterAppend({ type: MessageType.AppResp, to: from, from: raft.id, term: raft.term });
  } else if (type === MessageType.PreVote) {
    // The rejection tells the candidate the current term, which it may not learn otherwise if all members use pre-votes.
    rejectVote(raft, message);
  } else {
    if (type === MessageType.StorageAppendResp) handleAppendedEarlier(raft, message);
    raft.trace?.({ kind: 'message-outdated', type, from, term, ownTerm: raft.term });
  }
}
