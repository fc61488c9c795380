import type { PeerId } from '../types.ts';

/** `pending`: the voters that have not answered may still decide. */
export type VoteResult = 'pending' | 'won' | 'lost';

/** The voters of a group. If `votersOutgoing` is not empty, the configuration is joint and needs a majority of both. */
export interface Voters {
  readonly voters: readonly PeerId[];
  readonly votersOutgoing: readonly PeerId[];
}

/**
 * Returns the highest value of `reached` that a majority of the voters has. Returns Infinity without voters, so that an
 * empty half of a joint configuration has no influence.
 */
function majorityReached(voters: readonly PeerId[], reached: (id: PeerId) => number): number {
  const count = voters.length;
  if (count === 0) return Number.POSITIVE_INFINITY;
  const sorted: number[] = [];
  for (const id of voters) insertSorted(sorted, reached(id));
  return sorted[count >>> 1] as number;
}

/** Insertion sort, descending: groups are small, and it needs no comparator. */
function insertSorted(sorted: number[], value: number): void {
  let at = sorted.length;
  sorted.push(value);
  while (at > 0 && (sorted[at - 1] as number) < value) {
    sorted[at] = sorted[at - 1] as number;
    at -= 1;
  }
  sorted[at] = value;
}

/** Returns the highest value of `reached` that a majority of both voter sets has (Raft thesis, section 4.3). */
export function quorumReached(conf: Voters, reached: (id: PeerId) => number): number {
  const incoming = majorityReached(conf.voters, reached);
  return conf.votersOutgoing.length === 0
    ? incoming
    : Math.min(incoming, majorityReached(conf.votersOutgoing, reached));
}

/**
 * Returns the state of a vote; `vote` returns undefined for a voter that has not answered. Without voters it is won.
 */
function majorityVote(voters: readonly PeerId[], vote: (id: PeerId) => boolean | undefined): VoteResult {
  let granted = 0;
  let silent = 0;
  for (const id of voters) {
    const answer = vote(id);
    if (answer === undefined) silent += 1;
    else if (answer) granted += 1;
  }
  const needed = voters.length === 0 ? 0 : (voters.length >>> 1) + 1;
  if (granted >= needed) return 'won';
  return granted + silent >= needed ? 'pending' : 'lost';
}

/** A joint vote is won if both voter sets grant it, and lost as soon as either set rejects it. */
export function quorumVote(conf: Voters, vote: (id: PeerId) => boolean | undefined): VoteResult {
  const incoming = majorityVote(conf.voters, vote);
  const outgoing = majorityVote(conf.votersOutgoing, vote);
  if (incoming === outgoing) return incoming;
  return incoming === 'lost' || outgoing === 'lost' ? 'lost' : 'pending';
}
