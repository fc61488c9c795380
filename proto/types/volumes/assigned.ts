import type { LabelMap, RegistryAuth } from '../specs.ts';
import type { Line } from './backup-state.ts';
import type { LogCopy, LogServer, LogSource } from './database-log.ts';
import type {
  OperationBase,
  OperationStatus,
  OperationWork,
  Volume,
  VolumeCopy,
  VolumeStamp,
  WriteMark,
} from './volume.ts';

/* What managers and nodes tell each other about volumes. */

/** A volume as a node gets it, if the node has its data or a copy, or works on its operation. */
export interface AssignedVolume
  extends Pick<Volume, 'id' | 'users' | 'labels' | 'data' | 'mark' | 'standby' | 'losses' | 'log'> {
  /** The volume's settings, with the swarm's as defaults. Read them with `volumeSettingsOf({ labels: settings })`. */
  readonly settings: LabelMap;
  readonly operation?: AssignedOperation;
  /** Only for the follower's node. */
  readonly logServer?: LogServer;
}

export type AssignedOperation = OperationBase & OperationWork & OperationImages;

export interface OperationImages {
  /** The images of the bound tasks. The node fetches them first, so that the stop does not wait for them. */
  readonly images: readonly TaskImage[];
}

export interface TaskImage {
  readonly image: string;
  readonly registryAuth?: RegistryAuth;
}

/** Everything that a node has under one name. A report lists all names, so a name that it leaves out is gone. */
export interface ReportedVolume extends Omit<VolumeCopy, 'nodeId'> {
  readonly name: string;
  readonly status?: OperationStatus;
  /** The mark of the node's standby copy. */
  readonly standbyMark?: WriteMark;
  /** Only from the data's node, once it has read its stored term. */
  readonly logSource?: LogSource;
  readonly logCopies?: readonly LogCopy[];
  /** A user has removed the folder with this stamp on the node. Reported until the node's assignments no longer have it. */
  readonly removed?: VolumeStamp;
}

/** What restic needs to use a repository. Kept in memory only. */
export interface RepositoryAccess {
  readonly repository: string;
  readonly password: string;
  /** Keys of the storage, such as AWS_ACCESS_KEY_ID. */
  readonly env: LabelMap;
  /** Present if a key seems to be followed by a comment, which is part of the key in `env`. The server decides between the two. */
  readonly uncommentedEnv?: LabelMap;
  /** Separates this cluster's backups from those of others in the same repository. */
  readonly clusterId: string;
  readonly epoch: number;
  readonly line?: Line;
  /** The cluster has written backups to the repository. If a node finds none there, it must not create one. */
  readonly hasBackups: boolean;
  /** Only one backup at a time may create a missing repository: two runs of `restic init` at once damage it. */
  readonly mayCreate: boolean;
  /** See BackupSubject. */
  readonly volumesElsewhere?: readonly string[];
  /** See BackupSubject. */
  readonly hostname?: string;
  /** See RepositoryCheck. */
  readonly rottenPacks: readonly string[];
}

/** The managers' answer to a node that has announced its absence. */
export interface Departure {
  /** They have stored the absence, and will not replace the node's data by themselves. */
  readonly isNoted: boolean;
  /** Data is on its way from the node. */
  readonly isMoving: boolean;
}
