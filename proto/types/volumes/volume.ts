import type { NodeId, ServiceId, TaskId } from '../ids.ts';
import type { Stored } from '../objects.ts';
import type { LabelMap } from '../specs.ts';
import type { VolumeBackup } from './backup-state.ts';
import type { DatabaseLog, LogBase, LogReplay, LogTarget } from './database-log.ts';
import type { FirstStart } from './first-start.ts';
import type { COURSES, Course, StoredPhase } from './phases.ts';
import type { VolumeStamp, WriteMark } from './stamp.ts';

export type { VolumeBackup, VolumeStamp, WriteMark };

/** A named volume of the driver `local` that a service names or a node has. */
export interface Volume extends Stored {
  /** The volume's name. */
  readonly id: string;
  /** The services that name the volume in their spec, or in a task that has not ended; sorted. */
  readonly users: readonly VolumeUser[];
  /** The labels that the users' mounts give the volume, or else those of its folder. They stay after the last user. */
  readonly labels?: LabelMap;
  /** What the volumes that share its tasks ask for if their node is lost. Its own labels win. */
  readonly sharedLabels?: LabelMap;
  /** Present if tasks follow the volume's data. Otherwise each node has a volume of its own with this name. */
  readonly data?: VolumeData;
  /** The highest mark that a node has reported. Read it with `newestOf`, because it may be of an earlier generation. */
  readonly mark?: WriteMark;
  /** What nodes have under this name, as they last reported it; sorted by node. */
  readonly copies: readonly VolumeCopy[];
  readonly operation?: VolumeOperation;
  /** The last operation of each kind that has ended. */
  readonly outcomes: readonly VolumeOutcome[];
  /** The last backup that succeeded. */
  readonly lastBackup?: VolumeBackup;
  readonly backupSchedule?: BackupSchedule;
  readonly lastPause?: LastPause;
  /** The last standby copy that is complete. */
  readonly standby?: StandbyCopy;
  readonly log?: DatabaseLog;
  /** When the lease keeper of the data's node last reported that the tasks serve without their daemon. */
  readonly servedAtMs?: number;
  /** The tasks of that report, until it expires. */
  readonly servedTaskIds?: readonly TaskId[];
  /** The last losses of writes, the oldest first. */
  readonly losses?: readonly WriteLoss[];
  /** A user has removed the data, so the next service starts empty and adopts no copy. Absent while `data` is present. */
  readonly wasRemoved?: boolean;
  /** The stack that declared the volume when no node had it. Only the removal of that stack deletes it. */
  readonly createdBy?: string;
  /** Present once a service with Compose's lifecycle writes to the data. */
  readonly firstStart?: FirstStart;
  /** The versions of a project's directory, one for each mounted path. Where paths overlap, the later entry counts. */
  readonly files?: readonly VolumeFiles[];
}

/** The version of a project's files at one path of a volume. Every task that mounts the path gets it, whatever its spec names. */
export interface VolumeFiles {
  readonly subpath: string;
  readonly image: string;
  /** The nodes have not confirmed that they have written it. */
  readonly isPending?: boolean;
  /** A rollback has set it, so nodes also delete the files that later versions have added. */
  readonly isRestored?: boolean;
}

/** A copy of the data on another node, as a loss of power would have left it. */
export interface StandbyCopy {
  /** The id of the operation that has made it. Copies with one id show the same moment. */
  readonly id: number;
  readonly nodeId: NodeId;
  /** It has all writes from before this time. */
  readonly atMs: number;
  /** How long the tasks were paused for it. */
  readonly pauseMs?: number;
  /** The data's node lets the packets of the volume's tasks pass only while it has a lease (agent/volumes/leases.ts). */
  readonly isFenced?: boolean;
  /** The services that may have written to the data since the copy was begun. Absent in copies from before 0.6.0. */
  readonly writers?: readonly ServiceId[];
  /** The mark of the data at the copy's moment. */
  readonly mark?: WriteMark;
  /** The chain of the database's log that continues the copy. */
  readonly chainId?: string;
}

/** The last pause of the volume's tasks, for a standby copy or a backup. */
export interface LastPause {
  readonly operationId: number;
  /** After an overrun: the volume's limit at that time. */
  readonly lengthMs: number;
  /** The pauses in a row that have run into their limit. */
  readonly overruns: number;
}

