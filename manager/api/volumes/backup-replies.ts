import type { Cluster } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { type BackupSubject, isOfCluster, type StoredBackup } from '#proto/types/volumes/backups.ts';
import type { BackupHeader } from '../backup.ts';
import { timestamp } from '../convert/time.ts';

/** An item in the reply of GET /shoal/volumes/{name}/backups, which lists the oldest first. */
export interface BackupView {
  readonly ID: string;
  readonly At: string;
  readonly ClusterID: string;
  readonly VolumeUID: string;
  readonly Generation: number;
  /** Absent if restic before 0.17 has written the backup. */
  readonly SizeBytes?: number;
  /** An earlier volume had the same name and was removed. */
  readonly Origin: 'this volume' | 'earlier volume' | 'other cluster';
}

/** The state of the managers' own backups. */
export interface ManagersBackupView {
  readonly Repository: string;
  readonly Schedule?: string;
  readonly Running: boolean;
  /** The last backup that succeeded in this repository. */
  readonly LastAt?: string;
  readonly LastID?: string;
  /** Why the last backup could not delete older ones. */
  readonly Warning?: string;
  /** Why the last attempt failed; absent after a success. */
  readonly Error?: string;
}

/** The reply of POST /shoal/managers-backup/restore. */
export interface RestoredView {
  readonly BackupID: string;
  readonly Header: BackupHeader;
  /** The new manager; absent in a dry run. */
  readonly NodeID?: string;
}

/** `uid` is that of the volume that has the name now. */
export function volumeBackupViews(
  backups: readonly StoredBackup[],
  cluster: BackupSubject,
  { name, uid }: { readonly name: string; readonly uid: string | undefined },
): BackupView[] {
  return backups.flatMap((backup): BackupView[] => {
    const { id, atMs, clusterId, volume, sizeBytes } = backup;
    if (volume?.name !== name) return [];
    const origin = volume.uid === uid ? 'this volume' : 'earlier volume';
    return [
      {
        ID: id,
        At: timestamp(atMs),
        ClusterID: clusterId,
        VolumeUID: volume.uid,
        Generation: volume.generation,
        ...(sizeBytes !== undefined && { SizeBytes: sizeBytes }),
        Origin: isOfCluster(backup, cluster) ? origin : 'other cluster',
      },
    ];
  });
}

/** Returns undefined if the swarm has no repository. */
export function managersBackupView(cluster: Cluster | undefined): ManagersBackupView | undefined {
  const { backupRepository, backupSchedule } = swarmSettingsOf(cluster?.spec);
  if (backupRepository === undefined) return undefined;
  const { startedAtMs, last, failure } = cluster?.backup ?? {};
  return {
    Repository: backupRepository.location,
    ...(backupSchedule && backupSchedule !== 'never' && { Schedule: backupSchedule }),
    Running: startedAtMs !== undefined,
    ...(last?.repository === backupRepository.location && {
      LastAt: timestamp(last.atMs),
      LastID: last.id,
      ...(last.warning !== undefined && { Warning: last.warning }),
    }),
    ...(failure && { Error: failure.error }),
  };
}
