import type { NetworkEncryption } from './encryption.ts';
import type {
  AttachmentId,
  ClusterId,
  NetworkId,
  NodeId,
  SecretOrConfigId,
  ServiceId,
  TaskId,
} from './ids.ts';
import type { NodeReboot } from './reboot.ts';
import type { ExportSettings } from './settings/export.ts';
import type {
  ClusterSpec,
  EndpointMode,
  GenericResource,
  IpamConfig,
  LabelMap,
  NetworkSpec,
  NodeSpec,
  PortConfig,
  SecretOrConfigSpec,
  ServiceSpec,
  TaskSpec,
} from './specs.ts';
import type {
  DesiredState,
  NodeRole,
  NodeState,
  Reachability,
  TaskFault,
  TaskState,
  UpdateState,
} from './states.ts';
import type { Verdict } from './verdict.ts';
import type { Line, ManagersBackup, RepositoryCheck } from './volumes/backup-state.ts';
import type { MountWrite, NodeFirstStart } from './volumes/first-start.ts';
import type { ClusterWireguard, NodeWireguard } from './wireguard.ts';

/**
 * Fields of every stored object. `version` is the Raft index of the entry that last changed it; a writer names the
 * version it read, and a mismatch is refused. Times are wall-clock milliseconds set by the leader that proposed the
 * entry.
 */
export interface Stored {
  readonly version: number;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
}

export interface Cluster extends Stored {
  readonly id: ClusterId;
  readonly spec: ClusterSpec;
  readonly rootCa: RootCa;
  readonly joinSecrets: { readonly worker: string; readonly manager: string };
  /** CIDRs from which subnets of overlay networks are allocated. */
  readonly addressPools: readonly string[];
  readonly subnetBits: number;
  /** CIDR from which each node gets a /20 of mesh addresses. */
  readonly meshPool: string;
  readonly dataPathPort: number;
  /** Grows when a cluster is re-created after a lost quorum. Part of derived ids. */
  readonly epoch: number;
  /** Absent if the cluster was never restored or recovered, or by a release before 0.6.0. */
  readonly line?: Line;
  /** See trial.ts. */
  readonly isTrial?: boolean;
  /** The unlock key, 32 bytes in base64. Set while autolock is on: a restarted manager needs it to decrypt its keys. */
  readonly unlockKey?: string;
  /** Set while the root certificate is being replaced. */
  readonly rootRotation?: RootRotation;
  /**
   * Version at which a user last changed the settings. Set when a root rotation writes the row, so that the rotation does
   * not make a user's update fail as out of sequence: any version from this one on is accepted.
   */
  readonly settingsVersion?: number;
  /** Whether replaced service specs are kept as revisions. Set once every node runs a release that can read them. */
  readonly keepsRevisions?: boolean;
  readonly backup?: ManagersBackup;
  readonly repositoryChecks?: readonly RepositoryCheck[];
  readonly export?: ExportSettings;
  /** Present while nodes have a WireGuard tunnel. */
  readonly wireguard?: ClusterWireguard;
}

export interface RootCa {
  /** PEM. */
  readonly certificate: string;
  /** PEM. Absent with an external CA. Never sent to workers. */
  readonly key?: string;
  /** The digest of the root certificate, as in join tokens: 50 characters in base 36. */
  readonly digest: string;
  /**
   * Certificates (PEM, concatenated) that lead from older roots to this one: each root signed by its predecessor. A
   * node that was off during rotations verifies the current root with them.
   */
  readonly crossSigned?: string;
}

/** The replacement of the root certificate by `next`. */
export interface RootRotation {
  readonly next: RootCa;
  /** Join secrets that take effect with the new root. */
  readonly joinSecrets: Cluster['joinSecrets'];
  /** Set once every node trusts the new root: from then on the new root signs certificates. */
  readonly issuing?: boolean;
  /**
   * Roots of unfinished rotations that this one superseded. They may have signed certificates in use (PEM, concatenated).
   */
  readonly replaced?: string;
}