export interface BackupSchedule {
  /** The value of the label `shoal.backup.schedule` that `sinceMs` refers to. */
  readonly rule: string;
  /** All scheduled times up to this one have been handled. */
  readonly sinceMs: number;
}

export interface VolumeUser {
  readonly serviceId: ServiceId;
  /** The service's tasks run where the data is. Otherwise they use the folder that their node has. */
  readonly isBound: boolean;
  /** Only the tasks of this slot are bound; absent for all slots. */
  readonly slot?: number;
  /** The service's replicas write at the same time, so its tasks do not wait for each other. */
  readonly overlaps?: boolean;
}

/**
 * - new: no task has used the volume. Its node creates and stamps the folder; until then the leader may choose another node.
 * - found: the node had a folder of this name before, and stamps it.
 * - ready: the node has reported the stamp. From now on, a missing folder is refused and never created again.
 */
export type VolumeState = 'new' | 'found' | 'ready';

export interface VolumeData {
  readonly stamp: VolumeStamp;
  readonly state: VolumeState;
  /** The node that has the data. Absent while a new volume has no task with a node. */
  readonly nodeId?: NodeId;
  /** Only in state that releases before 0.7.0 have stored. It has no effect, and a migration removes it. */
  readonly isAdopted?: boolean;
  /** This generation is a complete copy of the one before, which that node may therefore delete after a day. */
  readonly movedFrom?: NodeId;
  /** This generation is the standby copy with this id. */
  readonly standbyId?: number;
  /** No task has started since the volume was created empty. If its node rejects the task, the leader may choose another. */
  readonly isUnused?: boolean;
  /** Present if other files have ever taken the place of the data. A move keeps it. */
  readonly replacement?: Replacement;
  /** Present from the commit of a restore until its restore command has succeeded, or the first tasks turn out to have none. */
  readonly pendingLoad?: PendingLoad;
  /** No node has reported the data since the managers were restored or recovered. Nothing replaces or deletes a copy by itself. */
  readonly isUnconfirmed?: boolean;
  /** The node has not reported since the managers gave up or lost their quorum. No automatic failover or restore replaces the data. */
  readonly isHeldBack?: boolean;
  /** This generation is the outdated folder of the one before, which a user has kept. */
  readonly isKept?: boolean;
  readonly copyCheck?: CopyCheck;
  /** That check has found a copy with writes that this data lacks, although the marks may not show it. */
  readonly newerCopy?: NewerCopy;
}

export interface NewerCopy {
  /** Absent for a backup. */
  readonly nodeId?: NodeId;
  readonly generation: number;
}

/** The only manager has started with the data. If that was from a snapshot, only other nodes and the backups can know. */
export interface CopyCheck {
  readonly sinceMs: number;
  /** Those that have not reported since. Never empty. */
  readonly witnesses: readonly Witness[];
}

export interface Witness {
  /** Absent for the repository of the volume's backups. */
  readonly nodeId?: NodeId;
  /** The count of the data's mark when tasks stopped waiting for this witness. Absent while they wait. */
  readonly count?: number;
}

/** A restore, failover or reset, as a step of the data back in time. */
export interface Rewind {
  readonly kind: 'restore' | 'failover' | 'reset';
  readonly atMs: number;
  /** The new data had all writes from before this time, and may lack later ones; 0 after a reset, or if the managers cannot tell. */
  readonly asOfMs: number;
  /** No user chose it to undo writes: the leader began it, or it gave restored managers their data. */
  readonly isAutomatic?: boolean;
}

/** The last restore, failover or reset of a volume. */
export interface Replacement extends Rewind {
  /** Volumes that were replaced together share it. */
  readonly operationId: number;
  /** The replacements before this one, the newest first. */
  readonly earlier?: readonly Rewind[];
  /** The folder that was set aside for it; absent for a new volume. */
  readonly former?: { readonly nodeId: NodeId; readonly generation: number; readonly mark?: WriteMark };
  /** The host name under which the restored data was written, if the backup tells it. */
  readonly hostname?: string;
  /** Services wait for the runs that the data lacks. Absent before release 0.7.0, so that an upgrade stops no service. */
  readonly holdsServices?: boolean;
}

