import type { Cluster } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { isAt } from '#proto/types/volumes/parts.ts';
import { nextTime } from '../orchestrator/schedules/next-time.ts';
import { parseBackupSchedule } from '../orchestrator/volumes/operations/backup-schedule.ts';
import type { Change, Expectation } from '../store/changes.ts';
import { withoutStoredFields } from '../store/unstored.ts';

/* When the managers' backup is due, and how its state is stored. Pure. */

const RETRY_MS = 5 * 60_000;
/** A stored time that is further ahead comes from a wrong clock. */
const AHEAD_MS_MAX = 3_600_000;

/**
 * Returns when the next backup should start; undefined without a repository and a schedule. The first is due at once, and so is
 * one after the end of a deployment.
 */
export function backupDueAtMs(
  { spec, backup = {} }: Cluster,
  nowMs: number,
  deployedAtMs = 0,
): number | undefined {
  const { backupRepository } = swarmSettingsOf(spec);
  const cron = backupRepository && parseBackupSchedule(spec.labels);
  if (backupRepository === undefined || cron === undefined) return undefined;
  const { last, failure } = backup;
  const triedAtMs = failure?.atMs ?? (isAt(last, backupRepository.location) ? last?.atMs : undefined);
  if (triedAtMs === undefined || triedAtMs > nowMs + AHEAD_MS_MAX) return nowMs;
  if (deployedAtMs > triedAtMs && deployedAtMs <= nowMs) return nowMs;
  const scheduledAtMs = nextTime(cron, 'UTC', triedAtMs);
  return failure ? Math.min(scheduledAtMs ?? Infinity, triedAtMs + RETRY_MS) : scheduledAtMs;
}

/** Returns the write that stores these fields. It does not make a user's update of the swarm fail as out of sequence. */
export function withBackupState(
  cluster: Cluster,
  fields: Pick<Cluster, 'backup' | 'repositoryChecks'>,
): { readonly expects: Expectation[]; readonly changes: Change[] } {
  const { id, version, settingsVersion = version } = cluster;
  return {
    expects: [{ table: 'cluster', id, version }],
    changes: [
      { kind: 'putCluster', cluster: { ...withoutStoredFields(cluster), settingsVersion, ...fields } },
    ],
  };
}

/** Returns a restored cluster without the backup that was running when its state was written. */
export function withoutRunningBackup(cluster: Cluster): Cluster {
  if (cluster.backup === undefined) return cluster;
  const { last } = cluster.backup;
  return { ...cluster, backup: last ? { last } : {} };
}
