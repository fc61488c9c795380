import type { LabelMap } from '../types/specs.ts';
import type { NodeAvailability, NodeRole, NodeState, Reachability, UpdateState } from '../types/states.ts';
import type { Idleness } from './observing.ts';

/* The objects and routes of Docker's API, as far as Shoal's clients read them. Docker's own description has all fields. */

export type Json = Readonly<Record<string, unknown>>;
type List<Item> = readonly Item[] | null;

interface Meta {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
}

export interface NodeJson extends Meta {
  readonly Spec: {
    readonly Role: NodeRole;
    readonly Availability: NodeAvailability;
    readonly Labels?: LabelMap;
  };
  /** Its parts are empty until the node has described itself. */
  readonly Description: {
    readonly Hostname?: string;
    readonly Platform: { readonly OS?: string; readonly Architecture?: string };
    readonly Resources?: Json;
    readonly Engine: { readonly EngineVersion?: string; readonly Labels?: LabelMap };
    readonly TLSInfo?: object;
  };
  readonly Status: { readonly State: NodeState; readonly Addr?: string };
  readonly ManagerStatus?: {
    readonly Leader?: boolean;
    readonly Reachability: Reachability;
    readonly Addr: string;
  };
}

export interface ServiceJson extends Meta {
  readonly Spec: ServiceSpecJson;
  readonly PreviousSpec?: ServiceSpecJson;
  readonly Endpoint: {
    readonly Spec?: unknown;
    readonly Ports?: readonly PublishedPortJson[];
    readonly VirtualIPs?: readonly { readonly NetworkID: string; readonly Addr: string }[];
  };
  readonly UpdateStatus?: {
    readonly State: UpdateState;
    readonly StartedAt: string;
    readonly Message: string;
  };
  /** Only in lists, with `status=true`. */
  readonly ServiceStatus?: {
    readonly RunningTasks: number;
    readonly DesiredTasks: number;
    readonly CompletedTasks: number;
  };
  readonly JobStatus?: { readonly JobIteration: { readonly Index: number } };
  readonly Asleep?: true;
  /** By `shoal stop`. */
  readonly Stopped?: true;
  readonly Idle?: Idleness;
}

export interface ServiceSpecJson {
  readonly Name: string;
  readonly Labels?: LabelMap;
  readonly Mode: {
    readonly Replicated?: { readonly Replicas: number };
    readonly Global?: object;
    readonly ReplicatedJob?: { readonly MaxConcurrent: number; readonly TotalCompletions: number };
    readonly GlobalJob?: object;
  };
  readonly TaskTemplate: TaskSpecJson;
  readonly EndpointSpec?: { readonly Mode?: string; readonly Ports?: readonly PublishedPortJson[] };
}

interface TaskSpecJson {
  readonly ContainerSpec: ContainerSpecJson;
  readonly ForceUpdate?: number;
  readonly Networks?: readonly { readonly Target: string }[];
  readonly Placement?: { readonly Constraints?: readonly string[] };
  readonly Resources?: { readonly Limits?: ResourcesJson; readonly Reservations?: ResourcesJson };
}

export interface ContainerSpecJson {
  readonly Image: string;
  readonly Command?: readonly string[];
  readonly Args?: readonly string[];
  readonly Env?: readonly string[];
  readonly Mounts?: readonly MountJson[];
  readonly Secrets?: readonly (FileReferenceJson & { readonly SecretName: string })[];
  readonly Configs?: readonly (FileReferenceJson & { readonly ConfigName: string })[];
}

export interface FileReferenceJson {
  readonly File?: { readonly Name: string };
  /** Set by `shoal deploy`. If the project's file is writable or private, a task gets this owner and mode. */
  readonly Origin?: {
    readonly UID: number;
    readonly GID: number;
    readonly Mode: number;
    readonly Writable?: boolean;
  };
}

export interface MountJson {
  readonly Type: string;
  readonly Source?: string;
  readonly Target: string;
  readonly ReadOnly?: boolean;
  readonly VolumeOptions?: { readonly Subpath?: string; readonly Labels?: LabelMap };
}

