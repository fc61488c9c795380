import type { StoredPhase } from '../types/volumes/phases.ts';
import type { OperationKind } from '../types/volumes/volume.ts';
import type { CheckedRepositoryView } from './managers.ts';
import type { MergeReply, SentFiles } from './node.ts';
import { operation } from './operation.ts';

/** An item in the response of GET /shoal/volumes/{name}/backups, which lists the oldest first. */
export interface BackupView {
  readonly ID: string;
  readonly At: string;
  readonly ClusterID: string;
  readonly VolumeUID: string;
  readonly Generation: number;
  /** Absent if restic before 0.17 has written the backup, unless it is the volume's last one. */
  readonly SizeBytes?: number;
  /** The files were read while tasks wrote to them. Absent also if the backup does not tell. */
  readonly Live?: boolean;
  /** An earlier volume had the same name and was removed. */
  readonly Origin: 'this volume' | 'earlier volume' | 'other cluster';
  /** Names the other cluster if a restore of the managers has parted it from this one. */
  readonly OtherLine?: string;
}

/* The replies of the routes below /shoal/volumes. Nodes appear by name, or by id after they have left the swarm. */

/** The size of a directory. Both are absent until its node has measured it. */
export interface SizeView {
  readonly SizeBytes?: number;
  /** When it had that size. Nodes before 0.7.0 do not tell. */
  readonly MeasuredAt?: string;
}

/** The response of GET /shoal/volumes/{name}; GET /shoal/volumes returns a list of them, sorted by name. */
export interface VolumeView extends SizeView {
  readonly Name: string;
  readonly State: VolumeStateWord;
  /** What the state means for tasks, and the ways out; present if the operator has to know or to act. */
  readonly Message?: string;
  /** Tasks run where the data is. Otherwise each node has its own directory, and `Message` says why. */
  readonly Followed: boolean;
  /** The node that has the data. */
  readonly Node?: string;
  readonly NodeID?: string;
  readonly Generation?: number;
  /** Why the data has not left a node that is drained, unsuitable or lost. */
  readonly CannotMove?: string;
  /** Present while the dump of a restored backup is not loaded: what happens next, or what to do. */
  readonly NotLoaded?: string;
  /** What happens if the node is lost; present for followed volumes. */
  readonly OnNodeLoss?: 'wait' | 'standby' | 'restore' | 'empty';
  /** The operation that would continue from the newest copy outside the data's node; absent without such a copy. */
  readonly Recovery?: 'failover' | 'restore';
  /** What its tasks do during a backup; present for followed volumes. */
  readonly BackupMode?: 'pause' | 'stop' | 'live';
  readonly Users: readonly VolumeUserView[];
  readonly Labels: Readonly<Record<string, string>>;
  /** The `shoal.*` labels that apply, with those of the swarm as defaults. */
  readonly Settings: Readonly<Record<string, string>>;
  /** For a directory of a project: the image with the version of its files, by the mounted subpath. */
  readonly Files?: Readonly<Record<string, string>>;
  /** This and `Outcomes` leave out the renewal of the standby copy. */
  readonly Operation?: OperationView;
  /** The last operation of each kind that has ended, the oldest first. */
  readonly Outcomes: readonly OutcomeView[];
  /** Present if the volume has a standby copy, or should have one. */
  readonly Standby?: StandbyView;
  readonly LastBackup?: LastBackupView;
  /** What reading back the data of the volume's repository has found. */
  readonly RepositoryCheck?: CheckedRepositoryView;
  /** When the schedule asks for the next backup; in the past while that has to wait. */
  readonly NextBackupAt?: string;
  /** All directories of this name other than the data. */
  readonly Copies: readonly CopyView[];
  /** The losses of writes that are not acknowledged, the oldest first. */
  readonly Losses: readonly LossView[];
  readonly CreatedAt: string;
}

