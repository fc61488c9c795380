import type { NetworkEncryption } from './encryption.ts';
import type { AttachmentId, NetworkId, NodeId, SecretOrConfigId, ServiceId, TaskId } from './ids.ts';
import type { IngressSettings } from './ingress/state.ts';
import type { TaskLifecycle } from './lifecycle.ts';
import type { Endpoint, NetworkAttachment, Revision } from './objects.ts';
import type { ClusterReach, NetworkRules, Reach } from './reach.ts';
import type { LoopbackPort } from './settings/loopback-ports.ts';
import type { LabelMap, NetworkSpec } from './specs.ts';
import type { DesiredState, TaskState } from './states.ts';
import type { AssignedVolume } from './volumes/assigned.ts';
import type { WireguardSettings } from './wireguard.ts';

/*
 * The assignments that a manager sends to a node (message Assignments in dispatcher.proto): its tasks, and the network state
 * that it needs. `NodeAssignments` is the complete state, `AssignmentDiff` a change.
 */

export interface NodeSelf {
  readonly nodeId: NodeId;
  /** CIDR that contains the mesh addresses of all nodes. */
  readonly meshPool: string;
  /** 0 until allocated; until then the node has no overlay networking. */
  readonly meshIndex: number;
  readonly dataPathPort: number;
  readonly labels?: LabelMap;
  /** Present while the cluster has HTTP routes and this node serves them. */
  readonly ingress?: IngressSettings;
  readonly wireguard?: WireguardSettings;
  /** The node reboots if this is the id of its current boot. */
  readonly endsBoot?: string;
  readonly reach?: ClusterReach;
}

export interface AssignedTask {
  readonly id: TaskId;
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly slot: number;
  readonly desired: DesiredState;
  /** The state stored by the managers. The agent's own state is the same or newer. */
  readonly state: TaskState;
  readonly networks: readonly NetworkAttachment[];
  readonly leavingVersion?: number;
  /** How long the leaving task waits for open connections; absent for the agent's default. */
  readonly drainMs?: number;
  /** The HTTP routes that send requests to the task; port 0 stands for the image's port. Absent without such routes. */
  readonly routePorts?: readonly RoutePort[];
  /** The project of the task's service; absent for the default project. */
  readonly project?: string;
  /** See access/project-id.ts; absent for the default project. Counts only when the task's container is created. */
  readonly projectId?: string;
  /** The task in whose namespaces this one runs. */
  readonly joinedTaskId?: TaskId;
  /**
   * The label `shoal.hook.pre-stop` as it applies to the task now. If absent, as after the removal of the service, the last
   * value stays; at first that of the task's revision.
   */
  readonly preStop?: string;
  /** The task continues with the data of one that was healthy. Counts only when its container is created. */
  readonly replacesHealthy?: boolean;
  /** Counts only when the task's container is started. */
  readonly predecessor?: Predecessor;
  /** The host name of the task's slot. Counts only when its container is created. */
  readonly hostname?: string;
  /** The value of `.Node.Hostname` in the task's templates; absent for the node's present name. */
  readonly nodeHostname?: string;
  /** Absent for Docker's priority. Counts only when the task's container is created. */
  readonly qosClass?: QosClass;
  /** By a mount's target: the version on its volume, if that is not the revision's. Counts only when the task's container is created. */
  readonly newerFiles?: Readonly<Record<string, string>>;
  /** The targets of the mounts whose version a rollback has set (`VolumeFiles.isRestored`). Counts only then, too. */
  readonly restoredFiles?: readonly string[];
  /** No node balances to the task any more: it may stop. */
  readonly released: boolean;
  /** Absent for Swarm's rules. */
  readonly lifecycle?: TaskLifecycle;
  /** If absent, as after the removal of the service, the last value stays. */
  readonly reach?: Reach;
}

/** The earlier task of a slot whose container has files for the next. Writable bound files always pass on. */
export interface Predecessor {
  readonly taskId: TaskId;
  /** The new task keeps the writable layer. */
  readonly isRestart?: boolean;
  /** The paths at which the data comes from an anonymous volume, or returns to one. */
  readonly volumePaths?: readonly string[];
  /** The name of the predecessor's node, if the predecessor has changed bound files. */
  readonly writtenFilesOn?: string;
}

/** The classes of tasks that yield to others: those without data, and those of a stack that expires. */
export type QosClass = 'stateless' | 'expiring';

/** The addresses of another node, for overlay traffic and for fetching images. */
export interface NetworkPeer {
  readonly nodeId: NodeId;
  readonly meshIndex: number;
  readonly dataPathAddr: string;
  readonly addresses: readonly string[];
  /** host:port of the service that provides images and logs to other nodes. */
  readonly peerAddr: string;
  readonly up: boolean;
  /** See NodeDescription. */
  readonly espSession?: string;
  readonly wireguardKey?: string;
  /** It passes packets on between nodes whose tunnels cannot meet. */
  readonly isRelay?: boolean;
  /** The TCP ports at which it serves HTTP routes, if it does. */
  readonly routePorts?: readonly string[];
}

