import { ShoalError } from '#proto/base/errors.ts';
import type { ConnectionCounts, Traffic } from '#proto/types/load.ts';
import type { OomKill } from '#proto/types/objects.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { GenericResource, RegistryAuth } from '#proto/types/specs.ts';
import type { ContainerState, CreateRequest } from './containers/container-types.ts';
import type { HealthResult, Probe } from './execs/health-state.ts';
import type { PortBinding } from './networks/node-network.ts';

/*
 * The interface of the container engine, used by the local Engine API (agent/api) and the task executor
 * (agent/exec/container). The engine works without a cluster. Failures are ShoalErrors with Docker's messages.
 */

/** A secret or config. Unless it is writable, it never reaches the disk of the machine. */
export interface MemoryFile {
  /** Absolute path in the container. */
  readonly destination: string;
  readonly data: Uint8Array;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
  readonly isWritable?: boolean;
  /** The container's user becomes the owner if it could not read, or write, the file otherwise. */
  readonly servesUser?: boolean;
}

/** A folder in the node's memory. The container reads it, and the daemon may change its files at any time. */
export interface NodeFolder {
  /** Absolute path in the container. */
  readonly destination: string;
  /** Writes the first files, before the container has a process. */
  readonly fill: (folder: string) => void;
}

/** What a container has only while it runs, and only in memory. No inspection shows it. */
export interface MemoryInputs {
  readonly files?: readonly MemoryFile[];
  /** Environment variables of all its processes, as `NAME=value`. */
  readonly variables?: readonly string[];
  /** Creates the API socket of a task in an empty folder of the machine, before the container has a process. */
  readonly serveSocket?: (folder: string) => Promise<void>;
  readonly folder?: NodeFolder | undefined;
  /** Called when the container has its network, and no process yet. If it returns a function, packets pass only that many ms. */
  readonly lease?: () => (() => number) | undefined;
  /** If the container has a network of its own, it refuses connections from outside until `acceptConnections`. */
  readonly isClosed?: boolean;
}

export type { RegistryAuth };

export interface ContainerSummary {
  /** 64 hex digits. */
  readonly id: string;
  /** Without the leading slash. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly state: ContainerState;
  /** The first of the container's routing mesh addresses; absent if it is not on the mesh. */
  readonly meshAddr?: string;
  /** Ports published on this node, with the host ports that were chosen. */
  readonly ports: readonly PortBinding[];
  /** Generic resources of the node that belong to this container. */
  readonly resources?: readonly GenericResource[];
  /** Warnings about requested limits that the kernel cannot set; absent without any. */
  readonly limitWarnings?: readonly string[];
  readonly oomKill?: OomKill;
  readonly mounts?: readonly SummaryMount[];
  /** Set while the container of a finished step runs again, outside its task. */
  readonly isRepeatedStep?: boolean;
  /** The network mode, if it is `container:ID`. */
  readonly joinedNetwork?: string;
}

/** The part of `MountPoint` that tells where a mount's files are on the host. */
interface SummaryMount {
  readonly type: string;
  readonly source: string;
  readonly subpath?: string;
  readonly destination: string;
  readonly rw: boolean;
}

/** Resource usage of a running container since its start. */
export interface ContainerCounters {
  readonly cpuNs: number;
  /** Current memory usage, without inactive page cache. */
  readonly memoryBytes: number;
  /** Absent if the container shares the network of the machine. */
  readonly connections?: ConnectionCounts;
  /** Since the start. Absent like `connections`. */
  readonly traffic?: Traffic;
}

export interface ContainerExit {
  readonly exitCode: number;
  readonly error?: string;
  readonly oomKilled: boolean;
  /** A request has stopped the container. */
  readonly wasStopped?: boolean;
}

/** The conditions of `docker wait`. */
export type WaitCondition = 'not-running' | 'next-exit' | 'removed';

