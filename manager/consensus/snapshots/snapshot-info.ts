import type { ConfState, Snapshot, SnapshotMeta } from 'raft-ts';
import { invalid } from '#proto/base/errors.ts';
import type {
  RaftConfState as WireConfState,
  RaftSnapshotMeta as WireSnapshotMeta,
} from '#proto/gen/shoal.ts';
import { decode, type EncodableMessage, encode } from '#proto/rpc/codec.ts';
import { type Membership, peerFromWire } from '../log/membership.ts';

/** Metadata of a snapshot: its position in the log and the membership at that position. */
export interface SnapshotInfo {
  readonly index: number;
  readonly term: number;
  readonly membership: Membership;
}

/** Converts to the type of raft-ts, whose `data` carries the encoded SnapshotInfo. */
export function snapshotOf(info: SnapshotInfo): Snapshot {
  const meta: SnapshotMeta = {
    index: info.index,
    term: info.term,
    confState: info.membership.confState,
  };
  return { meta, data: encodeSnapshotInfo(info) };
}

/** Encodes the metadata as sent to other members and as stored in the first record of the file. */
export function encodeSnapshotInfo(info: SnapshotInfo): Uint8Array {
  return encode('RaftSnapshotMeta', wireSnapshot(info));
}

/** Throws INVALID_ARGUMENT if `bytes` is not valid snapshot metadata. */
export function decodeSnapshotInfo(bytes: Uint8Array): SnapshotInfo {
  return snapshotInfoFromWire(decode('RaftSnapshotMeta', bytes));
}

function wireSnapshot({ index, term, membership }: SnapshotInfo): EncodableMessage<WireSnapshotMeta> {
  return {
    index,
    term,
    confState: membership.confState,
    members: membership.peers,
    nextRaftId: membership.nextRaftId,
  };
}

export function snapshotInfoFromWire(wire: WireSnapshotMeta): SnapshotInfo {
  const { index, term, nextRaftId } = wire;
  const membership = {
    peers: wire.members.map(peerFromWire),
    confState: readConfState(wire.confState),
    nextRaftId,
  };
  return { index, term, membership };
}

function readConfState(wire: WireConfState | null | undefined): ConfState {
  if (!wire) throw invalid('the Raft snapshot has no list of voters');
  const { voters, learners, votersOutgoing, learnersNext, autoLeave } = wire;
  return { voters, learners, votersOutgoing, learnersNext, autoLeave };
}