export interface NetworkInfo {
  readonly id: NetworkId;
  readonly name: string;
  /** `overlay`, or a node-local driver: `bridge`, `host`, `null`. */
  readonly driver: string;
  readonly vni: number;
  /** CIDR; empty for node-local drivers. */
  readonly subnet: string;
  /** Address of the network's router, the same on every node. */
  readonly gateway: string;
  readonly internal: boolean;
  readonly attachable: boolean;
  readonly options?: LabelMap;
  readonly labels?: LabelMap;
  /** Present for encrypted networks. */
  readonly encryption?: NetworkEncryption;
  /**
   * IPv6 subnet, CIDR; absent without IPv6. Containers, virtual IPs and the gateway have the same offset in it as in the
   * IPv4 subnet (dual-stack.ts).
   */
  readonly subnet6?: string;
  /** Present if each node with a task on the network creates a bridge or macvlan network of its own from this spec. */
  readonly perNode?: NetworkSpec;
}

/** Version of the PROXY protocol: text or binary. */
export type ProxyVersion = 'v1' | 'v2';

/** The virtual IPs and published ports of a service, and how nodes choose its tasks (settings/table.ts). */
export interface ServiceInfo {
  readonly id: ServiceId;
  readonly name: string;
  readonly endpoint: Endpoint;
  readonly clientAffinity?: boolean;
  readonly preferLocal?: boolean;
  readonly proxyProtocol?: ProxyVersion;
  /** The labels that define the service's HTTP routes and its canaries' share of requests; absent without routes. */
  readonly routeLabels?: LabelMap;
  /** If two services have the same route, port or alias, the older one gets the requests. */
  readonly createdAtMs?: number;
  /** The service has the label `shoal.names=compose`. */
  readonly hasComposeNames?: boolean;
  readonly loopbackPorts?: readonly LoopbackPort[];
  readonly stack?: string;
  /** The name of the service whose one-off task this is. The task resolves names as that service's tasks do. */
  readonly oneOffOf?: string;
  readonly names?: readonly ServiceNames[];
  /** The service is removed, and its tasks are stopping. */
  readonly isRemoved?: boolean;
  /** `Reach.service` of its tasks, if that is not `name`. */
  readonly countsAs?: string;
  readonly rules?: NetworkRules;
}

/** The DNS names of a service on one network that hold even while it has no task. */
export interface ServiceNames {
  readonly networkId: NetworkId;
  readonly aliases: readonly string[];
  /** Only the service's own stack resolves the aliases. */
  readonly arePrivate: boolean;
  /** Names that belong to the service's stack although they may have no address, so that no other stack answers for them. */
  readonly reserved: readonly string[];
}

/** `starting`: the task's container was started or is about to be, and is not yet healthy. */
export type StartPhase = 'preparing' | 'starting';

/** The id of a task, or of the attachment of a container outside services. */
export type EndpointId = TaskId | AttachmentId;

/** The addresses under which other nodes reach a task, or a container outside services. */
export interface EndpointInfo {
  readonly taskId: EndpointId;
  /** Empty for a container outside services. */
  readonly serviceId: ServiceId;
  readonly nodeId: NodeId;
  /** Whether load balancing sends new connections to the task. A leaving task keeps its routes for existing ones. */
  readonly active: boolean;
  /**
   * The task was running when its node was marked down, and may still be alive. It gets new connections only if its service
   * has no active task.
   */
  readonly standby?: boolean;
  readonly networks: readonly NetworkAttachment[];
  /** First of the container's 16 mesh addresses; absent without published ports. */
  readonly meshAddr?: string;
  /** DNS names of the task: container name, hostname, short container id, and the names of its slot. */
  readonly names: readonly string[];
  /** 0 for tasks of global services; absent for a container outside services. */
  readonly slot?: number;
  /** Absent unless the task runs and its service has HTTP routes. */
  readonly routeTarget?: RouteTarget;
  /** Present until the task runs or is asked to stop, if its service has `hasComposeNames`. */
  readonly startPhase?: StartPhase;
  /** Connections that load balancing has sent to the task are reset at their next packet. */
  readonly isShut?: boolean;
  /** See `Reach.zone`. */
  readonly zone?: string;
  /** For the follower of a database's log: `Reach.service` of the server. */
  readonly countsAs?: string;
}

/** Where ingress nodes send the requests for a task. */
export interface RouteTarget {
  /** The address of the task's node if the task is in the host's network. Other tasks are reached by their mesh address. */
  readonly hostAddr?: string;
  /** Without the routes whose port is unknown. */
  readonly ports: readonly RoutePort[];
  readonly isCanary: boolean;
}

