import { InvalidArgumentError } from 'commander';
import { isCdiName } from '#proto/types/cdi-names.ts';
import { parseKeyValues } from './context.ts';
import { mountOf } from './mount-option.ts';
import { parseFields, parseFileMode } from './option-values.ts';
import { withSettingOptions } from './service/setting-options.ts';

export interface ApiService {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: ApiServiceSpec;
  readonly Endpoint?: { readonly Ports?: readonly ApiPort[] };
  readonly ServiceStatus?: {
    readonly RunningTasks: number;
    readonly DesiredTasks: number;
    readonly CompletedTasks?: number;
  };
  readonly UpdateStatus?: { readonly State: string; readonly Message: string };
}

export interface ApiServiceSpec {
  readonly Name: string;
  readonly Labels?: Record<string, string>;
  readonly TaskTemplate: { readonly ContainerSpec: Record<string, unknown> & { readonly Image: string } };
  readonly EndpointSpec?: { readonly Ports?: readonly Partial<ApiPort>[] };
  readonly Mode: {
    readonly Replicated?: { readonly Replicas: number };
    readonly Global?: object;
    readonly ReplicatedJob?: { readonly MaxConcurrent: number; readonly TotalCompletions: number };
    readonly GlobalJob?: object;
  };
}

export interface ApiPort {
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort: number;
  readonly PublishMode: string;
}

/** The options of `shoal service create`. */
export interface CreateOpts {
  readonly name?: string;
  readonly replicas?: number;
  readonly mode: string;
  readonly maxConcurrent?: number;
  readonly publish: readonly string[];
  readonly network: readonly string[];
  readonly env: readonly string[];
  readonly label: readonly string[];
  readonly constraint: readonly string[];
  readonly mount: readonly string[];
  readonly secret: readonly string[];
  readonly config: readonly string[];
  readonly limitCpu?: number;
  readonly limitMemory?: number;
  readonly reserveCpu?: number;
  readonly reserveMemory?: number;
  readonly genericResource: readonly string[];
  readonly privileged: boolean;
  readonly device: readonly string[];
  readonly shmSize?: number;
  readonly pid?: string;
  readonly ipc?: string;
  readonly securityOpt: readonly string[];
}

/** Returns the id of the secret or config with this name. */
export type SecretOrConfigIds = (kind: 'secret' | 'config', name: string) => string;

/** Converts the options to a service spec of the Engine API. */
export function specOf(
  image: string,
  args: readonly string[],
  opts: CreateOpts,
  idOf: SecretOrConfigIds,
): object {
  return {
    Name: opts.name,
    Labels: withSettingOptions(parseKeyValues(opts.label), opts),
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Args: args,
        Env: opts.env,
        Mounts: opts.mount.map(mountOf),
        Secrets: opts.secret.map((value) => referenceOf('secret', value, idOf)),
        Configs: opts.config.map((value) => referenceOf('config', value, idOf)),
        Privileged: opts.privileged,
        Devices: opts.device.map(deviceOf),
        ShmSize: opts.shmSize,
        PidMode: opts.pid,
        IpcMode: opts.ipc,
        SecurityOpt: opts.securityOpt,
      },
      Networks: opts.network.map((Target) => ({ Target })),
      Placement: { Constraints: opts.constraint },
      Resources: {
        Limits: { NanoCPUs: opts.limitCpu, MemoryBytes: opts.limitMemory },
        Reservations: {
          NanoCPUs: opts.reserveCpu,
          MemoryBytes: opts.reserveMemory,
          GenericResources: opts.genericResource.map(genericOf),
        },
      },
    },
    Mode: modeOf(opts),
    EndpointSpec: { Ports: opts.publish.map(portOf) },
  };
}

export const NOT_GLOBAL =
  'replicas can only be used with replicated mode: a global service has a task on each node';

function modeOf({ mode, replicas, maxConcurrent }: CreateOpts): object {
  if (mode.startsWith('global') && replicas !== undefined) throw new Error(NOT_GLOBAL);
  if (mode !== 'replicated-job' && maxConcurrent !== undefined)
    throw new Error('max-concurrent can only be used with replicated-job mode');
  const count = replicas ?? 1;
  if (mode === 'global') return { Global: {} };
  if (mode === 'global-job') return { GlobalJob: {} };
  if (mode === 'replicated') return { Replicated: { Replicas: count } };
  return { ReplicatedJob: { MaxConcurrent: maxConcurrent ?? count, TotalCompletions: count } };
}

/** For example `8080:80/udp`. */
function portOf(text: string): object {
  const match = /^(\d+):(\d+)(?:\/(tcp|udp|sctp))?$/.exec(text);
  if (!match) throw new InvalidArgumentError(`invalid port ${text}: PUBLISHED:TARGET[/PROTOCOL] is expected`);
  const [, published, target, protocol] = match;
  return {
    PublishedPort: Number(published),
    TargetPort: Number(target),
    Protocol: protocol ?? 'tcp',
    PublishMode: 'ingress',
  };
}

const FILE_MODE = 0o444;

/** For example `source=key,target=/etc/key,uid=33,mode=0400`, or just the name. */
function referenceOf(kind: 'secret' | 'config', text: string, idOf: SecretOrConfigIds): object {
  const fields = new Map(text.includes('=') ? parseFields(text) : [['source', text]]);
  const { source, target, uid, gid, mode, ...others } = Object.fromEntries(fields);
  const [unknown] = Object.keys(others);
  if (!source || unknown !== undefined)
    throw new InvalidArgumentError(
      `invalid ${kind} ${text}: NAME, or source=NAME with target, uid, gid and mode is expected`,
    );
  const Mode = mode === undefined ? FILE_MODE : parseFileMode(mode);
  const File = { Name: target || source, UID: uid || '0', GID: gid || '0', Mode };
  const id = idOf(kind, source);
  return kind === 'secret'
    ? { SecretID: id, SecretName: source, File }
    : { ConfigID: id, ConfigName: source, File };
}

/** For example `/dev/fuse`, `/dev/fuse:/dev/f`, `/dev/fuse:/dev/f:rw` or `nvidia.com/gpu=0`. */
function deviceOf(text: string): object {
  const [host = '', second, third] = isCdiName(text) ? [text] : text.split(':');
  const isAccess = third === undefined && second !== undefined && /^[rwm]+$/.test(second);
  return {
    PathOnHost: host,
    PathInContainer: isAccess ? host : (second ?? host),
    CgroupPermissions: (isAccess ? second : third) ?? 'rwm',
  };
}

/** Parses a generic resource given as `KIND=COUNT`, such as `gpu=2`. */
function genericOf(text: string): object {
  const [, kind, count] = /^([^=]+)=(\d+)$/.exec(text) ?? [];
  if (kind === undefined)
    throw new InvalidArgumentError(`invalid generic resource ${text}: KIND=COUNT is expected, such as gpu=1`);
  return { DiscreteResourceSpec: { Kind: kind, Value: Number(count) } };
}
