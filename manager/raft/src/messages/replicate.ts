import { assert } from '../errors.ts';
import { payloadBytes } from '../log/entry-list.ts';
import type { Progress } from '../membership/progress.ts';
import type { Raft } from '../raft.ts';
import { type Entry, type EntryType, MessageType } from '../types.ts';
import { encodeHeartbeat } from './heartbeat.ts';
import { releasePostponedReads, settleReads } from './leader-reads.ts';

/* The leader's side of replication: sends entries to the peers and computes the commit index from their answers. */

/** A proposed entry, before the leader assigns its term and index. */
export interface Proposal {
  readonly type: EntryType;
  readonly data: Uint8Array;
}

/** Limit on in-flight messages to a peer whose entries come from disk: one message is read while another is written. */
const LONG_READS_AHEAD = 2;

/** Appends proposals to the leader's log. Returns false if the limit on proposals is reached. */
export function appendEntries(raft: Raft, proposals: readonly Proposal[]): boolean {
  const bytes = proposals.reduce((sum, { data }) => sum + data.length, 0);
  if (!reserve(raft, bytes)) {
    raft.trace?.({ kind: 'proposal-dropped', why: 'no-room', term: raft.term });
    return false;
  }
  let index = raft.log.lastIndex;
  const entries: Entry[] = [];
  for (const { type, data } of proposals) {
    index += 1;
    entries.push({ type, term: raft.term, index, data });
  }
  raft.log.append(entries);
  acknowledgeOwn(raft, index);
  return true;
}

/**
 * Counts `bytes` against uncommittedBytesMax; returns false if they do not fit. Entries without data always fit: a leader's
 * first entry, and the entry that leaves a joint configuration.
 */
function reserve(raft: Raft, bytes: number): boolean {
  const room = raft.settings.uncommittedBytesMax - raft.uncommittedBytes;
  if (bytes > 0 && bytes > room && raft.uncommittedBytes > 0) return false;
  raft.uncommittedBytes += bytes;
  return true;
}

/** Queues the leader's AppResp to itself: its log counts only once it is durable. Replaces a directly preceding AppResp. */
function acknowledgeOwn(raft: Raft, index: number): void {
  const pending = raft.messagesAfterAppend;
  const last = pending.at(-1);
  if (last?.type === MessageType.AppResp && last.to === raft.id && last.term === raft.term) pending.pop();
  raft.sendAfterAppend({
    type: MessageType.AppResp,
    to: raft.id,
    from: raft.id,
    term: raft.term,
    index,
  });
}

/** Sends every peer its missing entries, or at least the commit index. */
export function broadcastAppend(raft: Raft): void {
  for (const progress of raft.tracker.progress) {
    if (progress.id !== raft.id) sendAppend(raft, progress);
  }
}

/** Sends a peer its missing entries, or at least the commit index, unless it is paused. */
export function sendAppend(raft: Raft, progress: Progress): void {
  maybeSendAppend(raft, progress, true);
}

/** Sends a peer as many missing entries as its limits allow. */
export function sendAllAppends(raft: Raft, progress: Progress): void {
  let sent = true;
  while (sent) sent = maybeSendAppend(raft, progress, false);
}

/** Sends a peer one message with missing entries, or a snapshot. Returns false if nothing was sent. */
export function maybeSendAppend(raft: Raft, progress: Progress, evenIfEmpty: boolean): boolean {
  if (progress.paused) return false;
  const { log } = raft;
  const prevIndex = progress.next - 1;
  const prevTerm = log.term(prevIndex);
  if (prevTerm === undefined) return maybeSendSnapshot(raft, progress);
  const entries = holdsBack(raft, progress)
    ? []
    : log.entriesFrom(progress.next, raft.settings.messageBytesMax);
  if (entries === undefined) return maybeSendSnapshot(raft, progress);
  if (entries.length === 0 && !evenIfEmpty) return false;
  raft.send({
    type: MessageType.App,
    to: progress.id,
    from: raft.id,
    term: raft.term,
    logTerm: prevTerm,
    index: prevIndex,
    entries,
    commit: log.committed,
  });
  progress.sentEntries(entries.length, payloadBytes(entries));
  progress.appendsPaused ||= holdsBack(raft, progress);
  progress.sentCommit(log.committed);
  return true;
}

/** Whether the leader waits for answers before it reads more entries from disk for this peer. */
function holdsBack({ log }: Raft, { state, inflights, next }: Progress): boolean {
  if (state !== 'replicate') return false;
  return inflights.full || (inflights.count >= LONG_READS_AHEAD && log.takesLong(next));
}

function maybeSendSnapshot(raft: Raft, progress: Progress): boolean {
  const to = progress.id;
  if (!progress.recentActive) {
    raft.trace?.({ kind: 'snapshot-held-back', to, why: 'inactive' });
    return false;
  }
  const snapshot = raft.log.snapshot();
  if (snapshot === undefined) {
    raft.trace?.({ kind: 'snapshot-held-back', to, why: 'unavailable' });
    return false;
  }
  const { index, term } = snapshot.meta;
  assert(index > 0, `member ${to} needs compacted entries, but the storage has no snapshot`);
  const before = progress.status();
  progress.becomeSnapshot(index);
  raft.trace?.({
    kind: 'snapshot-sent',
    firstIndex: raft.log.firstIndex,
    commit: raft.log.committed,
    snapshot: { term, index },
    before,
    after: progress.status(),
  });
  raft.send({ type: MessageType.Snap, to, from: raft.id, term: raft.term, snapshot });
  return true;
}

/** Sends a heartbeat to every peer, which also confirms reads and extends the lease. */
export function broadcastHeartbeat(raft: Raft): void {
  const context = encodeHeartbeat({ round: raft.reads.nextRound(), tick: raft.ticks });
  for (const progress of raft.tracker.progress) {
    if (progress.id === raft.id) continue;
    // Beyond its match index a peer's log may differ from the leader's, so the peer must not commit further.
    const commit = Math.min(progress.match, raft.log.committed);
    raft.send({
      type: MessageType.Heartbeat,
      to: progress.id,
      from: raft.id,
      term: raft.term,
      commit,
      context,
    });
    progress.sentCommit(commit);
  }
  settleReads(raft);
}

/** Raises the commit index to what a quorum has. Returns true if it changed and the peers should be informed. */
export function maybeCommit(raft: Raft): boolean {
  if (!raft.log.maybeCommit(raft.tracker.committed(), raft.term)) return false;
  releasePostponedReads(raft);
  return true;
}

/** Asks a peer with a complete log to campaign at once (thesis, section 3.10). */
export function sendTimeoutNow(raft: Raft, progress: Progress): void {
  raft.timeoutNowSent = true;
  raft.send({ type: MessageType.TimeoutNow, to: progress.id, from: raft.id, term: raft.term });
  raft.trace?.({ kind: 'timeout-now-sent', to: progress.id });
}
