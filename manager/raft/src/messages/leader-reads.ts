import { NO_MEMBER, type Raft } from '../raft.ts';
import { MessageType } from '../types.ts';
import type { ConfirmedRead, ReadRequest } from './pending-reads.ts';

/*
 * Reads on the leader (Raft thesis, section 6.4). `safe`: a read is answered once a quorum has confirmed the leader after
 * the read arrived. `lease`: a read is answered at once if a quorum answered a heartbeat so recently that no other leader
 * can have been elected.
 */

/** Accepts a read. Returns false if too many are waiting. */
export function takeRead(raft: Raft, request: ReadRequest): boolean {
  if (raft.reads.full) {
    raft.trace?.({ kind: 'read-dropped', why: 'no-room', from: request.from });
    return false;
  }
  if (raft.committedInTerm) startRead(raft, request);
  else raft.reads.postpone(request);
  return true;
}

/** An entry of the leader's term is committed, so the commit index is known and postponed reads can start. */
export function releasePostponedReads(raft: Raft): void {
  if (!raft.committedInTerm) return;
  for (const request of raft.reads.takePostponed()) startRead(raft, request);
}

function startRead(raft: Raft, request: ReadRequest): void {
  const index = raft.log.committed;
  if (leaseHolds(raft)) answer(raft, { ...request, index });
  else {
    raft.reads.add(request, index);
    settleReads(raft);
  }
}

/** Answers the reads that a quorum has confirmed. The leader itself counts as confirmed. */
export function settleReads(raft: Raft): void {
  const round = raft.tracker.reached(({ id, ackedRound }) =>
    id === raft.id ? Number.POSITIVE_INFINITY : ackedRound,
  );
  for (const read of raft.reads.confirm(round)) answer(raft, read);
}

/**
 * Whether the lease still guarantees that no other member leads. A follower refuses to vote for electionTicks after a
 * heartbeat. The lease is shorter by leaseMarginTicks and by two more ticks: the follower's first tick may come right after
 * the heartbeat, and the leader's next tick may already be due.
 */
export function leaseHolds(raft: Raft): boolean {
  const { reads, electionTicks, leaseMarginTicks } = raft.settings;
  if (reads !== 'lease' || raft.transferee !== NO_MEMBER || raft.timeoutNowSent) return false;
  const promised = raft.tracker.reached(({ id, ackedTick }) => (id === raft.id ? raft.ticks : ackedTick));
  return raft.ticks - promised <= electionTicks - 2 - leaseMarginTicks;
}

function answer(raft: Raft, { from, context, index }: ConfirmedRead): void {
  if (from === raft.id) raft.readStates.push({ index, context });
  else {
    raft.send({ type: MessageType.ReadIndexResp, to: from, from: raft.id, term: raft.term, index, context });
  }
}