/** Writes that a failover, or an automatic restore or reset, may have dropped. */
export interface LossView {
  /** Volumes that were lost with one task share it. */
  readonly ID: number;
  readonly Kind: 'failover' | 'restore' | 'reset';
  /** When the data was replaced. */
  readonly At: string;
  /** Every missing write was confirmed between `From` and `Until`. After a reset, `From` is in 1970. */
  readonly From: string;
  readonly Until: string;
  /** The old task had no lease and may still run, so `Until` is the present. */
  readonly Ongoing?: boolean;
  /** The node with the old data. */
  readonly Node: string;
  /** The directory of the old data; absent until that node has returned and set it aside. */
  readonly Path?: string;
  /** The directory is from a snapshot of this time, and lacks the later writes. */
  readonly SnapshotAt?: string;
  /** The number of older losses that the span covers, too. */
  readonly Earlier?: number;
}

/**
 * - per node: not followed. new: no task has used it yet. found: its node has not confirmed the directory yet.
 * - missing: its node has no directory of the right generation. node down: its node is down, or has left the swarm.
 * - outdated: its node has returned with older data, as from a snapshot.
 */
export type VolumeStateWord =
  | 'per node'
  | 'new'
  | 'found'
  | 'ready'
  | 'missing'
  | 'outdated'
  | 'node down'
  | 'moving'
  | 'backing up'
  | 'failing over'
  | 'restoring'
  | 'resetting'
  | 'removing';

export interface VolumeUserView {
  readonly Service: string;
  readonly ServiceID: string;
  /** The service's tasks run where the data is. */
  readonly Bound: boolean;
  /** Only this slot is bound. */
  readonly Slot?: number;
  /** Present if the service has other data under this name, which managers do not follow: the risk and the remedy. */
  readonly Warning?: string;
}

export interface OperationView {
  readonly ID: number;
  readonly Kind: OperationKind;
  readonly Step: StoredPhase;
  /** The node that does the work: the target of a move. */
  readonly Node: string;
  readonly Reason: string;
  readonly StartedAt: string;
  readonly StepStartedAt: string;
  /** Progress of the current step. `TotalBytes` is 0 while unknown. */
  readonly CopiedBytes: number;
  readonly TotalBytes: number;
  readonly BytesPerSecondMax?: number;
  /** Why it may not stop the tasks yet. */
  readonly Waits?: string;
  /** Its cause lasts, such as a drain. After a cancellation, the managers begin it again. */
  readonly Recurs?: boolean;
}

export interface OutcomeView {
  readonly ID: number;
  readonly Kind: OperationKind;
  readonly Node: string;
  readonly StartedAt: string;
  readonly EndedAt: string;
  /** Absent after a success. */
  readonly Error?: string;
  /** Failures of this kind since its last success. */
  readonly Failures: number;
}

export interface StandbyView {
  /** This, `At` and `PauseMs` are absent before the first copy is complete. */
  readonly Node?: string;
  /** The copy has all writes from before this time. */
  readonly At?: string;
  /** How long the tasks were paused for it; 0 if nothing had changed. */
  readonly PauseMs?: number;
  /** The tasks run under a lease, so the managers fail over by themselves. */
  readonly Automatic: boolean;
  /** The node has the database's log with every confirmed commit, and commits wait for it. */
  readonly NoLoss?: boolean;
  /** Why a failover may lose commits, although the volume has the label `shoal.volume.database`. */
  readonly LogWarning?: string;
  /** With `LogWarning`: a failover may lose the commits since this time. */
  readonly LossSince?: string;
  /** Present while the copy may lack the last writes of a service that is stopped or scaled down. */
  readonly OlderThanStop?: boolean;
  /** The renewal in progress. */
  readonly Operation?: OperationView;
  /** Why the last renewal has failed, or none begins. */
  readonly Error?: string;
}

interface LastBackupView {
  readonly ID: string;
  readonly At: string;
  readonly SizeBytes: number;
  /** A remark, such as why older backups could not be deleted afterwards. */
  readonly Warning?: string;
}

export interface CopyView extends SizeView {
  /**
   * - local: the node's own directory of a volume that is not followed, or of a task that is not bound.
   * - stray: a directory beside the followed data, which no task gets.
   * - aside: a directory that another generation has replaced.
   */
  readonly Kind: 'local' | 'stray' | 'aside';
  readonly Node: string;
  readonly Generation?: number;
  /** For a directory that was set aside: where it is on its node, since when, and when the node deletes it, if ever. */
  readonly Path?: string;
  readonly Since?: string;
  readonly Until?: string;
}

