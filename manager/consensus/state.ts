import { ConfChangeType, type Entry, type HardState } from 'raft-ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { confChangeEntry, forceNewClusterEntries } from './force-new-cluster.ts';
import type { Disk } from './log/disk.ts';
import { damagedStateError } from './log/encrypted-file.ts';
import { createKeys, hasKeys, type KeyRing, type Keys, loadKeys } from './log/keys.ts';
import type { Identity } from './log/log-items.ts';
import { LogStorage } from './log/log-storage.ts';
import { NO_MEMBERSHIP, type Peer } from './log/membership.ts';
import { type LogContent, readWal } from './log/read-wal.ts';
import { Wal } from './log/wal.ts';
import type { ServerModules, ServerOpts, StartOpts } from './opts.ts';
import { type SnapshotInfo, snapshotOf } from './snapshots/snapshot-info.ts';
import { SnapshotStore, snapshotPaths } from './snapshots/snapshot-store.ts';

/** A member's state on disk, opened. */
export interface MemberState {
  readonly self: Peer;
  readonly keys: Keys;
  readonly wal: Wal;
  readonly snapshots: SnapshotStore;
  /** The log as read by Raft. Every entry in it is on disk. */
  readonly storage: LogStorage;
  /** The snapshot that the state machine starts from. */
  readonly snapshot: SnapshotInfo | undefined;
}

export function logDirectory(stateDir: string): string {
  return `${stateDir}/log`;
}

export function snapshotDirectory(stateDir: string): string {
  return `${stateDir}/snapshots`;
}

/**
 * Whether the directory holds Raft state, even if incomplete; then the manager restarts instead of joining. Throws if
 * the state is damaged or its keys are missing or locked.
 */
export function hasRaftState(disk: Disk, stateDir: string, lock?: Uint8Array): boolean {
  if (!holdsState(disk, stateDir) && !hasKeys(disk, stateDir)) return false;
  const modules = { disk, keys: loadKeys(disk, stateDir, lock) };
  const { identity } = readWal(logDirectory(stateDir), modules).content;
  return identity !== undefined || snapshotPaths(disk, snapshotDirectory(stateDir)).length > 0;
}

/** Whether the state holds any entry or snapshot. That of a new manager has none until the leader has reached it. */
export function hasRaftEntries(disk: Disk, stateDir: string, lock?: Uint8Array): boolean {
  if (snapshotPaths(disk, snapshotDirectory(stateDir)).length > 0) return true;
  const modules = { disk, keys: loadKeys(disk, stateDir, lock) };
  return readWal(logDirectory(stateDir), modules).content.entries.length > 0;
}

/**
 * Opens or creates a member's state. Throws FAILED_PRECONDITION if it is damaged or belongs to another manager,
 * CONFLICT if a new manager finds existing state, NOT_FOUND if a restart finds none.
 */
export function openState(
  opts: ServerOpts,
  modules: ServerModules,
  observeSync: (seconds: number) => void,
): MemberState {
  const { disk } = modules;
  disk.makeDirectory(opts.stateDir);
  const wanted = wantedIdentity(opts);
  const keys = openKeys(opts, modules);
  const snapshots = openSnapshots(opts, modules, keys);
  disk.makeDirectory(logDirectory(opts.stateDir));
  const found = readWal(logDirectory(opts.stateDir), { disk, keys }).content;
  const identity = checkIdentity(opts, wanted, found, snapshots.latest !== undefined);
  refuseMissingEntries(found, snapshots.latest?.index ?? 0);
  const self: Peer = { ...opts.self, raftId: identity.raftId };
  const walOpts = {
    directory: logDirectory(opts.stateDir),
    identity,
    segmentBytes: opts.limits.segmentBytes,
  };
  const { wal, content } = Wal.open(walOpts, { ...modules, keys, observeSync });
  const restored = matchLogToSnapshot(content, snapshots.latest, wal);
  if (content.identity === undefined) restored.push(writeInitialState(opts.start, self, wal));
  const storage = new LogStorage({ memoryBytes: opts.limits.logMemoryBytes }, wal);
  if (snapshots.latest !== undefined) storage.applySnapshot(snapshotOf(snapshots.latest));
  for (const words of restored) addToStorage(words, storage);
  if (opts.forceNewCluster)
    addToStorage(forceNewCluster(self, snapshots.latest, restored, storage, wal), storage);
  return { self, keys, wal, snapshots, storage, snapshot: snapshots.latest };
}

/** The identity of a new member; undefined for a restart. */
function wantedIdentity({ start, self }: ServerOpts): Identity | undefined {
  if (start.kind === 'restart') return undefined;
  return { raftId: start.kind === 'bootstrap' ? 1 : start.raftId, nodeId: self.nodeId };
}

function openKeys({ stateDir, start, lock }: ServerOpts, { disk, random }: ServerModules): Keys {
  const isNew = !hasKeys(disk, stateDir) && start.kind !== 'restart' && !holdsState(disk, stateDir);
  return isNew ? createKeys(disk, stateDir, random) : loadKeys(disk, stateDir, lock);
}