export interface ResourcesJson {
  readonly NanoCPUs?: number;
  readonly MemoryBytes?: number;
}

export interface PublishedPortJson {
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort?: number;
  readonly PublishMode?: string;
}

export interface TaskJson extends Meta {
  readonly ServiceID: string;
  readonly Slot?: number;
  readonly NodeID?: string;
  readonly Labels: LabelMap;
  readonly Spec: TaskSpecJson;
  readonly DesiredState: string;
  readonly Status: {
    readonly Timestamp: string;
    readonly State: string;
    readonly Message: string;
    readonly Err?: string;
    readonly ContainerStatus?: {
      readonly ContainerID: string;
      readonly PID: number;
      readonly ExitCode: number;
    };
    readonly PortStatus: Json;
  };
  /** Only in Shoal: the task has changed a bound file of its project, which keeps its replica on the node. */
  readonly HasWrittenFiles?: true;
  /** Only in Shoal, for a service with `shoal.traffic.check`: whether the task gets the service's connections. */
  readonly GetsTraffic?: boolean;
  readonly JobIteration?: { readonly Index: number };
  readonly NetworksAttachments?: readonly {
    readonly Network: { readonly ID: string };
    readonly Addresses?: readonly string[];
  }[];
  readonly Volumes: null;
}

export interface SecretOrConfigJson extends Meta {
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: LabelMap | null;
    readonly Data?: string;
    readonly Templating?: { readonly Name: string } | null;
    readonly Driver?: { readonly Name: string } | null;
  };
}

export interface NetworkJson {
  readonly Id: string;
  readonly Name: string;
  readonly Driver: string;
  readonly Scope: string;
  readonly EnableIPv4?: boolean;
  readonly EnableIPv6?: boolean;
  readonly Internal?: boolean;
  readonly Attachable?: boolean;
  readonly Labels?: LabelMap | null;
  readonly Options?: LabelMap | null;
  readonly IPAM?: {
    readonly Driver?: string;
    readonly Config?: List<{ readonly Subnet?: string; readonly Gateway?: string }>;
  };
}

export interface VolumeJson {
  readonly Name: string;
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly Scope?: string;
  readonly Labels?: LabelMap | null;
  readonly Options?: LabelMap | null;
}

export interface ImageJson {
  readonly Id: string;
  readonly RepoTags?: List<string>;
  readonly RepoDigests?: List<string>;
  readonly Created: number;
  readonly Size: number;
}

export interface ListedContainerJson {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly Image: string;
  readonly Command: string;
  readonly Created: number;
  readonly Status: string;
  readonly Labels?: LabelMap | null;
  readonly Mounts: readonly {
    readonly Type?: string;
    readonly Name?: string;
    readonly Source?: string;
    readonly Destination: string;
    readonly RW?: boolean;
  }[];
}

interface InfoJson {
  readonly ID: string;
  readonly Name: string;
  readonly ServerVersion: string;
  readonly DockerRootDir?: string;
  readonly SecurityOptions?: List<string>;
  readonly Conditions?: readonly { readonly Kind: string; readonly Message: string }[];
  readonly Swarm: {
    readonly NodeID: string;
    readonly NodeAddr: string;
    readonly LocalNodeState: string;
    readonly ControlAvailable: boolean;
    readonly RemoteManagers?: List<{ readonly NodeID: string; readonly Addr: string }>;
  };
}

interface SwarmJson extends Meta {
  readonly Spec: { readonly Labels?: LabelMap };
  readonly JoinTokens: { readonly Worker: string; readonly Manager: string };
  readonly DefaultAddrPool?: List<string>;
  readonly SubnetSize?: number;
  readonly DataPathPort: number;
}

export interface EventJson {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly Attributes: LabelMap };
  readonly time: number;
}

export interface CreatedJson {
  readonly ID: string;
  readonly Warnings?: List<string>;
}

interface Filtered {
  readonly filters?: Readonly<Record<string, readonly string[]>>;
}

