import { NS_PER_MS } from '#proto/base/duration.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { ClusterSpec } from '#proto/types/specs.ts';

const DAY_NS = 24 * 3_600_000 * NS_PER_MS;

/** The only valid name of a cluster. */
export const CLUSTER_NAME = 'default';

/** Swarm's default settings for a new cluster. */
export const CLUSTER_DEFAULTS: ClusterSpec = {
  name: CLUSTER_NAME,
  taskHistoryPerSlot: LIMITS.taskHistoryPerSlot,
  snapshotEveryEntries: LIMITS.snapshotEveryEntries,
  logEntriesForSlowFollowers: LIMITS.logEntriesForSlowFollowers,
  keepOldSnapshots: 0,
  electionTicks: 10,
  heartbeatTicks: 1,
  heartbeatPeriodNs: LIMITS.heartbeatPeriodMs * NS_PER_MS,
  nodeCertExpiryNs: 90 * DAY_NS,
  autoLockManagers: false,
};

/** Swarm's default addresses and ports for a new cluster. */
export const SWARM_DEFAULTS = {
  listenAddr: '0.0.0.0:2377',
  addressPools: ['10.0.0.0/8'],
  subnetBits: 24,
  dataPathPort: 4789,
} as const;