/** Writes that a failover, or an automatic restore or reset, may have left in the replaced folder. */
export interface WriteLoss {
  /** Grows with each loss of a volume. Volumes that were lost with one task share it. */
  readonly id: number;
  readonly kind: Rewind['kind'];
  /** The node that had the data. Its machine may return as another node. */
  readonly nodeId: NodeId;
  /** The name of that node, which may be removed. */
  readonly nodeName: string;
  /** The stamp of the replaced folder. */
  readonly stamp: VolumeStamp;
  /** The last mark of that folder that the managers know. */
  readonly mark?: WriteMark;
  /** The volumes that shared a task, including this one. */
  readonly group: readonly string[];
  /** When the data was replaced. */
  readonly atMs: number;
  /** The new data has all writes from before this time; 0 after a reset. */
  readonly fromMs: number;
  /** The old task has confirmed no write after this time. Absent while it may still run. */
  readonly untilMs?: number;
  /** The number of older losses that this one stands for, too. Its span covers theirs. */
  readonly earlierCount?: number;
  readonly isAcknowledged?: boolean;
}

export interface PendingLoad {
  /** Names the backup by its id, so that each attempt gets the same files. */
  readonly from: BackupChoice;
  /** The earlier attempts in a row that were interrupted. */
  readonly interruptions: number;
  /** Present once a task may have changed the files: the users' spec versions. A failed load is repeated when they change. */
  readonly triedWith?: string;
}

/** The tasks that may start while a dump is loaded. */
export interface LoadTasks {
  /** The task in which the restore command runs. It refuses connections meanwhile. Absent while there is none. */
  readonly taskId?: TaskId;
  /** That task, and those without which it cannot start. */
  readonly admitted: readonly TaskId[];
}

/** The folders of one name on one node. */
export interface VolumeCopy {
  readonly nodeId: NodeId;
  /** Absent if the node has only folders that were set aside. */
  readonly folder?: VolumeFolder;
  readonly asides: readonly AsideFolder[];
  /** The node has a standby copy, or a part of one. */
  readonly hasStandby?: boolean;
}

export const SIZE_TIMES = { release: '0.7.0', what: 'the time of the size of a volume' } as const;

export type FolderSize = Pick<VolumeFolder, 'sizeBytes' | 'measuredAtMs'>;

/** The folder that containers on the node get. */
export interface VolumeFolder {
  readonly stamp?: VolumeStamp;
  readonly mark?: WriteMark;
  /** The node has found the folder older than the newest that the managers know. */
  readonly isOutdated?: boolean;
  /** Absent until measured. */
  readonly sizeBytes?: number;
  /** When the folder had that size, by its node's clock. */
  readonly measuredAtMs?: number;
  readonly labels?: LabelMap;
  /** The node's volume of this name has mount options or a plugin, so its data is not the node's. It gets no stamp. */
  readonly hasDriver?: boolean;
}

/** A folder that another generation has replaced. Its node keeps it as a volume of another name. */
export interface AsideFolder {
  /** Ends with `NAME/_data`, where NAME is the name for `docker volume rm` on the node. */
  readonly path: string;
  /** 0 for a folder without a stamp. */
  readonly generation: number;
  readonly sinceMs: number;
  /** When the node deletes the folder. Set only if a move has copied all of it, or it has half of a dump. */
  readonly untilMs?: number;
  /** The folder was the data until this loss. */
  readonly lossId?: number;
  /** The folder's own last mark, if a loss or a restore has replaced it. */
  readonly mark?: WriteMark;
}

/** The fields that only some kinds of operations have. */
export interface OperationDetails {
  /** Limit while the tasks run. */
  readonly bytesPerSecondMax: number;
  readonly restoreFrom: BackupChoice;
  readonly load: LoadTasks;
  /** A removal leaves the folder with the volume's data, and deletes the node's other folders. Tasks keep running. */
  readonly sparesData: boolean;
  /** The tasks are paused instead of stopped: the volumes that share the pause, including this one. */
  readonly pausesWith: readonly string[];
  /** The copy that is being made, or that a failover takes. */
  readonly standby: StandbyCopy;
  readonly replay: LogReplay;
  readonly base: LogBase;
  readonly logTarget: LogTarget;
}

type Detail = keyof OperationDetails;

/** A kind of operation in a phase of its course, with the details that it needs, those that it may have, and no others. */
type Work<Kind, Of extends Course, Needs extends Detail = never, May extends Detail = never> = {
  readonly kind: Kind;
  readonly step: (typeof COURSES)[Of][number];
} & Pick<OperationDetails, Needs> &
  Partial<Pick<OperationDetails, May>> & { readonly [Other in Exclude<Detail, Needs | May>]?: never };

