import { proposeAsLeader } from '../messages/step-leader.ts';
import type { Raft } from '../raft.ts';
import { type Entry, EntryType, type Message, type Snapshot } from '../types.ts';
import { entriesBytes, payloadBytes } from './entry-list.ts';

/* Handles the answers of storage: writes that are durable and entries that are applied. */

/** Handles a StorageAppendResp of the current term. */
export function handleAppended(raft: Raft, { index, logTerm, snapshot }: Message): void {
  if (index !== undefined && logTerm !== undefined) raft.log.unstable.stableTo(index, logTerm);
  if (snapshot !== undefined) appliedSnapshot(raft, snapshot);
}

/**
 * Handles a StorageAppendResp of an earlier term. Its entries are not marked durable, because they may have been overwritten
 * since; the response to a later write covers them. A snapshot is valid in any term.
 */
export function handleAppendedEarlier(raft: Raft, { snapshot }: Message): void {
  if (snapshot !== undefined) appliedSnapshot(raft, snapshot);
}

function appliedSnapshot(raft: Raft, { meta }: Snapshot): void {
  raft.log.unstable.stableSnapshotTo(meta.index);
  appliedTo(raft, meta.index, 0);
}

/** Handles the report that these entries are applied. */
export function handleApplied(raft: Raft, entries: readonly Entry[]): void {
  const last = entries.at(-1);
  if (last === undefined) return;
  raft.uncommittedBytes = Math.max(0, raft.uncommittedBytes - payloadBytes(entries));
  appliedTo(raft, last.index, entriesBytes(entries));
}

function appliedTo(raft: Raft, index: number, bytes: number): void {
  raft.log.appliedTo(Math.max(index, raft.log.applied), bytes);
  maybeLeaveJoint(raft);
}

/**
 * With `autoLeave`, the leader proposes leaving a joint configuration as soon as that is applied. During a leadership
 * transfer the proposal is dropped; the next applied entry, here or on the new leader, triggers another attempt.
 */
function maybeLeaveJoint(raft: Raft): void {
  const { conf } = raft.tracker;
  if (!conf.autoLeave || raft.role !== 'leader' || raft.log.applied < raft.pendingConfIndex) return;
  if (proposeAsLeader(raft, [{ type: EntryType.ConfChangeV2, data: new Uint8Array() }]))
    raft.trace?.({ kind: 'leaving-joint', conf });
}
