/** A backup that succeeded, of a volume or of the managers' state. */
export interface VolumeBackup {
  /** The short id of restic's snapshot. */
  readonly id: string;
  readonly atMs: number;
  readonly sizeBytes: number;
  /** The location of the repository that has the backup. */
  readonly repository?: string;
  /** Why older backups could not be deleted afterwards. */
  readonly warning?: string;
}

/** The backups of the managers' state in the swarm's repository. */
export interface ManagersBackup {
  /** Set until the backup has ended. A new leader repeats it. */
  readonly startedAtMs?: number;
  readonly last?: VolumeBackup;
  /** Absent after a success. */
  readonly failure?: BackupFailure;
}

export interface BackupFailure {
  readonly atMs: number;
  readonly error: string;
}
