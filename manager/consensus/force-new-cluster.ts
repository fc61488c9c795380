import { type ConfChangeSingle, ConfChangeType, type Entry, EntryType, encodeConfChange } from 'raft-ts';
import { decodeChange, encodePeer, isConfChange, type Membership, type Peer } from './log/membership.ts';

/**
 * Returns the entries that make `self` the only member (--force-new-cluster): one entry makes it a voter, and one entry per
 * other member removes that member. The whole local log counts as committed, because the lost managers may have been the
 * only ones to know that an acknowledged entry was committed.
 */
export function forceNewClusterEntries(
  self: Peer,
  membership: Membership,
  log: readonly Entry[],
  place: { readonly lastIndex: number; readonly term: number },
): Entry[] {
  const others = [...everMembers(membership, log)].filter((id) => id !== self.raftId).sort((a, b) => a - b);
  const steps: ConfChangeSingle[][] = [
    ...(endsJoint(membership, log) ? [[]] : []),
    [{ type: ConfChangeType.AddNode, nodeId: self.raftId }],
    ...others.map((nodeId) => [{ type: ConfChangeType.RemoveNode, nodeId }]),
  ];
  return steps.map((changes, at) =>
    entryOf(changes, self, { index: place.lastIndex + 1 + at, term: place.term }),
  );
}

/** Whether the log ends in a joint configuration. Raft allows no other membership change until it is left. */
function endsJoint({ confState }: Membership, log: readonly Entry[]): boolean {
  const last = log.findLast(isConfChange);
  if (last === undefined) return confState.votersOutgoing.length > 0;
  const { changes, transition } = decodeChange(last).change;
  return changes.length > 1 || transition !== 'auto';
}

function everMembers(membership: Membership, log: readonly Entry[]): Set<number> {
  const ids = new Set(membership.peers.map((peer) => peer.raftId));
  for (const entry of log) {
    if (!isConfChange(entry)) continue;
    for (const { type, nodeId } of decodeChange(entry).change.changes)
      if (type === ConfChangeType.RemoveNode) ids.delete(nodeId);
      else ids.add(nodeId);
  }
  return ids;
}

/** Returns the log entry for one membership change; `peer` holds the addresses of the added member. */
export function confChangeEntry(
  change: ConfChangeSingle,
  peer: Peer,
  place: { readonly index: number; readonly term: number },
): Entry {
  return entryOf([change], peer, place);
}

/** Without `changes` the entry leaves a joint configuration. */
function entryOf(
  changes: readonly ConfChangeSingle[],
  peer: Peer,
  place: { readonly index: number; readonly term: number },
): Entry {
  const data = encodeConfChange({ transition: 'auto', changes, context: encodePeer(peer) });
  return { type: EntryType.ConfChangeV2, ...place, data };
}
