import type { LabelMap } from '../types/specs.ts';
import type { HostPathContent } from '../types/volumes/host-folders.ts';
import type { NodeRefusals } from './network.ts';
import { operation } from './operation.ts';

/** A task in the response of GET /shoal/services/{id}/connections. */
export interface ConnectionsView {
  readonly TaskID: string;
  /** Whether the responding node sends new connections to the task. */
  readonly Active: boolean;
  /** Open TCP connections to the task through this node; absent if the node has too many to count them. */
  readonly Connections?: number;
}

export interface SurveyRequest {
  readonly Containers: boolean;
  readonly Volumes: readonly string[];
  readonly Paths: readonly string[];
  readonly Ports?: boolean;
}

/** Has only what was asked, and only the volumes that exist. */
export interface SurveyReply {
  readonly Containers: readonly {
    readonly Name: string;
    readonly Labels: LabelMap;
    readonly Volumes: readonly string[];
    readonly Paths: readonly string[];
  }[];
  readonly Volumes: readonly { readonly Name: string; readonly Driver: string; readonly Options: LabelMap }[];
  readonly Paths: readonly { readonly Path: string; readonly Content: HostPathContent }[];
  /** The TCP ports on which the node's programs listen, except on loopback. Absent unless asked for. */
  readonly Ports?: readonly number[];
  /** The same for UDP. */
  readonly UdpPorts?: readonly number[];
}

/** The files that both directories have with different contents. */
export interface MergeReply {
  readonly Conflicts: number;
  /** The paths of the first few. */
  readonly Examples: readonly string[];
}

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
  /** Each file needs an inode. Absent if the file system has no limit. */
  readonly Inodes?: { readonly Total: number; readonly Free: number; readonly Low: boolean };
  readonly Parts: Readonly<Record<DiskPart, number>>;
  readonly Largest: readonly DiskItem[];
}

export interface ClusterDisks {
  readonly Nodes: readonly (DiskUsage & { readonly Node: string })[];
  /** The nodes that did not respond. */
  readonly Missing: readonly { readonly Node: string; readonly Error: string }[];
}

/** The files that deployments have written to the volume of a project's directory. Each byte of a path is one character. */
export interface SentFiles {
  /** A deployment that lacks one of these deletes it. */
  readonly Tracked: readonly string[];
  readonly Untracked: readonly string[];
  /** The project no longer has these, and they have stayed. */
  readonly Left: readonly string[];
}

/** The routes by which managers ask a node about its data, and merge the directories of a volume. */
export const DATA_ROUTES = {
  /** Returns what fills the disk of this node, with the largest items. */
  'GET /shoal/disk': operation<{ reply: DiskUsage }>('engine'),
  /** Returns what the network rules of all services have recently refused or recorded on this node. */
  'GET /shoal/refusals': operation<{ reply: NodeRefusals }>('engine'),
  /** Returns what this node has at `Paths`, the options of `Volumes`, its open `Ports`, and to what its plain `Containers` write. */
  'POST /shoal/survey': operation<{ body: SurveyRequest; reply: SurveyReply }>('engine'),
  /** Returns the files of this node's directory of a volume that no container uses. */
  'GET /shoal/folders/{name}': operation<{ streams: 'application/x-tar' }>('engine'),
  /** Adds the files of a tar archive to such a directory, and replaces none. */
  'PUT /shoal/folders/{name}': operation<{ takes: 'application/x-tar'; reply: MergeReply }>('engine'),
  /** Sets such a directory aside. */
  'POST /shoal/folders/{name}/set-aside': operation('engine'),
  /** Lists the files that deployments have written to this node's directory of a volume. */
  'GET /shoal/folders/{name}/sent-files': operation<{ reply: SentFiles }>('engine'),
};

export const NODE_ROUTES = {
  /** Returns the metrics of this node, without the series of projects that the caller may not view. */
  'GET /metrics': operation<{ streams: 'text/plain' }>('view'),
  /** Returns the tasks to which this node balances, with their open connections; workers serve this route, too. */
  'GET /shoal/services/{id}/connections': operation<{ reply: readonly ConnectionsView[] }>('view'),
  /** Starts an exec on a WebSocket, which carries its input and its combined output. With a terminal, closing it sends SIGHUP. */
  'GET /shoal/exec/{id}/ws': operation<{ streams: 'websocket' }>('exec'),
  /** Sends `signal`, by default SIGTERM, to the process group of an exec's command. */
  'POST /shoal/exec/{id}/kill': operation<{ query: { signal?: string } }>('exec'),
  /** Takes over the connection like an attach, and joins it to the TCP `port` of the container. */
  'POST /shoal/containers/{id}/connect': operation<{ query: { port: number }; streams: 'tcp' }>('exec'),
  /** Stores a tar archive as the image `?t=NAME:TAG`, and returns its `Digest`. Other tags of that name are removed. */
  'POST /shoal/folders': operation<{
    query: { t: string };
    takes: 'application/x-tar';
    reply: { Digest: string };
  }>('build'),
  ...DATA_ROUTES,
};
