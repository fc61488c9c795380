import { NS_PER_MS } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { ClusterSpec } from '#proto/types/specs.ts';
import { CLUSTER_DEFAULTS } from './cluster-defaults.ts';

/** The limit of each setting, with its name in the Engine API. */
const MAXIMA = [
  ['taskHistoryPerSlot', 'TaskHistoryRetentionLimit', LIMITS.taskHistoryPerSlotMax],
  ['snapshotEveryEntries', 'SnapshotInterval', LIMITS.snapshotEveryEntriesMax],
  ['logEntriesForSlowFollowers', 'LogEntriesForSlowFollowers', LIMITS.snapshotEveryEntriesMax],
  ['keepOldSnapshots', 'KeepOldSnapshots', LIMITS.oldSnapshotsMax],
] as const;

/**
 * Throws INVALID_ARGUMENT for settings that would fill the managers' disks or make the cluster lose contact with its
 * nodes.
 */
export function checkClusterNumbers(spec: ClusterSpec): void {
  for (const [key, name, max] of MAXIMA)
    if (spec[key] > max) throw invalid(`invalid ${name} ${spec[key]}: it can be at most ${max}`);
  const { heartbeatPeriodMsMin, heartbeatPeriodMsMax } = LIMITS;
  const periodMs = spec.heartbeatPeriodNs / NS_PER_MS;
  if (periodMs !== 0 && (periodMs < heartbeatPeriodMsMin || periodMs > heartbeatPeriodMsMax))
    throw invalid(
      `invalid HeartbeatPeriod ${periodMs}ms: expected ${heartbeatPeriodMsMin}ms to ${heartbeatPeriodMsMax}ms`,
    );
}

/*
 * ElectionTick and HeartbeatTick of the Engine API. A tick is a second, as in Docker Swarm. Every cluster stores Docker's
 * defaults, 10 and 1, so these values count as not set: the managers then choose the timing themselves.
 */

const TICK_MS = 1_000;
/** Upper limit, because a cluster accepts no writes for the whole election timeout after its leader has lost power. */
const ELECTION_TICKS_MAX = 300;

type RaftTicks = Pick<ClusterSpec, 'electionTicks' | 'heartbeatTicks'>;

export interface RequestedRaftTimes {
  /** Minimum time without contact to the leader before an election; 0 if the managers choose. */
  readonly electionMs: number;
  /** Time between two heartbeats of the leader; 0 if the managers choose. */
  readonly heartbeatMs: number;
}

/** Returns the Raft timing that the settings request. Clamps the values, which earlier releases stored unchecked. */
export function requestedRaftTimes(spec: RaftTicks): RequestedRaftTimes {
  const { electionTicks, heartbeatTicks } = withDefaults(spec);
  const isHeartbeatChosen = heartbeatTicks !== CLUSTER_DEFAULTS.heartbeatTicks;
  const isChosen = isHeartbeatChosen || electionTicks !== CLUSTER_DEFAULTS.electionTicks;
  const electionMs = isChosen ? Math.min(electionTicks, ELECTION_TICKS_MAX) * TICK_MS : 0;
  const heartbeatMs = isHeartbeatChosen ? Math.min(heartbeatTicks * TICK_MS, electionMs - TICK_MS) : 0;
  return { electionMs, heartbeatMs };
}

/** Throws INVALID_ARGUMENT for invalid ticks. Unchanged values are accepted, because clients resend them in every update. */
export function checkRaftTicks(spec: RaftTicks, stored: RaftTicks): void {
  if (spec.electionTicks === stored.electionTicks && spec.heartbeatTicks === stored.heartbeatTicks) return;
  const { electionTicks, heartbeatTicks } = withDefaults(spec);
  if (electionTicks > heartbeatTicks && electionTicks <= ELECTION_TICKS_MAX) return;
  throw invalid(
    `invalid ElectionTick ${electionTicks}: expected more than HeartbeatTick (${heartbeatTicks}) and at most ${ELECTION_TICKS_MAX}; a tick is one second`,
  );
}

function withDefaults({ electionTicks, heartbeatTicks }: RaftTicks): RaftTicks {
  return {
    electionTicks: electionTicks || CLUSTER_DEFAULTS.electionTicks,
    heartbeatTicks: heartbeatTicks || CLUSTER_DEFAULTS.heartbeatTicks,
  };
}
