import { refused } from '#proto/base/errors.ts';
import { createKeys, hasKeys } from '../log/keys.ts';
import type { Membership, Peer } from '../log/membership.ts';
import { Wal } from '../log/wal.ts';
import type { ServerModules } from '../opts.ts';
import { toPieces } from '../snapshots/chunk-stream.ts';
import { SnapshotStore } from '../snapshots/snapshot-store.ts';
import { logDirectory, snapshotDirectory } from '../state.ts';

export interface SeedOpts {
  /** Must not hold any state yet. */
  readonly stateDir: string;
  /** The only member of the new group. Its Raft id must be one that no earlier member had. */
  readonly self: Peer;
  /** Position at which the log continues. */
  readonly index: number;
  readonly term: number;
  readonly segmentBytes: number;
}

/**
 * Creates a state directory from existing state, such as a backup: `chunks` is the state of a state machine at `index`.
 * The new group has one member, which is then started with `restart`. Throws FAILED_PRECONDITION if the directory
 * already holds state.
 */
export async function seedState(
  opts: SeedOpts,
  chunks: AsyncIterable<Uint8Array>,
  modules: Pick<ServerModules, 'disk' | 'random' | 'clock' | 'log'>,
): Promise<void> {
  const { stateDir, self, index, term, segmentBytes } = opts;
  const { disk, random } = modules;
  disk.makeDirectory(stateDir);
  if (hasKeys(disk, stateDir)) throw refused(`${stateDir} holds the state of a manager already`);
  const keys = createKeys(disk, stateDir, random);
  const snapshots = new SnapshotStore(
    { directory: snapshotDirectory(stateDir), keep: 1 },
    { disk, keys, random },
  );
  const writer = snapshots.create({ index, term, membership: aloneWith(self) });
  try {
    for await (const piece of toPieces(chunks)) writer.write(piece);
    writer.commit();
  } finally {
    writer.abort();
  }
  const identity = { raftId: self.raftId, nodeId: self.nodeId };
  const walOpts = { directory: logDirectory(stateDir), identity, segmentBytes };
  const { wal } = Wal.open(walOpts, { ...modules, keys, observeSync: () => undefined });
  wal.append({ restart: { index, term }, hardState: { term, vote: 0, commit: index }, entries: [] });
  wal.close();
}

function aloneWith(self: Peer): Membership {
  const noOthers = { learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  return { peers: [self], confState: { voters: [self.raftId], ...noOthers }, nextRaftId: self.raftId + 1 };
}