type Listing<Item, Query = unknown> = { query: Filtered & Query; reply: readonly Item[] };
type Update = { query: { version: number }; body: object };
type Progress = { query: Json; takes: 'application/x-tar'; lines: { readonly error?: string } };
type Nothing = Record<never, never>;

type OfFiles<Kind extends string> = Record<`GET /${Kind}`, Listing<SecretOrConfigJson>> &
  Record<`GET /${Kind}/{id}`, { reply: SecretOrConfigJson }> &
  Record<`POST /${Kind}/create`, { body: object; reply: CreatedJson }> &
  Record<`DELETE /${Kind}/{id}`, Nothing>;

export interface DockerShapes extends OfFiles<'secrets' | 'configs'> {
  'GET /_ping': { streams: 'text/plain' };
  'GET /info': { reply: InfoJson };
  'GET /version': { reply: Json };
  'GET /events': { query: Filtered & { since?: string; until?: string }; lines: EventJson };
  'GET /swarm': { reply: SwarmJson };
  'POST /swarm/init': { body: object; reply: string };
  'POST /swarm/join': { body: object };
  'POST /swarm/leave': { query: { force?: boolean } };
  'POST /swarm/update': Update;
  'GET /nodes': Listing<NodeJson>;
  'GET /nodes/{id}': { reply: NodeJson };
  'POST /nodes/{id}/update': Update;
  'DELETE /nodes/{id}': { query: { force?: boolean } };
  'GET /services': Listing<ServiceJson, { status?: boolean }>;
  'GET /services/{id}': { reply: ServiceJson };
  'POST /services/create': { query: { resolveImage?: string }; body: object; reply: CreatedJson };
  'POST /services/{id}/update': Update & {
    query: { registryAuthFrom?: string; rollback?: string; resolveImage?: string };
    reply: Pick<CreatedJson, 'Warnings'>;
  };
  'DELETE /services/{id}': Nothing;
  'GET /tasks': Listing<TaskJson>;
  'GET /tasks/{id}': { reply: TaskJson };
  'GET /tasks/{id}/logs': { query: Json; streams: 'application/vnd.docker.multiplexed-stream' };
  'GET /networks': Listing<NetworkJson>;
  'GET /networks/{id}': { query: { scope?: 'swarm' }; reply: NetworkJson };
  'POST /networks/create': { body: object; reply: { readonly Id: string } };
  'DELETE /networks/{id}': Nothing;
  'GET /volumes': { reply: { readonly Volumes: List<VolumeJson> } };
  'POST /volumes/create': { body: object; reply: VolumeJson };
  'GET /images/json': Listing<ImageJson>;
  'GET /images/get': { query: { names: string | readonly string[] }; streams: 'application/x-tar' };
  'POST /images/load': Progress;
  'POST /build': Progress;
  'GET /distribution/{name*}/json': { reply: Json };
  'GET /containers/json': Listing<ListedContainerJson, { all?: boolean }>;
  'GET /containers/{id}/json': { reply: { readonly Id: string } };
  'POST /containers/create': { query: { name: string }; body: object };
  'POST /containers/{id}/start': Nothing;
  'POST /containers/{id}/exec': { body: object; reply: { readonly Id: string } };
  'GET /containers/{id}/archive': { query: { path: string }; streams: 'application/x-tar' };
  'HEAD /containers/{id}/archive': { query: { path: string } };
  'PUT /containers/{id}/archive': {
    query: { path: string; noOverwriteDirNonDir?: boolean; copyUIDGID?: boolean };
    takes: 'application/x-tar';
  };
  'POST /exec/{id}/start': { body: object; streams: 'tcp' };
  'POST /containers/{id}/attach': {
    query: { stream: boolean; stdin: boolean; stdout: boolean; stderr: boolean; detachKeys: string };
  };
  'POST /containers/{id}/resize': { query: { h: number; w: number } };
  'POST /exec/{id}/resize': { query: { h: number; w: number } };
  'GET /exec/{id}/json': { reply: { readonly ExitCode: number | null } };
}
