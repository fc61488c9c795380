import type { BodyShape, FieldType } from '../body-shape.ts';

function all(kind: FieldType, ...fields: readonly string[]): BodyShape {
  return Object.fromEntries(fields.map((field) => [field, kind]));
}

const HEALTH: BodyShape = {
  Test: 'strings',
  ...all('number', 'Interval', 'Timeout', 'StartPeriod', 'StartInterval', 'Retries'),
};

const MOUNT: BodyShape = {
  ...all('string', 'Type', 'Source', 'Target', 'Consistency'),
  ReadOnly: 'boolean',
  BindOptions: {
    Propagation: 'string',
    ...all('boolean', 'NonRecursive', 'CreateMountpoint', 'ReadOnlyNonRecursive', 'ReadOnlyForceRecursive'),
  },
  VolumeOptions: {
    NoCopy: 'boolean',
    Labels: 'map',
    Subpath: 'string',
    DriverConfig: { Name: 'string', Options: 'map' },
  },
  ImageOptions: { Subpath: 'string' },
  TmpfsOptions: { SizeBytes: 'number', Mode: 'number', Options: ['list', 'strings'] },
};

const DEVICE: BodyShape = all('string', 'PathOnHost', 'PathInContainer', 'CgroupPermissions');
const DEVICE_REQUEST: BodyShape = {
  Driver: 'string',
  Count: 'number',
  DeviceIDs: 'strings',
  Capabilities: ['list', 'strings'],
  Options: 'map',
};
const ULIMIT: BodyShape = { Name: 'string', ...all('number', 'Hard', 'Soft') };
const THROTTLE: BodyShape = { Path: 'string', Rate: 'number' };

export const HOST_CONFIG: BodyShape = {
  ...all('string', 'ContainerIDFile', 'NetworkMode', 'VolumeDriver', 'CgroupnsMode', 'IpcMode', 'Cgroup'),
  ...all('string', 'PidMode', 'UTSMode', 'UsernsMode', 'Runtime', 'Isolation', 'CgroupParent'),
  ...all('string', 'CpusetCpus', 'CpusetMems'),
  ...all(
    'boolean',
    'AutoRemove',
    'Privileged',
    'PublishAllPorts',
    'ReadonlyRootfs',
    'Init',
    'OomKillDisable',
  ),
  ...all('number', 'OomScoreAdj', 'ShmSize', 'CpuShares', 'Memory', 'NanoCpus', 'BlkioWeight', 'PidsLimit'),
  ...all('number', 'CpuPeriod', 'CpuQuota', 'CpuRealtimePeriod', 'CpuRealtimeRuntime'),
  ...all('number', 'MemoryReservation', 'MemorySwap', 'MemorySwappiness', 'Umask'),
  ...all('strings', 'Binds', 'VolumesFrom', 'Dns', 'DnsOptions', 'DnsSearch', 'ExtraHosts', 'GroupAdd'),
  ...all('strings', 'Links', 'SecurityOpt', 'MaskedPaths', 'ReadonlyPaths', 'DeviceCgroupRules'),
  ...all('words', 'CapAdd', 'CapDrop'),
  ...all('map', 'Annotations', 'StorageOpt', 'Tmpfs', 'Sysctls'),
  Mounts: ['list', MOUNT],
  Devices: ['list', DEVICE],
  DeviceRequests: ['list', DEVICE_REQUEST],
  Ulimits: ['list', ULIMIT],
  BlkioWeightDevice: ['list', { Path: 'string', Weight: 'number' }],
  ...all(
    ['list', THROTTLE],
    'BlkioDeviceReadBps',
    'BlkioDeviceWriteBps',
    'BlkioDeviceReadIOps',
    'BlkioDeviceWriteIOps',
  ),
  PortBindings: ['map', ['list', all('string', 'HostIp', 'HostPort')]],
  ConsoleSize: 'numbers',
  LogConfig: { Type: 'string', Config: 'map' },
  RestartPolicy: { Name: 'string', MaximumRetryCount: 'number' },
};

/** A container's settings for one network. */
const ENDPOINT: BodyShape = {
  IPAMConfig: { ...all('string', 'IPv4Address', 'IPv6Address'), LinkLocalIPs: 'strings' },
  ...all('strings', 'Links', 'Aliases'),
  MacAddress: 'string',
  DriverOpts: 'map',
  GwPriority: 'number',
};

/** The body of POST /containers/create. */
export const CONTAINER: BodyShape = {
  ...all('string', 'Hostname', 'Domainname', 'User', 'Image', 'WorkingDir', 'MacAddress', 'StopSignal'),
  ...all('boolean', 'AttachStdin', 'AttachStdout', 'AttachStderr', 'Tty', 'OpenStdin', 'StdinOnce'),
  ...all('boolean', 'ArgsEscaped', 'NetworkDisabled'),
  ...all('strings', 'Env', 'OnBuild'),
  ...all('words', 'Cmd', 'Entrypoint', 'Shell'),
  ...all('object', 'ExposedPorts', 'Volumes'),
  StopTimeout: 'number',
  Labels: 'map',
  Healthcheck: HEALTH,
  HostConfig: HOST_CONFIG,
  NetworkingConfig: { EndpointsConfig: ['map', ENDPOINT] },
};

/** The body of POST /containers/{id}/exec. */
export const EXEC: BodyShape = {
  ...all('string', 'User', 'WorkingDir', 'DetachKeys'),
  ...all('boolean', 'AttachStdin', 'AttachStdout', 'AttachStderr', 'Tty', 'Privileged'),
  Env: 'strings',
  Cmd: 'words',
  ConsoleSize: 'numbers',
};

/** The body of POST /exec/{id}/start. */
export const EXEC_START: BodyShape = { ...all('boolean', 'Detach', 'Tty'), ConsoleSize: 'numbers' };

/** The body of POST /networks/create. */
export const NETWORK: BodyShape = {
  ...all('string', 'Name', 'Driver', 'Scope'),
  ...all('boolean', 'Internal', 'Attachable', 'Ingress', 'EnableIPv4', 'EnableIPv6', 'ConfigOnly'),
  ...all('map', 'Options', 'Labels'),
  ConfigFrom: { Network: 'string' },
  IPAM: {
    Driver: 'string',
    Options: 'map',
    Config: ['list', { ...all('string', 'Subnet', 'IPRange', 'Gateway'), AuxiliaryAddresses: 'map' }],
  },
};

/** The body of POST /networks/{id}/connect and disconnect. */
export const NETWORK_MEMBER: BodyShape = { Container: 'string', Force: 'boolean', EndpointConfig: ENDPOINT };

/** The body of POST /volumes/create. */
export const VOLUME: BodyShape = {
  ...all('string', 'Name', 'Driver'),
  ...all('map', 'DriverOpts', 'Labels'),
  ClusterVolumeSpec: 'object',
};
