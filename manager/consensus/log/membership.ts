import {
  type ConfChange,
  ConfChangeType,
  type ConfState,
  decodeConfChange,
  type Entry,
  EntryType,
} from 'raft-ts';
import type { RaftMember as WireMember } from '#proto/gen/shoal.ts';
import { decode, encode } from '#proto/rpc/codec.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Member } from '../consensus.ts';

/** Id and addresses of a member, as stored in a membership change. Whether it votes is in the ConfState. */
export type Peer = Omit<Member, 'learner'>;

/** The members of the group at some log index. Immutable: each change creates a new value. */
export interface Membership {
  readonly peers: readonly Peer[];
  readonly confState: ConfState;
  /** Id of the next new member. Ids are never reused, so a lower id that is not in `peers` belongs to a removed member. */
  readonly nextRaftId: number;
}

export const NO_MEMBERSHIP: Membership = {
  peers: [],
  confState: { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
  nextRaftId: 1,
};

/**
 * Returns the membership after a change. `confState` comes from raft-ts, the addresses from the change's context. In a
 * joint configuration, outgoing voters stay members until it is left.
 */
export function changeMembership(
  membership: Membership,
  change: ConfChange,
  confState: ConfState,
  peer: Peer | undefined,
): Membership {
  let peers = membership.peers;
  let nextRaftId = membership.nextRaftId;
  for (const { type, nodeId: raftId } of change.changes) {
    if (type === ConfChangeType.RemoveNode || peer?.raftId !== raftId) continue;
    peers = [...peers.filter((other) => other.raftId !== raftId), peer].sort((a, b) => a.raftId - b.raftId);
    nextRaftId = Math.max(nextRaftId, raftId + 1);
  }
  const { voters, learners, votersOutgoing } = confState;
  const present = new Set([...voters, ...learners, ...votersOutgoing]);
  return { peers: peers.filter(({ raftId }) => present.has(raftId)), confState, nextRaftId };
}

export function membersOf({ peers, confState }: Membership): Member[] {
  const voters = new Set([...confState.voters, ...confState.votersOutgoing]);
  return peers.map((peer) => ({ ...peer, learner: !voters.has(peer.raftId) }));
}

export function peerOf(membership: Membership, raftId: number): Peer | undefined {
  return membership.peers.find((peer) => peer.raftId === raftId);
}

/** Whether the id belonged to a member that was removed. */
export function wasRemoved(membership: Membership, raftId: number): boolean {
  return raftId < membership.nextRaftId && peerOf(membership, raftId) === undefined;
}

export function isConfChange(entry: Entry): boolean {
  return entry.type !== EntryType.Normal;
}

/** Decodes a committed membership change and the member that it adds or updates. */
export function decodeChange(entry: Entry): { change: ConfChange; peer: Peer | undefined } {
  const change = decodeConfChange(entry.data);
  if (change.context.length === 0) return { change, peer: undefined };
  return { change, peer: peerFromWire(decode('RaftMember', change.context)) };
}

export function peerFromWire(wire: WireMember): Peer {
  const { raftId, nodeId, raftAddr, controlAddr } = wire;
  return { raftId, nodeId: nodeId as NodeId, raftAddr, controlAddr };
}

/** Encodes the context of a membership change: the member that it adds or updates. */
export function encodePeer(peer: Peer): Uint8Array {
  return encode('RaftMember', peer);
}

/** The membership at each index where it changed, back to the last snapshot. */
export class MembershipHistory {
  #steps: { readonly index: number; readonly membership: Membership }[];

  constructor(index: number, membership: Membership) {
    this.#steps = [{ index, membership }];
  }

  get current(): Membership {
    return (this.#steps.at(-1) as { membership: Membership }).membership;
  }

  add(index: number, membership: Membership): void {
    this.#steps.push({ index, membership });
  }

  /** The membership after the entry at `index`, which must not be older than the last snapshot. */
  at(index: number): Membership {
    const step = this.#steps.findLast((candidate) => candidate.index <= index);
    return (step ?? (this.#steps[0] as { membership: Membership })).membership;
  }

  /** Drops memberships that were replaced before `index`. */
  forgetBefore(index: number): void {
    const from = this.#steps.findLastIndex((step) => step.index <= index);
    if (from > 0) this.#steps = this.#steps.slice(from);
  }

  restart(index: number, membership: Membership): void {
    this.#steps = [{ index, membership }];
  }
}