export interface LogOpts {
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly follow: boolean;
  /** Wall clock in nanoseconds. */
  readonly sinceNs?: bigint;
  readonly untilNs?: bigint;
  /** The times select each part of a line by itself, for a reader that continues within a line. */
  readonly cutsLines?: boolean;
  /** Number of lines to return from the end. It counts the lines of both streams, as dockerd does. */
  readonly tail?: number;
}

export interface LogRecord {
  readonly stream: 'stdout' | 'stderr';
  /** RFC 3339 with nanoseconds, UTC. */
  readonly at: string;
  /** One line with its newline, or a part of a longer line without a newline. */
  readonly data: Buffer;
}

/** An attachment to a cluster network, in addition to the networks that the engine manages itself. */
export interface ClusterAttachment {
  readonly networkId: string;
  readonly networkName: string;
  readonly address: string;
  readonly aliases: readonly string[];
  /** The endpoint options of a task. */
  readonly driverOpts?: Readonly<Record<string, string>>;
}

/** A container's request to join a network that is not local, and so may belong to the cluster. */
export interface ClusterNetworkRequest {
  /** Name, id or start of the id. */
  readonly network: string;
  readonly containerId: string;
  /** DNS names on every network: container name, short id and hostname. */
  readonly names: readonly string[];
  readonly aliases: readonly string[];
  /** Address that the container must get; by default any free one. */
  readonly address?: string;
  /** See `Helper`. */
  readonly followedVolume?: string;
}

/** Attaches standalone containers to the cluster's networks. Implemented by this node's cluster code. */
export interface AttachableNetworks {
  /**
   * Resolves when this node can connect the container to the network. Throws NOT_FOUND `network X not found`, FORBIDDEN if
   * the network or address cannot be used, or UNAVAILABLE without managers.
   */
  attach(request: ClusterNetworkRequest): Promise<ClusterAttachment>;
  /**
   * Releases the container's address on one network, or on all. Resolves when the managers have released it. If they are
   * unreachable, resolves early and retries in the background. Never rejects.
   */
  release(containerId: string, networkId?: string): Promise<void>;
}

/** The implementation for a machine outside any cluster: every network is NOT_FOUND. */
export const NO_ATTACHABLE_NETWORKS: AttachableNetworks = {
  attach: ({ network }) => Promise.reject(new ShoalError('NOT_FOUND', `network ${network} not found`)),
  release: () => Promise.resolve(),
};

/** Settings of a task's container that `docker run` does not offer. */
export interface TaskExtras {
  /** The task's project and stack when it was created. Absent for containers of releases before 0.4.0. */
  readonly origin?: { readonly project: string; readonly projectId?: string; readonly stack?: string };
  readonly attachments: readonly ClusterAttachment[];
  /** True if the task's service publishes ports through the routing mesh. */
  readonly mesh: boolean;
  /** Id of the task's service, if that has HTTP routes. */
  readonly routedService?: string;
  /** See `AssignedTask.replacesHealthy`. Until its health check passes, that also runs each second. */
  readonly replacesHealthy?: boolean;
  /** No other task follows an exit with 0, as for a job. Absent for containers of releases before 0.6.0. */
  readonly endsWithSuccess?: boolean;
  /** Other containers go first on a busy disk. */
  readonly hasLowIoWeight?: boolean;
  /** Generic resources of the node that are assigned exclusively to this task. */
  readonly resources?: readonly GenericResource[];
}

/** A command that runs once in a container. Empty values mean those of the container. */
export interface SingleCommand {
  /** Identifies the command within its container. */
  readonly name: string;
  /** After this time the command is killed with its children. */
  readonly limitMs: number;
  readonly cmd: readonly string[];
  readonly user: string;
  readonly privileged: boolean;
  readonly workingDir: string;
  readonly env: readonly string[];
}

