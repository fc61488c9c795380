import { operation } from './operation.ts';
import type { BackupView, StartedView } from './volumes.ts';

/* The routes that restore several volumes to one moment. */

/** What to restore: a stack, or volumes with those that were saved in the same pause. */
export interface RestoreWish {
  readonly Stack?: string;
  readonly Volumes?: readonly string[];
  /** Takes the newest moment up to this time, in RFC 3339; by default the newest of all. A database returns to this very time. */
  readonly At?: string;
  /** Takes the newest moment, and applies all archived log to the databases. */
  readonly WholeLog?: boolean;
  /** Takes the moment of this backup of the first volume. */
  readonly BackupID?: string;
  /** Leaves the other volumes of the pause as they are. */
  readonly Alone?: boolean;
  /** Takes the data that the last restore has replaced. */
  readonly Undo?: boolean;
  /** Takes the data that a loss of one volume has left on its former node, with the volumes that were lost with it. */
  readonly FromAside?: boolean;
  /** Chooses among several losses. */
  readonly LossID?: number;
}

/** Where the files of a volume come from: a backup, or a directory that was set aside. */
export interface RestoreSource {
  readonly Name: string;
  readonly BackupID?: string;
  readonly AsidePath?: string;
  /** The loss that has left `AsidePath`. */
  readonly LossID?: number;
  /** The name of a new volume that gets the backup. */
  readonly As?: string;
  /** Applies the archived log of a database to the backup. */
  readonly Replay?: RestoreReplay;
}

export interface RestoreReplay {
  /** The volume with the label `shoal.volume.database`. */
  readonly Database: string;
  /** Later commits are left out; by default none. */
  readonly Until?: string;
}

export interface PlannedRestore extends RestoreSource {
  /** When the files were saved or set aside. */
  readonly At: string;
  /** With `Replay`: the database gets all commits up to this time. */
  readonly ReplayedAt?: string;
  readonly Origin: BackupView['Origin'];
  /** The files were read while tasks wrote to them. */
  readonly Live?: boolean;
  /** The node whose data is replaced; absent for a volume without data. */
  readonly Node?: string;
  /** The services whose tasks stop. */
  readonly Services: readonly string[];
  readonly LoadsDump: boolean;
}

export interface RestorePlan {
  readonly Volumes: readonly PlannedRestore[];
  /** The jobs whose run the restored data lacks. They run with the next deployment. Absent if there is none. */
  readonly DueJobs?: readonly string[];
  /** What stops the restore unless it is accepted. Absent if there is none. */
  readonly Dangers?: readonly RestoreDanger[];
  /** What stays as it is, or may not fit together. */
  readonly Warnings: readonly string[];
}

export interface RestoreDanger {
  /** Such as `lone-member:shop_etcd-2`. */
  readonly Accept: string;
  readonly Message: string;
}

/** A state of a stack's volumes that a restore can bring back. */
export interface MomentView {
  readonly At: string;
  /** The volumes with equal `At` were saved in one pause or second. */
  readonly Volumes: readonly { readonly Name: string; readonly BackupID: string; readonly At: string }[];
  /** The volumes that should have backups, and had none yet. */
  readonly Missing: readonly string[];
}

/** The database in a volume can be restored to each second of this period. */
export interface RangeView {
  readonly Volume: string;
  readonly From: string;
  readonly Until: string;
}

export interface StackBackupsView {
  readonly Moments: readonly MomentView[];
  /** Absent if no volume has an archived log. */
  readonly Ranges?: readonly RangeView[];
}

export const RESTORE_ROUTES = {
  /** Lists the last 500 moments to which the volumes of a stack can be restored, the oldest first. */
  'GET /shoal/stacks/{name}/backups': operation<{ reply: StackBackupsView }>('view'),
  /** Chooses the backups for a restore, and says what they would replace. Changes no data, but may upload the newest log of a database. */
  'POST /shoal/restores/plan': operation<{ body: RestoreWish; reply: RestorePlan }>('deploy'),
  /** Begins to restore exactly these volumes in one operation. No task starts with only some of them. */
  'POST /shoal/restores': operation<{
    query: { accept?: string };
    body: { readonly Volumes: readonly RestoreSource[]; readonly Node?: string };
    reply: StartedView;
  }>('deploy'),
};
