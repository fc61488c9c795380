import type { NodeId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chainOf, type LogServer, type LogSetup, setupOf } from '#proto/types/volumes/database-log.ts';
import type { ChainKey, Segment, StoredChain } from './chain.ts';

/* Decides what a node does with one chain. */

export interface ChainFacts extends ChainKey {
  readonly self: NodeId;
  /** Absent if the node's assignments lack the volume. */
  readonly assigned: AssignedVolume | undefined;
  /** Absent if the node has no directory for the chain. */
  readonly stored: StoredChain | undefined;
}

/** All that a follower's container depends on. */
export interface FollowerSpec extends Pick<LogServer, 'image'> {
  readonly setup: LogSetup;
  readonly task: NonNullable<LogServer['task']>;
}

/** Whether the chain is the volume's present one, and this node's. */
export function isCurrent({ self, chainId, assigned }: ChainFacts): boolean {
  const chain = assigned && chainOf(assigned);
  return chain?.id === chainId && chain.nodeId === self;
}

/** Whether the managers know of a directory that is not there. A new one would begin after a gap. */
export function isGone(facts: ChainFacts): boolean {
  const { self, chainId, assigned, stored } = facts;
  const wasThere = assigned?.log?.copies.some((copy) => copy.nodeId === self && copy.chainId === chainId);
  return stored === undefined && isCurrent(facts) && wasThere === true;
}

export function needsDirectory(facts: ChainFacts): boolean {
  return facts.stored === undefined && openSetupOf(facts) !== undefined && !isGone(facts);
}

/** Returns the follower that should run. One whose log is broken would confirm commits that no replay can reach. */
export function followerOf(facts: ChainFacts): FollowerSpec | undefined {
  const [setup, { stored, assigned }] = [openSetupOf(facts), facts];
  const { image, task } = assigned?.logServer ?? {};
  const isOpen = stored !== undefined && !stored.isClosed && stored.fault === undefined;
  return isOpen && setup && image && task ? { setup, image, task } : undefined;
}

function openSetupOf(facts: ChainFacts): LogSetup | undefined {
  const { assigned } = facts;
  return assigned && isCurrent(facts) && !chainOf(assigned)?.isDamaged ? setupOf(assigned) : undefined;
}

/** Managers that lack the volume, or may have gone back in time, prove nothing: the log stays with the standby copy then. */
export function hasEnded(facts: ChainFacts, hasStandby: boolean): boolean {
  const isKnown = facts.assigned !== undefined && !facts.assigned.data?.isUnconfirmed;
  return !isCurrent(facts) && (isKnown || !hasStandby);
}

/**
 * Returns which log the standby copy needs.
 * - none: the follower works only for backups.
 * - all: a copy that belongs to the chain may be on its way, or a replay may change the copy.
 * - the id of the standby copy: what a replay onto it reads.
 */
export function copyNeedOf(facts: ChainFacts): 'none' | 'all' | number {
  const { self, chainId, assigned, stored } = facts;
  if (!assigned || !isCurrent(facts) || stored?.isClosed || chainOf(assigned)?.isClosed) return 'all';
  const { data, standby } = assigned;
  if (data?.nodeId === self) return 'none';
  return standby?.nodeId === self && standby.chainId === chainId ? standby.id : 'all';
}

/** Whether a directory ends before a segment that its follower has completed. An empty one begins anew, which the standby copy notices. */
export function endsBefore(segments: readonly Segment[], completed: string): boolean {
  const last = segments.at(-1);
  return last !== undefined && (last.isPartial ? last.name <= completed : last.name < completed);
}

/** Returns the first segment that the directory had or must have, and lacks. `gapIn` is that of the driver. */
export function missingSegmentOf(
  { range }: StoredChain,
  segments: readonly Segment[],
  gapIn: (segments: readonly Segment[], first: string) => string | undefined,
): string | undefined {
  const gap = gapIn(segments, range?.first ?? segments[0]?.name ?? '');
  return gap ?? (range && (segments.at(-1)?.name ?? '') < range.last ? range.last : undefined);
}