/** `late`: the command has reached its time limit. `unstarted`: `output` is the reason. */
export type CommandOutcome =
  | { readonly kind: 'succeeded' }
  | { readonly kind: 'failed'; readonly exitCode: number; readonly output: string }
  | { readonly kind: 'late'; readonly output: string }
  | { readonly kind: 'unstarted'; readonly output: string };

export interface Containers {
  /** Resolves when a client has attached. Throws DEADLINE_EXCEEDED after a minute. */
  waitForClient(idOrName: string, signal: AbortSignal): Promise<void>;
  /**
   * Creates a container. Throws NOT_FOUND `No such image: …`, or CONFLICT if the name is in use; a failure leaves
   * nothing behind.
   */
  create(
    name: string | undefined,
    request: CreateRequest,
    extras?: TaskExtras,
  ): Promise<{ id: string; warnings: string[] }>;
  /** Throws NOT_MODIFIED if the container is already running. */
  start(idOrName: string, inputs?: MemoryInputs): Promise<void>;
  /**
   * Sends the stop signal, then SIGKILL after the grace period. Throws NOT_MODIFIED if the container is not
   * running.
   */
  stop(idOrName: string, opts?: { signal?: string; graceMs?: number }): Promise<void>;
  kill(idOrName: string, signal: string): Promise<void>;
  remove(idOrName: string, opts?: { force?: boolean; volumes?: boolean }): Promise<void>;
  wait(idOrName: string, condition: WaitCondition, signal?: AbortSignal): Promise<ContainerExit>;
  /**
   * Resolves when the container is healthy, or at once if it has no health check. Rejects if the container ends or
   * becomes unhealthy.
   */
  waitUntilHealthy(idOrName: string, signal: AbortSignal): Promise<void>;
  /** Resolves when the container becomes `unhealthy`; rejects when the signal aborts. */
  waitUntilUnhealthy(idOrName: string, signal: AbortSignal): Promise<void>;
  /** Resolves when the kernel has killed more than `known` of the container's processes; rejects when the signal aborts. */
  waitForOomKill(idOrName: string, known: number, signal: AbortSignal): Promise<void>;
  /**
   * Runs a command, unless one of its name has finished in this container, and returns the outcome, which outlives the daemon.
   * Its background processes stay. If the signal aborts, kills it and rejects; it may then run again.
   */
  runOnce(idOrName: string, command: SingleCommand, signal: AbortSignal): Promise<CommandOutcome>;
  /** See `probeContainer`. The result does not change the container's health. */
  probe(idOrName: string, probe: Probe, signal: AbortSignal): Promise<HealthResult | undefined>;
  summary(idOrName: string): ContainerSummary;
  /** Returns the TCP ports that the container's image exposes; see `imagePortsOf`. */
  imagePorts(idOrName: string): Promise<readonly number[]>;
  /** Gives a running container a mesh address for the HTTP routes of a service, if it has a network namespace of its own. */
  admitRoutes(idOrName: string, serviceId: string): Promise<void>;
  /** Replaces what a task's container may connect to, at once if it runs. */
  setReach(idOrName: string, reach: Reach): Promise<void>;
  /** Makes a client's restart fail while the container runs its task, which would get no successor. Lasts until the daemon ends. */
  markNotReplaced(idOrName: string, isNotReplaced: boolean): void;
  /** Whether a process of the container listens on a port that other containers can reach. */
  hasListener(id: string): Promise<boolean>;
  /** Whether the container has an entrypoint script and a command, and the script still runs. */
  isInEntrypoint(id: string): boolean;
  /** Returns undefined if there is no container with this id, or if it has no process. */
  counters(id: string): ContainerCounters | undefined;
  /** Returns all containers with this label, and with this value if one is given. */
  withLabel(label: string, value?: string): ContainerSummary[];
  /** Yields the output in batches. An empty batch shows that a search goes on. */
  logs(idOrName: string, opts: LogOpts, signal?: AbortSignal): AsyncIterable<readonly LogRecord[]>;
}