/**
 * `standby` renews the standby copy, and `failover` makes that the data. `reset` replaces the data by an empty folder. `remove`
 * deletes the data, and then the row.
 */
export type OperationWork =
  | Work<'move', 'move', never, 'bytesPerSecondMax'>
  | Work<'backup', 'backup', never, 'base'>
  | Work<'backup', 'pausedBackup', 'pausesWith', 'base'>
  | Work<'standby', 'standby', 'pausesWith' | 'standby', 'bytesPerSecondMax'>
  | Work<'failover', 'failover', 'standby'>
  | Work<'failover', 'replayedFailover', 'standby' | 'replay'>
  | Work<'restore', 'restore', 'restoreFrom'>
  | Work<'restore', 'replayedRestore', 'restoreFrom' | 'logTarget'>
  | Work<'restore', 'loadDump', 'restoreFrom' | 'load'>
  | Work<'reset', 'reset'>
  | Work<'remove', 'remove'>
  | Work<'remove', 'removeCopies', 'sparesData'>;

export type OperationKind = OperationWork['kind'];

/** What the leader and the nodes know of every operation. */
export interface OperationBase {
  /** Differs from the ids of earlier operations on this name. Volumes that begin an operation together share it. */
  readonly id: number;
  /** The node that does the work, and has the data afterwards: the target of a move. */
  readonly nodeId: NodeId;
  /** The stamp of the data afterwards. */
  readonly stamp: VolumeStamp;
  /** Why it was started, such as `node-2 is drained`. */
  readonly reason: string;
  readonly startedAtMs: number;
  readonly stepAtMs: number;
  /** All volumes of a backup or restore, including this one. Absent in operations from before 0.6.0. */
  readonly group?: readonly string[];
  /** A deployment waits for this backup. */
  readonly isForDeployment?: boolean;
}

/** What only the managers know of an operation. */
export interface OperationControl {
  /** A user lets the operation stop a task although other replicas of its service are down, or fail over although newer data exists. */
  readonly isForced?: boolean;
  /** The leader began the operation by itself, and withdraws it when its cause is gone. */
  readonly isAutomatic?: boolean;
  readonly status?: OperationStatus;
  /** When `status` last changed in this phase. */
  readonly progressAtMs?: number;
}

/** The leader sets `step`, and the node reports `status`. */
export type VolumeOperation = OperationBase & OperationControl & OperationWork;

export interface BackupChoice {
  /** The name of the volume whose backup is restored. */
  readonly volume: string;
  /** Absent for the newest one. */
  readonly backupId?: string;
  /** Takes the folder that the operation's node has set aside at this path, instead of a backup. */
  readonly asidePath?: string;
  /** The loss of `volume` that has left that folder. */
  readonly lossId?: number;
}

/** How far a node is with a phase. */
export interface OperationStatus {
  readonly operationId: number;
  readonly step: StoredPhase;
  readonly isDone: boolean;
  readonly copiedBytes: number;
  /** 0 while unknown. */
  readonly totalBytes: number;
  /** The phase has failed: the cause and what to do. */
  readonly error?: string;
  /** The backup that was written or restored. */
  readonly backup?: VolumeBackup;
  /** How long the phase has paused the tasks. With `error`, it is present only after an overrun, and is the volume's limit. */
  readonly pauseMs?: number;
  /** The downloaded files have all writes from before this time. */
  readonly asOfMs?: number;
  /** The mark of the data that the phase has copied. */
  readonly mark?: WriteMark;
  /** The phase `load` has found that an earlier task or daemon ended before the restore command did. */
  readonly isInterrupted?: boolean;
  /** With `error`: the phase `replay` has found a gap or damage in the log, and has changed nothing. */
  readonly isLogDamaged?: boolean;
  /** See `BackupSubject.hostname`. */
  readonly hostname?: string;
}

export interface VolumeOutcome
  extends Pick<VolumeOperation, 'id' | 'kind' | 'nodeId' | 'startedAtMs' | 'isAutomatic'> {
  readonly endedAtMs: number;
  /** Absent after a success. */
  readonly error?: string;
  /** Failures of this kind in a row. 0 after a success, and after the leader has withdrawn the operation. */
  readonly failures: number;
  /** The nodes of the last few of these failures, the latest last. The leader prefers other targets. */
  readonly failedNodeIds?: readonly NodeId[];
}