export interface Node extends Stored {
  readonly id: NodeId;
  readonly spec: NodeSpec;
  /** The role in the node's certificate. Follows `spec.role` after a short delay. */
  readonly role: NodeRole;
  readonly description?: NodeDescription;
  readonly status: NodeStatus;
  readonly manager?: ManagerStatus;
  /** Index from 1 that determines the node's mesh addresses; absent until allocated. */
  readonly meshIndex?: number;
  /**
   * Expiry of the last certificate issued to the node. After the node is removed, its certificate is refused until
   * then.
   */
  readonly certificateExpiresAtMs?: number;
  /** Version at which the spec was last changed. Absent if unknown: it may then be any version up to the node's. */
  readonly specVersion?: number;
  /** SHA-256 digest of the public key in the certificate that was issued last, in base64. */
  readonly certificateKey?: string;
  readonly reboot?: NodeReboot;
  /** The unfinished first starts with its bind mounts, and with volumes that are not followed. */
  readonly firstStarts?: readonly NodeFirstStart[];
}

export interface NodeDescription {
  readonly hostname: string;
  readonly platform: { readonly architecture: string; readonly os: string };
  readonly resources: {
    readonly nanoCpus: number;
    readonly memoryBytes: number;
    readonly generic?: readonly GenericResource[];
  };
  readonly engine: {
    readonly version: string;
    readonly labels?: LabelMap;
    readonly plugins?: readonly { readonly type: string; readonly name: string }[];
  };
  /** host:port of the service that provides images and logs to other nodes. */
  readonly peerAddr: string;
  /** Source address of the node's VXLAN packets. `addresses` contains the node's other addresses. */
  readonly dataPathAddr: string;
  readonly addresses?: readonly string[];
  /** Absent for nodes of releases that cannot replace their root certificate. */
  readonly tls?: NodeTls;
  /** Read only by a leader of 0.6.0: see ENCRYPTION_MODES. */
  readonly encryptionModes?: readonly string[];
  /** Only nodes of 0.6.0 report it, and need it of each other until WireGuard is on. */
  readonly espSession?: string;
  readonly wireguard?: NodeWireguard;
  /** Differs after each boot. Absent if the daemon cannot reboot its machine. */
  readonly bootId?: string;
  /** An update of the system asks for a reboot. */
  readonly needsReboot?: boolean;
  /** The IPv4 subnets outside Shoal to which the node has a route. Absent for older releases. */
  readonly routedSubnets?: readonly string[];
}

/** The certificate that a node uses. Roots are named by their digest, as in join tokens. */
export interface NodeTls {
  /** The root that has signed it. */
  readonly issuer: string;
  /** SHA-256 digest of its public key, in base64. */
  readonly key: string;
  /** The roots that the node trusts. */
  readonly trusted: readonly string[];
}

export interface NodeStatus {
  readonly state: NodeState;
  readonly message?: string;
  /** The node's address, without port. */
  readonly addr?: string;
  readonly sinceMs?: number;
}

export interface ManagerStatus {
  readonly raftId: number;
  /** host:port of the manager's control service. */
  readonly addr: string;
  /** host:port of the manager's Raft transport. */
  readonly raftAddr: string;
  readonly leader?: boolean;
  readonly reachability: Reachability;
}

export interface Service extends Stored {
  readonly id: ServiceId;
  readonly spec: ServiceSpec;
  /** Version at which `spec` was last changed. Names the revision of new tasks. */
  readonly specVersion: number;
  readonly previousSpec?: ServiceSpec;
  readonly previousSpecVersion?: number;
  readonly endpoint?: Endpoint;
  readonly update?: UpdateStatus;
  /** Number of tasks ever created; the serial number of the next task (see deriveTaskId). */
  readonly tasksMade: number;
  /** The service was removed by the user. It is deleted once its tasks are gone. */
  readonly pendingDelete?: boolean;
  /** The user asked to rebalance the running tasks. Cleared when that is done. */
  readonly rebalancing?: boolean;
  /** The last change of `replicas` by autoscaling. */
  readonly scaling?: ServiceScaling;
  /** Present for jobs that run at scheduled times. */
  readonly schedule?: JobSchedule;
  /** A rollback has restored the spec of this job, or of a service that has exited with 0. It runs again after its next update. */
  readonly withoutRun?: boolean;
  /** The tasks were stopped because no requests came (label `shoal.autoscale.idle`). A request or a write of the spec ends that. */
  readonly asleep?: boolean;
  /** By `shoal stop`. A cron job begins no run. Any other service is also `asleep`, and no request or new spec wakes it. */
  readonly stopped?: boolean;
  /** When the last stop ended. */
  readonly startedAtMs?: number;
  /** Someone other than an administrator has written one of its specs. It is never cleared. See access/confinement.ts. */
  readonly isConfined?: boolean;
  /** What its tasks were seen to do, where the spec leaves the role open. See `roleOf`. */
  readonly seenAs?: SeenRole;
}

