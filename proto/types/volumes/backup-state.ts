import type { WriteMark } from './stamp.ts';

/** A backup that succeeded, of a volume or of the managers' state. */
export interface VolumeBackup {
  /** The short id of restic's snapshot. */
  readonly id: string;
  readonly atMs: number;
  readonly sizeBytes: number;
  /** The location of the repository that has the backup. */
  readonly repository?: string;
  /** What the operator should know, such as why older backups could not be deleted afterwards. */
  readonly warning?: string;
  /** The last check did not find it in the repository. */
  readonly isMissing?: boolean;
  /** The last check found the managers' state, but not its images. */
  readonly lacksImages?: boolean;
  /** The mark of a volume's data when its files were read. */
  readonly mark?: WriteMark;
  /** Absent before release 0.7.0, and if the repository could not be listed. */
  readonly series?: BackupSeries;
}

/** The other backups of a series when one was written. series.ts has the rules. */
export interface BackupSeries {
  readonly key: string;
  /** How many of them retention leaves, and how many it deletes. */
  readonly kept: number;
  readonly expired: number;
  /** restic's times of the newest backup with and without this one; 0 if there is none. */
  readonly newestAtMs: number;
  readonly previousAtMs: number;
  /** How many of the kept ones the last check did not find; absent unless it has reported a loss. */
  readonly missing?: number;
  /** How many had been lost before, and the time of the backup that noticed the last of those. */
  readonly lost?: number;
  readonly lostAtMs?: number;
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

/** What reading the data of a repository back has found. */
export interface RepositoryFindings {
  /** Some backups cannot be restored whole: what is wrong. */
  readonly damage?: string;
  /** The ids of files with wrong contents that Shoal could not take out of use. No backup succeeds while one is there. */
  readonly rottenPacks?: readonly string[];
}

/** How far the leader is with reading a repository back. It reads a part each day, and all parts in a cycle. */
export interface RepositoryCheck extends RepositoryFindings {
  /** The location. */
  readonly repository: string;
  /** When the first part of this cycle was or is due. */
  readonly cycleAtMs: number;
  readonly partsRead: number;
  /** When the last attempt began. */
  readonly atMs?: number;
  /** All data that the repository had at this time has been read since. */
  readonly allReadAtMs?: number;
  /** Why the last attempt could not read the repository. */
  readonly error?: string;
  /** A user waits for all data to be read. */
  readonly isRequested?: boolean;
}

/** Where a restored or recovered cluster comes from. lines.ts has the rules. */
export interface Line {
  /** Random, because two restores of one backup may get the same epoch. */
  readonly id: string;
  /** When the managers were restored or recovered. The tags of backups have only `id` and `ancestors`. */
  readonly sinceMs?: number;
  /** The parent first. */
  readonly ancestors: readonly Ancestor[];
  /** The operator has chosen the parent at a fork, or its own manager continues it. */
  readonly isChosen?: boolean;
}

export interface Ancestor {
  readonly epoch: number;
  /** Absent if it was never restored, or by a release before 0.6.0. */
  readonly id?: string;
  /** The time of the managers' state with which its child began. */
  readonly stateAtMs: number;
  /** When its child began. Its later backups are another line. Absent while the child is a trial. */
  readonly untilMs?: number;
}
