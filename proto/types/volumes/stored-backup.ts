import type { BackupContents } from './contents.ts';
import type { Writer } from './lines.ts';
import type { VolumeBackup, VolumeStamp } from './volume.ts';

/** What a backup is of. It is stored in the tags of restic's snapshot. */
export interface BackupSubject extends Writer {
  /** Absent for the managers' state and its images. */
  readonly volume?: VolumeStamp & { readonly name: string };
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
}