/** See `roleOf`. */
export type Role = SeenRole | 'worker';

/** `server`: a task has listened on a port. `step`: a task was done with exit code 0. */
export type SeenRole = 'server' | 'step';

export interface ServiceScaling {
  readonly atMs: number;
  /** Numbers of tasks before and after. */
  readonly from: number;
  readonly to: number;
  /** The measurement that caused the change, such as `cpu 91%, target 70%`. */
  readonly reason: string;
}

/** The state and the runs of a scheduled job. Its schedule is in the labels of the service. */
export interface JobSchedule {
  /** The schedule that `sinceMs` refers to: expression and time zone; empty while it is suspended. */
  readonly rule: string;
  /** All scheduled times up to this one have been handled or skipped. */
  readonly sinceMs: number;
  /** The last `forceUpdate` of the spec that was handled. A different value starts a run. */
  readonly forceUpdate: number;
  /** The last runs, oldest first. */
  readonly runs: readonly JobRun[];
}

export type JobResult = 'completed' | 'failed' | 'replaced';

export interface JobRun {
  /**
   * Spec version of the revision that the tasks of the run have. Each run has a revision of its own, so that later changes
   * of the service do not affect it.
   */
  readonly specVersion: number;
  /** The scheduled time. */
  readonly dueMs: number;
  readonly startedAtMs: number;
  /** Absent, like `result`, while the run is in progress. */
  readonly endedAtMs?: number;
  readonly result?: JobResult;
  /** Why the run failed. */
  readonly error?: string;
}

export interface Endpoint {
  readonly mode: EndpointMode;
  /** The ports of the spec, with published ports filled in where the spec left the choice. */
  readonly ports: readonly PortConfig[];
  readonly vips: readonly VirtualIp[];
}

export interface VirtualIp {
  readonly networkId: NetworkId;
  /** CIDR, as in the Engine API. */
  readonly addr: string;
}

export interface UpdateStatus {
  readonly state: UpdateState;
  readonly startedAtMs: number;
  readonly completedAtMs?: number;
  readonly message: string;
  /** Spec version that the update rolls out. */
  readonly targetVersion: number;
  /** The update continues beyond its canaries (label `shoal.update.canary`). */
  readonly promoted?: boolean;
  /**
   * Spec version of the last stable revision, whose tasks ran successfully; 0 if there is none. Absent if it is implied:
   * during an update it is the replaced spec, after a completed update and during a rollback it is `targetVersion`.
   */
  readonly stableVersion?: number;
  /** The rollback starts each task before it stops the one that it replaces, although the spec does not ask for that. */
  readonly startsFirst?: boolean;
  /** The replicas that had a node when the update began, if those were fewer than its spec asks for. It waits for no more. */
  readonly placedBefore?: number;
}

/** One version of a service's spec. Stored while the service or a task refers to it, or while it is kept for rollbacks. */
export interface Revision extends Stored {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly task: TaskSpec;
  /** The service's name and labels at that version, used for the tasks' labels and names. */
  readonly serviceName: string;
  readonly serviceLabels?: LabelMap;
  /** The ports in the service's spec at that version: tasks must listen on them, and publish them in host mode. */
  readonly ports?: readonly PortConfig[];
  /** 1 for the first spec of the service that is kept, 2 for the next. Absent for specs that are not kept. */
  readonly number?: number;
  /** The rest of the spec. Set when another spec replaces this one. */
  readonly settings?: ServiceSettings;
  /** The last message of the update to this spec, if it was replaced and its tasks were updated. */
  readonly outcome?: string;
  /** Absent while the rollout goes on. */
  readonly verdict?: Verdict;
  /** Number of the stack deployment that wrote this spec, from 1. Changes in quick succession form one deployment. */
  readonly deployment?: number;
  /** `shoal restart` has written this spec, so its tasks keep their own files despite the new `forceUpdate`. */
  readonly isRestart?: boolean;
  /** The caller who has written this spec. No decision may depend on it: a manager that ran release 0.3.0 has lost it. */
  readonly author?: string;
}

/** The fields of a service's spec that its tasks do not need. */
export type ServiceSettings = Omit<ServiceSpec, 'name' | 'labels' | 'task'>;