/** The image that a reference names at this moment. */
export interface ResolvedImage {
  /** Digest of the manifest or index. */
  readonly digest: string;
  readonly mediaType: string;
  readonly size: number;
  readonly platforms: readonly {
    readonly architecture: string;
    readonly os: string;
    readonly variant?: string;
  }[];
  /** True if the result is a node's local copy of a registry tag; the tag may have moved in the registry since. */
  readonly mayHaveMoved?: boolean;
  /** When the tag was set, by the clock of the node that has it; absent if the result is not from a node's tag. */
  readonly taggedAtMs?: number;
  /** Warning for the user that a node's tag was used instead of the registry. */
  readonly warning?: string;
  /** The error of the registry request; set only together with `warning`. */
  readonly registryError?: string;
}

/** An image in the store of a node. */
export interface LocalTag extends ResolvedImage {
  /** The node from which this tag was copied, in the format of `PeerTag.holder`. */
  readonly copiedFrom?: string;
}

/** An image in the store of another node. */
export interface PeerTag extends LocalTag {
  /** Role, host name and id of the node: `worker w1 (ID)`. */
  readonly holder: string;
  readonly holderId: string;
}

/** A lease to fetch a blob from a registry. The other nodes wait and then copy the blob from this one. */
export interface FetchLease {
  /** Extends the lease after data has arrived; otherwise it expires. */
  renew(): void;
  /** Ends the lease after a failed fetch, so that another node can try at once. */
  fail(): void;
}

/** Either a blob's data with the ids of the nodes that send it, or a lease to fetch the blob from the registry. */
export type PeerContent =
  | { readonly chunks: AsyncIterable<Uint8Array>; readonly from: readonly string[] }
  | { readonly lease: FetchLease };

export interface PeerReadOpts {
  /** Size of the whole blob in bytes, if known. */
  readonly size?: number | undefined;
  /** Ids of nodes to skip because they sent wrong content. */
  readonly except?: readonly string[];
  /** The registry has failed: nodes get more time to respond, and no fetch lease is taken. */
  readonly isLastResort?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export interface PeerTags {
  /** One for each node that has the reference. */
  readonly tags: readonly PeerTag[];
  /** The nodes that gave no response. */
  readonly silent: readonly { readonly nodeId: string; readonly cause: string }[];
}

/** Other nodes as a source of image content. The cluster part of this node implements it. */
export interface ContentPeers {
  /** Resolves the reference on every node of this role that is up. */
  findTags(reference: string, role: 'manager' | 'worker', signal?: AbortSignal): Promise<PeerTags>;
  /** Whether the cluster's settings allow using a worker's local tag instead of the registry. */
  allowsWorkerImages(): boolean;
  /**
   * Returns a blob from `offset` on if a node has it; otherwise waits for the lease to fetch it from the registry. The
   * caller checks the digest.
   */
  read(digest: string, offset: number, opts?: PeerReadOpts): Promise<PeerContent>;
}

export interface Images {
  /**
   * Returns the digest and platforms of an image. Tries a tag built on this node or a manager, then the registry, then
   * (with a warning) a tag on any node. Throws NOT_FOUND or UNAVAILABLE with Docker's messages.
   */
  resolve(reference: string, auth?: RegistryAuth, signal?: AbortSignal): Promise<ResolvedImage>;
  /** Pulls and unpacks the image unless it is ready on this node. If the pull stalls, `explain` gets the reason. */
  ensure(
    reference: string,
    auth?: RegistryAuth,
    signal?: AbortSignal,
    progress?: undefined,
    explain?: (reason: string | undefined) => void,
  ): Promise<void>;
  /** `has`, `open` and `resolveLocal` serve this node's images to its peers (proto/content.proto). */
  has(digest: string): boolean;
  open(digest: string, offset: number, signal?: AbortSignal): AsyncIterable<Uint8Array>;
  resolveLocal(reference: string): LocalTag | undefined;
}
