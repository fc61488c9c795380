import { restoreConf } from '../membership/conf-change.ts';
import { switchToConf } from '../membership/switch-conf.ts';
import type { Raft } from '../raft.ts';
import type { EntryId } from '../trace.ts';
import { type Message, MessageType, type Snapshot } from '../types.ts';

/* How a follower handles the messages of its leader. */

function acknowledge(raft: Raft, leader: number, index: number): void {
  raft.sendAfterAppend({ type: MessageType.AppResp, to: leader, from: raft.id, term: raft.term, index });
}

/** Appends the entries if the logs match before them (Raft paper, section 5.3). */
export function handleAppend(raft: Raft, message: Message): void {
  const { log } = raft;
  const prev: EntryId = { term: message.logTerm ?? 0, index: message.index ?? 0 };
  if (prev.index < log.committed) {
    acknowledge(raft, message.from, log.committed);
    return;
  }
  const lastNew = log.maybeAppend(prev, message.entries ?? [], message.commit ?? 0);
  if (lastNew !== undefined) acknowledge(raft, message.from, lastNew);
  else refuseAppend(raft, message.from, prev);
}

/** Answers with an index at which the logs may match, so that the leader needs few attempts. */
function refuseAppend(raft: Raft, leader: number, prev: EntryId): void {
  const { log } = raft;
  raft.trace?.({ kind: 'append-refused', from: leader, prev, ownTermThere: log.term(prev.index) ?? 0 });
  const hint = log.findConflictByTerm(Math.min(prev.index, log.lastIndex), prev.term);
  raft.sendAfterAppend({
    type: MessageType.AppResp,
    to: leader,
    from: raft.id,
    term: raft.term,
    logTerm: hint.term,
    index: prev.index,
    reject: true,
    rejectHint: hint.index,
  });
}

/** Handles a heartbeat: the leader is alive, and entries up to the message's commit index are committed. */
export function handleHeartbeat(raft: Raft, message: Message): void {
  raft.log.commitTo(message.commit ?? 0);
  raft.send({
    type: MessageType.HeartbeatResp,
    to: message.from,
    from: raft.id,
    term: raft.term,
    ...(message.context === undefined ? {} : { context: message.context }),
  });
}

/**
 * Restores the leader's snapshot if it is ahead of the local log. The snapshot's membership may be older than the local
 * membership; the entries after the snapshot bring the membership up to date.
 */
export function handleSnapshot(raft: Raft, message: Message): void {
  const { snapshot } = message;
  if (snapshot === undefined) {
    raft.trace?.({ kind: 'message-unexpected', type: message.type, from: message.from });
    return;
  }
  acknowledge(raft, message.from, restore(raft, snapshot) ? raft.log.lastIndex : raft.log.committed);
}

function restore(raft: Raft, snapshot: Snapshot): boolean {
  const { log } = raft;
  const { index, term, confState } = snapshot.meta;
  const id = { index, term };
  if (index <= log.committed) {
    raft.trace?.({ kind: 'snapshot-ignored', snapshot: id, commit: log.committed });
    return false;
  }
  if (log.matches(id)) {
    // The log already holds the entries of the snapshot: only mark them as committed.
    raft.trace?.({ kind: 'snapshot-fast-forwarded', snapshot: id, commit: log.committed });
    log.commitTo(index);
    return false;
  }
  log.restore(snapshot);
  switchToConf(raft, restoreConf(confState));
  raft.trace?.({ kind: 'snapshot-restored', snapshot: id, commit: log.committed, last: log.last });
  return true;
}
