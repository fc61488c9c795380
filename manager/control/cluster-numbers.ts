import { NS_PER_MS } from '#proto/base/duration.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { ClusterSpec } from '#proto/types/specs.ts';
import { CLUSTER_DEFAULTS } from './cluster-defaults.ts';

/*
 * Docker accepts any value of these settings, so they are stored and shown as given. Values that would fill the managers'
 * disks or make the cluster lose its nodes are not applied, and `docker info` says which value applies.
 */

/** The stored value for a negative TaskHistoryRetentionLimit, which means no limit in Docker. The store has no negative counts. */
export const UNLIMITED_HISTORY = Number.MAX_SAFE_INTEGER;

/** The limit of each setting, with its name in the Engine API. */
const MAXIMA = [
  ['taskHistoryPerSlot', 'TaskHistoryRetentionLimit', LIMITS.taskHistoryPerSlotMax],
  ['snapshotEveryEntries', 'SnapshotInterval', LIMITS.snapshotEveryEntriesMax],
  ['logEntriesForSlowFollowers', 'LogEntriesForSlowFollowers', LIMITS.snapshotEveryEntriesMax],
  ['keepOldSnapshots', 'KeepOldSnapshots', LIMITS.oldSnapshotsMax],
] as const;

/** Returns the settings with each count reduced to its limit. */
export function withinLimits(spec: ClusterSpec): ClusterSpec {
  return { ...spec, ...Object.fromEntries(MAXIMA.map(([key, , max]) => [key, Math.min(spec[key], max)])) };
}

/**
 * Returns the time between two heartbeats of an agent. A period below the minimum gives the default: it is usually a
 * number of seconds that was read as nanoseconds, and at the minimum a busy node would be declared down.
 */
export function heartbeatPeriodMsOf({ heartbeatPeriodNs }: Pick<ClusterSpec, 'heartbeatPeriodNs'>): number {
  const periodMs = heartbeatPeriodNs / NS_PER_MS;
  if (periodMs < LIMITS.heartbeatPeriodMsMin) return LIMITS.heartbeatPeriodMs;
  return Math.min(periodMs, LIMITS.heartbeatPeriodMsMax);
}

/** Returns a warning for each number that is not applied as given. */
export function numberWarnings(spec: ClusterSpec): string[] {
  const counts = MAXIMA.filter(([key, , max]) => spec[key] > max).map(
    ([, name, max]) => `${name} is unlimited or above ${max}: ${max} applies`,
  );
  return [...counts, ...heartbeatWarnings(spec), ...tickWarnings(spec)];
}

function heartbeatWarnings(spec: ClusterSpec): string[] {
  const { heartbeatPeriodNs: givenNs } = spec;
  const periodMs = heartbeatPeriodMsOf(spec);
  if (givenNs === 0 || givenNs / NS_PER_MS === periodMs) return [];
  const range = `${LIMITS.heartbeatPeriodMsMin}ms to ${LIMITS.heartbeatPeriodMsMax}ms`;
  return [`HeartbeatPeriod is ${givenNs}ns, outside of ${range}: ${periodMs}ms applies`];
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

/** Returns the Raft timing that the settings request. The election takes longer than a heartbeat, and at most 300 ticks. */
export function requestedRaftTimes(spec: RaftTicks): RequestedRaftTimes {
  const { electionTicks, heartbeatTicks } = withDefaults(spec);
  const isHeartbeatChosen = heartbeatTicks !== CLUSTER_DEFAULTS.heartbeatTicks;
  const isChosen = isHeartbeatChosen || electionTicks !== CLUSTER_DEFAULTS.electionTicks;
  const electionMs = isChosen ? Math.min(electionTicks, ELECTION_TICKS_MAX) * TICK_MS : 0;
  const heartbeatMs = isHeartbeatChosen ? Math.min(heartbeatTicks * TICK_MS, electionMs - TICK_MS) : 0;
  return { electionMs, heartbeatMs };
}

function tickWarnings(spec: RaftTicks): string[] {
  const { electionTicks, heartbeatTicks } = withDefaults(spec);
  if (electionTicks > heartbeatTicks && electionTicks <= ELECTION_TICKS_MAX) return [];
  const { electionMs, heartbeatMs } = requestedRaftTimes(spec);
  const heartbeats =
    heartbeatMs === 0 ? 'the managers choose the heartbeats' : `heartbeats every ${heartbeatMs}ms`;
  return [
    `ElectionTick ${electionTicks} should be more than HeartbeatTick (${heartbeatTicks}) and at most ${ELECTION_TICKS_MAX}: elections after ${electionMs}ms, ${heartbeats}`,
  ];
}

function withDefaults({ electionTicks, heartbeatTicks }: RaftTicks): RaftTicks {
  return {
    electionTicks: electionTicks || CLUSTER_DEFAULTS.electionTicks,
    heartbeatTicks: heartbeatTicks || CLUSTER_DEFAULTS.heartbeatTicks,
  };
}
