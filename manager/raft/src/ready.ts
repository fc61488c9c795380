import type { Raft } from './raft.ts';
import {
  type Entry,
  type HardState,
  LOCAL_APPEND,
  LOCAL_APPLY,
  type Message,
  MessageType,
  type Ready,
  type Snapshot,
  type SoftState,
} from './types.ts';

/* Computes from a member's state the work for its caller. Nothing here changes the state. */

/** The states returned in the last Ready; only changes are returned again. */
export interface ReportedStates {
  readonly hardState: HardState;
  readonly softState: SoftState;
}

/** Whether makeReady would return any work. */
export function hasReady(raft: Raft, reported: ReportedStates): boolean {
  const { log } = raft;
  return (
    raft.messages.length > 0 ||
    raft.messagesAfterAppend.length > 0 ||
    log.unstable.hasNextEntries ||
    log.hasNextCommitted(!raft.settings.asyncStorageWrites) ||
    raft.reads.roundDue ||
    raft.readStates.length > 0 ||
    log.unstable.nextSnapshot() !== undefined ||
    !sameSoftState(raft.softState, reported.softState) ||
    !sameHardState(raft.hardState, reported.hardState)
  );
}

/** Returns the current work as a Ready. Repeated calls return the same work until RawNode accepts the Ready. */
export function makeReady(raft: Raft, reported: ReportedStates): Ready {
  const { hardState, softState } = raft;
  const { log, settings } = raft;
  const entries = log.unstable.nextEntries();
  const snapshot = log.unstable.nextSnapshot();
  const committedEntries = log.nextCommitted(!settings.asyncStorageWrites);
  const isNewHardState = !sameHardState(hardState, reported.hardState);
  const work: Work = {
    entries,
    committedEntries,
    ...(isNewHardState ? { hardState } : {}),
    ...(snapshot === undefined ? {} : { snapshot }),
  };
  return {
    ...work,
    ...(sameSoftState(softState, reported.softState) ? {} : { softState }),
    readStates: raft.readStates,
    messages: settings.asyncStorageWrites ? asyncMessages(raft, work) : syncMessages(raft),
    mustSync:
      entries.length > 0 ||
      hardState.term !== reported.hardState.term ||
      hardState.vote !== reported.hardState.vote,
  };
}

type Work = Pick<Ready, 'entries' | 'committedEntries' | 'hardState' | 'snapshot'>;

function sameHardState(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.commit === b.commit;
}

function sameSoftState(a: SoftState, b: SoftState): boolean {
  return a.leader === b.leader && a.role === b.role;
}

/** Messages to peers, which the caller sends after writing. Messages to this member itself are stepped by advance(). */
function syncMessages(raft: Raft): readonly Message[] {
  if (raft.messagesAfterAppend.length === 0) return raft.messages;
  return [...raft.messages, ...raft.messagesAfterAppend.filter(({ to }) => to !== raft.id)];
}

/** Returns the messages to send at once, plus the storage requests, which carry the messages to deliver on completion. */
function asyncMessages(raft: Raft, work: Work): readonly Message[] {
  const messages = [...raft.messages];
  const { entries, hardState, snapshot, committedEntries } = work;
  const responses = [...raft.messagesAfterAppend, ...appendResponses(raft, snapshot)];
  if (entries.length > 0 || hardState || snapshot || raft.messagesAfterAppend.length > 0)
    messages.push(storageAppend(raft, work, responses));
  if (committedEntries.length > 0) messages.push(storageApply(raft, committedEntries));
  return messages;
}

function storageAppend(raft: Raft, work: Work, responses: readonly Message[]): Message {
  return {
    type: MessageType.StorageAppend,
    to: LOCAL_APPEND,
    from: raft.id,
    term: 0,
    ...work.hardState,
    ...(work.entries.length > 0 ? { entries: work.entries } : {}),
    ...(work.snapshot === undefined ? {} : { snapshot: work.snapshot }),
    responses,
  };
}

function storageApply(raft: Raft, entries: readonly Entry[]): Message {
  return {
    type: MessageType.StorageApply,
    to: LOCAL_APPLY,
    from: raft.id,
    term: 0,
    entries,
    responses: [applyResponse(raft, entries)],
  };
}

/** The answer with which the caller reports these entries as applied. */
export function applyResponse(raft: Raft, entries: readonly Entry[]): Message {
  return { type: MessageType.StorageApplyResp, to: raft.id, from: LOCAL_APPLY, term: 0, entries };
}

/**
 * Returns the response with which the caller reports the current log as durable. The response names the last entry and the
 * current term, so that it can be ignored if the log has changed since. It also covers entries of earlier writes that are
 * still running, because the responses to those writes are ignored once the term has changed.
 */
export function appendResponses(raft: Raft, snapshot: Snapshot | undefined): readonly Message[] {
  const { log, term, id } = raft;
  const hasEntries = log.unstable.length > 0;
  if (!hasEntries && snapshot === undefined) return [];
  const { last } = log;
  return [
    {
      type: MessageType.StorageAppendResp,
      to: id,
      from: LOCAL_APPEND,
      term,
      ...(hasEntries ? { index: last.index, logTerm: last.term } : {}),
      ...(snapshot === undefined ? {} : { snapshot }),
    },
  ];
}
