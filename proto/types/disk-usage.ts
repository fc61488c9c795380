/* The replies of GET /shoal/disk and GET /shoal/disks. Sizes are in bytes. */

/** `Other` is the rest of the used space, also outside the data root. */
export const DISK_PARTS = [
  'Images',
  'Containers',
  'ContainerLogs',
  'KeptLogs',
  'Volumes',
  'BuildCache',
  'Raft',
  'Audit',
  'History',
  'Other',
] as const;

export type DiskPart = (typeof DISK_PARTS)[number];

export const DISK_PART_NAMES: Readonly<Record<DiskPart, string>> = {
  Images: 'images',
  Containers: 'containers',
  ContainerLogs: 'logs',
  KeptLogs: 'kept logs',
  Volumes: 'volumes',
  BuildCache: 'build cache',
  Raft: 'raft',
  Audit: 'audit',
  History: 'history',
  Other: 'other',
};

export interface DiskItem {
  readonly Part: DiskPart;
  readonly Name: string;
  readonly Size: number;
  /** Deletes the item: `docker service` on a manager, all others on the node. Absent while a container needs it. */
  readonly Command?: string;
}

/** The file system of a node's data root. */
export interface DiskUsage {
  readonly Path: string;
  /** The parts and `Free` together: blocks that are reserved for root do not count. */
  readonly Size: number;
  readonly Free: number;
  readonly Parts: Readonly<Record<DiskPart, number>>;
  readonly Largest: readonly DiskItem[];
}

export interface ClusterDisks {
  readonly Nodes: readonly (DiskUsage & { readonly Node: string })[];
  /** The nodes that did not answer. */
  readonly Missing: readonly { readonly Node: string; readonly Error: string }[];
}