export interface Task extends Stored {
  readonly id: TaskId;
  readonly serviceId: ServiceId;
  /** The spec version of the revision that the task runs. */
  readonly specVersion: number;
  /** 1, 2, … for replicated services; 0 for global ones, whose tasks are identified by node. */
  readonly slot: number;
  readonly nodeId?: NodeId;
  readonly desired: DesiredState;
  readonly status: TaskStatus;
  readonly networks: readonly NetworkAttachment[];
  /** Earlier restarts in this slot for the same spec version, within the window of the restart policy. */
  readonly attempt?: number;
  /** If `desired` is Ready, the time before which the task must not start (restart delay). */
  readonly startAfterMs?: number;
  /**
   * Version at which `desired` became Shutdown or higher. The task may stop when every node that balances to it has
   * applied this version.
   */
  readonly leavingVersion?: number;
  /** No node balances to the task any more: its node may send the stop signal. */
  readonly released?: boolean;
  /** The task in whose namespaces this one runs (label `shoal.join.service`). Set together with the node. */
  readonly joinedTaskId?: TaskId;
}

export interface TaskStatus {
  readonly state: TaskState;
  readonly atMs: number;
  readonly message: string;
  readonly error?: string;
  /** The kind of `error`, if it is one that managers act on. A living task can be `unhealthy`. */
  readonly fault?: TaskFault;
  /** Time at which the task first ran, on its node's clock. Kept in all later statuses. */
  readonly startedAtMs?: number;
  readonly container?: { readonly id: string; readonly pid?: number; readonly exitCode?: number };
  /** First of the 16 mesh addresses of the task's container, chosen by its node. Absent if it has none. */
  readonly meshAddr?: string;
  /** The TCP ports that the image exposes. Present once the task's node has prepared it for requests of HTTP routes. */
  readonly imagePorts?: readonly number[];
  /** The last result of the label `shoal.traffic.check`; absent without it. `message` says why it fails. */
  readonly passesTraffic?: boolean;
  /** Those of `watchedPortsOf` on which the task listens, or did at its end. Absent under Swarm's rules. */
  readonly openPorts?: readonly string[];
  /** Ports published in host mode, as bound on the node. */
  readonly ports?: readonly PortConfig[];
  /** Also present if the task has survived. Release 0.5.0 reports only `fault`. */
  readonly oomKill?: OomKill;
  /** The mounts in which it has written files. Its node looks only under `TaskLifecycle.isFirstStart` and `isNewVersion`. */
  readonly writes?: readonly MountWrite[];
  /** A process of the task has listened on a port. Its node looks only under `TaskLifecycle.mayListen`. */
  readonly hasListened?: boolean;
  /** A writable bound file differs from the project's, and only the task's node has that version. */
  readonly hasWrittenFiles?: boolean;
}

/** The last time that the kernel has killed a process of a container for lack of memory. */
export interface OomKill {
  /** When the node noticed it, on the node's clock. */
  readonly atMs: number;
  /** The processes that were killed since the container's start. */
  readonly count: number;
  /** The container's own limit, if it had reached that. Absent if the node was full. */
  readonly limitBytes?: number;
}

export interface NetworkAttachment {
  readonly networkId: NetworkId;
  /** CIDR. Empty for node-local networks (host, bridge, none), where the node assigns addresses. */
  readonly addresses: readonly string[];
  readonly aliases?: readonly string[];
}

export interface Network extends Stored {
  readonly id: NetworkId;
  readonly spec: NetworkSpec;
  /** VXLAN id. Absent until allocated, and for node-local networks. */
  readonly vni?: number;
  /** The allocated subnet and gateway. */
  readonly ipam?: readonly IpamConfig[];
  readonly pendingDelete?: boolean;
  /** Present for encrypted networks. */
  readonly encryption?: NetworkEncryption;
}

/** A secret or config: named data that tasks receive as a file. */
export interface SecretOrConfig extends Stored {
  readonly id: SecretOrConfigId;
  readonly spec: SecretOrConfigSpec;
}

/** A container outside services (`docker run`) on an attachable network. */
export interface ContainerAttachment extends Stored {
  readonly id: AttachmentId;
  readonly networkId: NetworkId;
  readonly nodeId: NodeId;
  /** DNS names; the container name comes first. */
  readonly names: readonly string[];
  /** The address that the user chose, without prefix length. */
  readonly requestedAddress?: string;
  /** CIDR. Absent until allocated. */
  readonly address?: string;
  /** For the follower of a database's log: the server's service. The follower ends with its task, so it keeps no network in use. */
  readonly serviceId?: ServiceId;
}