function holdsState(disk: Disk, stateDir: string): boolean {
  disk.makeDirectory(logDirectory(stateDir));
  disk.makeDirectory(snapshotDirectory(stateDir));
  return [...disk.list(logDirectory(stateDir)), ...disk.list(snapshotDirectory(stateDir))].length > 0;
}

function openSnapshots(
  { stateDir, limits }: ServerOpts,
  modules: ServerModules,
  keys: KeyRing,
): SnapshotStore {
  const opts = { directory: snapshotDirectory(stateDir), keep: limits.snapshotsKept };
  return new SnapshotStore(opts, { ...modules, keys });
}

function checkIdentity(
  opts: ServerOpts,
  wanted: Identity | undefined,
  content: LogContent,
  hasSnapshot: boolean,
): Identity {
  const found = content.identity;
  const { stateDir } = opts;
  if (found === undefined) {
    if (hasSnapshot)
      throw damagedStateError(`${stateDir} holds a snapshot, and the log that goes with it is missing`);
    if (wanted !== undefined) return wanted;
    throw new ShoalError(
      'NOT_FOUND',
      `${stateDir} holds no Raft state: this manager has not joined the cluster yet`,
    );
  }
  if (wanted !== undefined) {
    const message = `${stateDir} already holds the Raft state of manager ${found.nodeId}: restart it, or remove it first`;
    throw new ShoalError('CONFLICT', message);
  }
  if (found.nodeId === opts.self.nodeId) return found;
  const message = `${stateDir} holds the Raft state of manager ${found.nodeId}, and this is ${opts.self.nodeId}: give it the state that belongs to it`;
  throw refused(message);
}

interface Restored {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
}

/**
 * Returns the log entries after the snapshot. If the log ends before the snapshot or has another term at its index, the
 * process stopped between installing a received snapshot and emptying the log (Raft paper, section 7): the log is
 * emptied now.
 */
function matchLogToSnapshot(content: LogContent, snapshot: SnapshotInfo | undefined, wal: Wal): Restored[] {
  const { entries, hardState } = content;
  const { index: base, term: baseTerm } = snapshot ?? { index: 0, term: 0 };
  const firstIndex = firstIndexOf(content);
  const lastIndex = firstIndex + entries.length - 1;
  const baseEntry = entries[base - firstIndex];
  const differs = lastIndex < base || (baseEntry !== undefined && baseEntry.term !== baseTerm);
  if (!differs) {
    const commit = Math.max(hardState.commit, base);
    return [
      { hardState: { ...hardState, commit }, entries: entries.slice(Math.max(0, base + 1 - firstIndex)) },
    ];
  }
  const term = Math.max(hardState.term, baseTerm);
  const emptied = { term, vote: term === hardState.term ? hardState.vote : 0, commit: base };
  wal.append({ restart: { index: base, term: baseTerm }, hardState: emptied, entries: [] });
  return [{ hardState: emptied, entries: [] }];
}

/** Throws if confirmed entries are missing between the newest snapshot and the log. Runs before anything is written. */
function refuseMissingEntries(content: LogContent, snapshotIndex: number): void {
  const { entries, restart, committedIndex } = content;
  // If the log has no entries, it was emptied for a snapshot, and its commit index is the index of that snapshot.
  const precedingIndex = Math.max(restart?.index ?? 0, entries.length === 0 ? committedIndex : 0);
  if (precedingIndex > snapshotIndex)
    throw damagedStateError(
      `the log continues after the snapshot at index ${precedingIndex}, which is missing`,
    );
  const first = firstIndexOf(content);
  if (first > snapshotIndex + 1)
    throw damagedStateError(`entries ${snapshotIndex + 1} to ${first - 1} of the log are missing`);
}

function firstIndexOf({ entries, restart }: LogContent): number {
  return entries[0]?.index ?? (restart?.index ?? 0) + 1;
}

/**
 * Writes the first records of a new member's log. The first manager of a cluster also writes the entry that makes it a
 * voter.
 */
function writeInitialState(start: StartOpts, self: Peer, wal: Wal): Restored {
  const isFirst = start.kind === 'bootstrap';
  const change = { type: ConfChangeType.AddNode, nodeId: self.raftId };
  const words: Restored = {
    hardState: isFirst ? { term: 1, vote: 0, commit: 1 } : { term: 0, vote: 0, commit: 0 },
    entries: isFirst ? [confChangeEntry(change, self, { index: 1, term: 1 })] : [],
  };
  wal.append(words);
  return words;
}

function addToStorage({ entries, hardState }: Restored, storage: LogStorage): void {
  storage.append(entries);
  storage.setHardState(hardState);
}

/** Appends the entries that make this member the only one. */
function forceNewCluster(
  self: Peer,
  snapshot: SnapshotInfo | undefined,
  restored: readonly Restored[],
  storage: LogStorage,
  wal: Wal,
): Restored {
  const { hardState } = storage.initialState();
  const place = { lastIndex: storage.lastIndex(), term: hardState.term };
  const log = restored.flatMap((words) => words.entries);
  const entries = forceNewClusterEntries(self, snapshot?.membership ?? NO_MEMBERSHIP, log, place);
  const words = { entries, hardState: { ...hardState, commit: place.lastIndex + entries.length } };
  wal.append(words);
  return words;
}
