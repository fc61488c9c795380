import type { TaskId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type {
  AsideFolder,
  VolumeBackup,
  VolumeOperation,
  VolumeStamp,
  WriteMark,
} from '#proto/types/volumes/volume.ts';
import type { VolumeClaim } from '../core/files/volume-claims.ts';
import type { FolderState } from '../core/files/volume-state.ts';

/** Everything that this node has under one name. */
export interface LocalVolume {
  readonly folder?: LocalFolder;
  /** This node's volume of the name has mount options or a plugin. There is no `folder` then. */
  readonly hasDriver?: boolean;
  readonly staging?: Staging;
  /** The last standby copy that the managers have recorded. Nothing writes to it: the next one fills `staging`. */
  readonly standby?: Staging;
  readonly asides: readonly AsideFolder[];
  /** A user has removed the data with this stamp, and the managers may not know yet. */
  readonly removed?: VolumeStamp;
}

export interface LocalFolder extends FolderState {
  readonly labels?: LabelMap;
  /** A mount point at or below the folder. Such a folder can be neither renamed nor deleted. */
  readonly mountPoint?: string;
}

/** The folder that an operation fills. */
export interface Staging extends Pick<VolumeOperation, 'id' | 'kind' | 'stamp'> {
  /** It has all files of the generation `stamp`, synced. After the commit it may be the only copy. */
  readonly isComplete: boolean;
  /** The mark of the data when the files of a scratch folder were read. */
  readonly mark?: WriteMark;
  /** The backup that was restored into it. */
  readonly backup?: VolumeBackup;
  /** See `OperationStatus`. */
  readonly asOfMs?: number;
  /** The files are still in this aside. Only the promotion moves them, so an operation that fails leaves them there. */
  readonly takesAside?: AsideFolder;
}

/** A container that mounts a volume. */
export interface VolumeContainer {
  readonly id: string;
  readonly name: string;
  /** Absent for a container outside services. */
  readonly taskId?: TaskId;
  readonly isRunning: boolean;
  readonly writes: boolean;
}

/** The named volumes of this node. If the daemon or the machine stops during a call, the call has its full effect or none. */
export interface VolumeDisk {
  /** Returns the names under which this node may have something. */
  names(): string[];
  read(name: string): Promise<LocalVolume>;
  /** Returns the folder that containers get. */
  dataPath(name: string): string;
  containers(name: string): VolumeContainer[];
  measure(name: string): Promise<number>;
  /** Calls the listener when a volume is created or removed, or one of its containers starts or ends. */
  watch(listener: (name: string) => void): Disposable;
  /** Protects volumes from users' commands on this node, also after a restart. */
  claim(claims: ReadonlyMap<string, VolumeClaim>): void;
  forgetRemoval(name: string): void;

  /** Stamps the folder. If there is none, creates it with these labels, unless a plugin has a volume of that name. */
  stamp(name: string, stamp: VolumeStamp, labels: LabelMap | undefined): Promise<void>;
  mark(name: string, mark: WriteMark): Promise<void>;
  /** Turns the folder into an aside. `untilMs` is only recorded. */
  setAside(name: string, aside: Omit<AsideFolder, 'path'>): Promise<void>;
  /** Deletes the folder, if there is one. Containers that still mount it can no longer start. */
  remove(name: string): Promise<void>;
  /** Throws CONFLICT if a container or a mount point uses the aside. */
  removeAside(name: string, aside: AsideFolder): Promise<void>;

  stagingPaths(name: string): StagingPaths;
  /** Creates the staging folder for an operation, unless there is one. Takes over one that `isScratch`, with its files. */
  openStaging(name: string, staging: Omit<Staging, 'isComplete'>): Promise<StagingPaths>;
  completeStaging(name: string, staging: Omit<Staging, 'isComplete'>): Promise<void>;
  /** Makes the complete staging folder the volume's folder. There must be no other. */
  promoteStaging(name: string, labels: LabelMap | undefined): Promise<void>;
  setStagingAside(name: string, aside: Omit<AsideFolder, 'path'>): Promise<void>;
  removeStaging(name: string): Promise<void>;

  /** Makes the staging folder the standby copy. The copy before it, if there is one, becomes the staging folder. */
  keepAsStandby(name: string): Promise<void>;
  /** Makes the standby copy the volume's folder. There must be no other. */
  promoteStandby(name: string, stamp: VolumeStamp, labels: LabelMap | undefined): Promise<void>;
  setStandbyAside(name: string, aside: Omit<AsideFolder, 'path'>): Promise<void>;
  removeStandby(name: string): Promise<void>;
}

export interface StagingPaths {
  readonly stagingPath: string;
  readonly workPath: string;
  /** The files of the standby copy. */
  readonly standbyPath: string;
}

/** Whether a staging folder has only a copy of data that exists elsewhere, and never becomes the data itself. */
export function isScratch({ kind }: Pick<Staging, 'kind'>): boolean {
  return kind === 'backup' || kind === 'standby';
}