/**
 * The reply to a request that starts or cancels an operation. The operation has ended when the volume's `Outcomes` have its
 * id; a removal also when the volume is not found, or no longer followed.
 */
export interface StartedView {
  /** The volume that has the operation: the new name, after a restore under another name. */
  readonly Volume: string;
  /** Absent after a removal that needed no work of a node. */
  readonly OperationID?: number;
  /** The node that does the work. */
  readonly Node?: string;
  /** The other volumes that take part. */
  readonly Together: readonly string[];
}

/** The response of POST /shoal/volumes/{name}/merge. */
export interface MergedView {
  /** The name of the node that has all files now. */
  readonly Node: string;
  readonly Merged: readonly (MergeReply & { readonly Node: string })[];
}

interface OnNode {
  readonly node?: string;
}

export const VOLUME_ROUTES = {
  /** Returns the named local volumes of all nodes, with their nodes, states, users and copies. */
  'GET /shoal/volumes': operation<{ reply: readonly VolumeView[] }>('view'),
  /** Returns a volume, with the progress of its operation and the outcomes of earlier ones. */
  'GET /shoal/volumes/{name}': operation<{ reply: VolumeView }>('view'),
  /** Lists the backups of a volume in its repository, the oldest first; for a removed volume, in the swarm's. */
  'GET /shoal/volumes/{name}/backups': operation<{ reply: readonly BackupView[] }>('view'),
  /** Lists the files that deployments have written to the volume of a project's directory. */
  'GET /shoal/volumes/{name}/sent-files': operation<{ reply: SentFiles }>('deploy'),
  /** Adds the files that other nodes have under a volume's name to its directory, and sets their directories aside. */
  'POST /shoal/volumes/{name}/merge': operation<{ reply: MergedView }>('administer'),
  /** Begins to move a volume, at most at `rate` bytes a second. With `force`, also while other replicas are down. */
  'POST /shoal/volumes/{name}/move': operation<{
    query: OnNode & { rate?: string; force?: boolean };
    reply: StartedView;
  }>('deploy'),
  /** Begins a backup of a volume. With `force`, it may stop a task while other replicas are down. */
  'POST /shoal/volumes/{name}/backup': operation<{ query: { force?: boolean }; reply: StartedView }>(
    'deploy',
  ),
  /** Begins to make the standby copy of a lost volume its data. With `force`, also a copy that is long overdue. */
  'POST /shoal/volumes/{name}/failover': operation<{
    query: { force?: boolean; accept?: string };
    reply: StartedView;
  }>('deploy'),
  /** Makes the older data of an `outdated` volume the current data. Needs `accept=old-data:NAME`. Returns the volumes of its tasks that were outdated. */
  'POST /shoal/volumes/{name}/keep': operation<{
    query: { accept?: string };
    reply: { readonly Volumes: readonly string[] };
  }>('deploy'),
  /** Begins to restore a backup, by default the newest, with the other volumes of its pause unless `alone`; with `as`, alone into a new volume. */
  'POST /shoal/volumes/{name}/restore': operation<{
    query: OnNode & { backup?: string; as?: string; alone?: boolean; accept?: string };
    reply: StartedView;
  }>('deploy'),
  /** Begins to replace a volume's data by an empty directory. */
  'POST /shoal/volumes/{name}/reset': operation<{ query: OnNode; reply: StartedView }>('deploy'),
  /** Acknowledges the losses of a volume's writes, or the one with the id `loss`, and returns them. Deletes nothing. */
  'POST /shoal/volumes/{name}/acknowledge': operation<{
    query: { loss?: string };
    reply: { readonly Losses: readonly LossView[] };
  }>('deploy'),
  /** Ends the operation of a volume; the data stays as it was. */
  'POST /shoal/volumes/{name}/cancel': operation<{ reply: StartedView }>('deploy'),
  /** Begins to delete a volume's data, or the copies on one node. With `force`, forgets them if their node is down. */
  'DELETE /shoal/volumes/{name}': operation<{ query: OnNode & { force?: boolean }; reply: StartedView }>(
    'deploy',
  ),
};
