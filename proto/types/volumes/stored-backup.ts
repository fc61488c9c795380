import type { BackupContents } from './contents.ts';
import type { LogBase } from './database-log.ts';
import type { Writer } from './lines.ts';
import type { VolumeBackup, VolumeStamp } from './volume.ts';

/** What a backup is of. It is stored in the tags of restic's snapshot. */
export interface BackupSubject extends Writer {
  /** Absent for the managers' state and its images. */
  readonly volume?: VolumeStamp & { readonly name: string };
  /** The `count` of the data's mark when its files were read; absent before release 0.7.0. */
  readonly markCount?: number;
  /** The files were read while tasks wrote to them. */
  readonly isLive?: boolean;
  /** The volume's generation continues the one before it, because a move has made it. */
  readonly isMoved?: boolean;
  /** Absent before release 0.6.0. */
  readonly moment?: BackupMoment;
  /** The stack of the volume; absent before release 0.6.0. */
  readonly stack?: string;
  /** The stack's volumes that have their backups in another repository. */
  readonly volumesElsewhere?: readonly string[];
  /** The host name of the volume's writer, if that is the id of a former container, which no file can give again. */
  readonly hostname?: string;
  /** A deployment has asked for it. */
  readonly isForDeployment?: boolean;
  readonly contents?: BackupContents;
  /** It has the images that belong to a backup of the managers. */
  readonly holdsImages?: boolean;
  /** It was written to the part `managers` of a location (parts.ts), which no worker can open. */
  readonly isInPart?: boolean;
  /** For the managers' state: the backup with its images, if it needs any. */
  readonly imagesId?: string;
  /** Present if a chain of a database's log continues the backup. */
  readonly base?: LogBase;
}

/** The operation that has written a backup. */
interface BackupMoment {
  /** By the leader's clock. The backup has all writes from before. */
  readonly beganAtMs: number;
  /** All volumes that were saved in the same pause or stop, sorted. */
  readonly volumes: readonly string[];
}

/** A backup in a repository. */
export interface StoredBackup extends BackupSubject, Pick<VolumeBackup, 'id' | 'atMs'> {
  /** restic records it from version 0.17 on. */
  readonly sizeBytes?: number;
  /** The batches that continue `base` without a gap, in their order. Absent if there is none. */
  readonly log?: readonly StoredBatch[];
}

/** Consecutive files of a database's log. A batch grows, and each upload is a snapshot of all its files. */
export interface LogBatch extends Writer {
  readonly volume: string;
  readonly chainId: string;
  /** A batch continues the one with the number before. After a gap, a number is left out. */
  readonly number: number;
  /** With its successors, it continues the backups that began at this time or later. */
  readonly fromMs: number;
  /** With its predecessors, it has all commits from before this time. */
  readonly untilMs: number;
  /** The name of its newest file. Nothing else would show that this file is missing. */
  readonly lastFile: string;
}

export interface StoredBatch extends LogBatch, Pick<VolumeBackup, 'id' | 'atMs'> {}