export interface RoutePort {
  /** The name of the route. */
  readonly route: string;
  readonly port: number;
}

/** A certificate with its key, or the content of a secret or config of HTTP routes. See ingress/files.ts for the keys. */
export interface IngressFile {
  readonly key: string;
  readonly text: string;
}

/** The content of a secret or config that tasks of the node use. Kept in memory only. */
export interface AssignedSecretOrConfig {
  readonly id: SecretOrConfigId;
  readonly data: Uint8Array;
  /** The data is a template. */
  readonly template: boolean;
}

/** The data plane that a node must have at one version. */
export interface NetworkState {
  readonly version: number;
  readonly self: NodeSelf;
  readonly peers: ReadonlyMap<NodeId, NetworkPeer>;
  readonly networks: ReadonlyMap<NetworkId, NetworkInfo>;
  readonly services: ReadonlyMap<ServiceId, ServiceInfo>;
  readonly endpoints: ReadonlyMap<EndpointId, EndpointInfo>;
}

/** The complete assignments of a node at one version. */
export interface NodeAssignments extends NetworkState {
  readonly tasks: ReadonlyMap<TaskId, AssignedTask>;
  /** Keyed by revisionKey(). */
  readonly revisions: ReadonlyMap<string, Revision>;
  readonly secretsAndConfigs: ReadonlyMap<SecretOrConfigId, AssignedSecretOrConfig>;
  /** Keyed by name. */
  readonly volumes: ReadonlyMap<string, AssignedVolume>;
  /** Empty unless `self` has `ingress`. */
  readonly ingressFiles: ReadonlyMap<string, IngressFile>;
}

/**
 * Changes since the version that the node has. A `put` replaces the row with the same key; removing a missing row has
 * no effect.
 */
export interface AssignmentDiff {
  /** The diff contains the complete state and replaces the old one. */
  readonly complete: boolean;
  /** Version that the node must have to apply the changes; 0 if complete. */
  readonly appliesTo: number;
  readonly version: number;
  /** Absent if unchanged. */
  readonly self?: NodeSelf;
  readonly putTasks: readonly AssignedTask[];
  readonly removeTasks: readonly TaskId[];
  readonly putRevisions: readonly Revision[];
  readonly removeRevisions: readonly RevisionKey[];
  /** Secrets and configs. `putFiles` and `removeFiles` are named as in the protobuf message. */
  readonly putFiles: readonly AssignedSecretOrConfig[];
  readonly removeFiles: readonly SecretOrConfigId[];
  readonly putPeers: readonly NetworkPeer[];
  readonly removePeers: readonly NodeId[];
  readonly putNetworks: readonly NetworkInfo[];
  readonly removeNetworks: readonly NetworkId[];
  readonly putServices: readonly ServiceInfo[];
  readonly removeServices: readonly ServiceId[];
  readonly putEndpoints: readonly EndpointInfo[];
  readonly removeEndpoints: readonly EndpointId[];
  readonly putVolumes: readonly AssignedVolume[];
  readonly removeVolumes: readonly string[];
  /** A node drops all ingress files when it gets a `self` without `ingress`. */
  readonly putIngressFiles: readonly IngressFile[];
  readonly removeIngressFiles: readonly string[];
}

/** A diff without rows. */
export const NO_CHANGES: AssignmentDiff = {
  complete: false,
  appliesTo: 0,
  version: 0,
  putTasks: [],
  removeTasks: [],
  putRevisions: [],
  removeRevisions: [],
  putFiles: [],
  removeFiles: [],
  putPeers: [],
  removePeers: [],
  putNetworks: [],
  removeNetworks: [],
  putServices: [],
  removeServices: [],
  putEndpoints: [],
  removeEndpoints: [],
  putVolumes: [],
  removeVolumes: [],
  putIngressFiles: [],
  removeIngressFiles: [],
};

export interface RevisionKey {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
}

/** Returns the key of a revision in `NodeAssignments.revisions`. */
export function revisionKey(serviceId: ServiceId, specVersion: number): string {
  return `${serviceId}/${specVersion}`;
}

/** Whether the diff changes the node's data plane, so that the node must acknowledge it once applied. */
export function changesDataPlane(diff: AssignmentDiff): boolean {
  const rows = [
    diff.putPeers,
    diff.removePeers,
    diff.putNetworks,
    diff.removeNetworks,
    diff.putServices,
    diff.removeServices,
    diff.putEndpoints,
    diff.removeEndpoints,
    diff.putIngressFiles,
    diff.removeIngressFiles,
  ];
  return diff.complete || diff.self !== undefined || rows.some(({ length }) => length > 0);
}
