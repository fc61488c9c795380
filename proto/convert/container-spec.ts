import type * as wire from '../gen/shoal.ts';
import { VOLUME_SETTINGS } from '../types/settings/volume-table.ts';
import type {
  ContainerSpec,
  DeviceMapping,
  DnsConfig,
  Healthcheck,
  Mount,
  MountType,
  Privileges,
  RegistryAuth,
  SelinuxContext,
  Ulimit,
} from '../types/specs.ts';
import { secretOrConfigReferences } from './secret-or-config.ts';
import {
  flag,
  int64,
  messageConverter,
  optional,
  optionalList,
  optionalTextList,
  since,
  text,
  textMap,
  uint32,
  uint64,
  word,
} from './shape.ts';

type Options<T, Key extends keyof T> = NonNullable<T[Key]>;

const bind = messageConverter<Options<Mount, 'bind'>, wire.MountBind>('bind options', {
  propagation: optional(text),
  nonRecursive: optional(flag),
  createMountpoint: optional(flag),
  readOnlyNonRecursive: optional(flag),
  readOnlyForceRecursive: optional(flag),
});

const volumeDriver = messageConverter<Options<Options<Mount, 'volume'>, 'driver'>, wire.MountVolumeDriver>(
  'volume driver',
  { name: optional(text), options: optional(textMap) },
);

/** An older node would run the database without following its log. */
const volumeLabels = since(
  { release: '0.7.0', what: 'the log of a database' },
  textMap,
  (labels) => VOLUME_SETTINGS.database.label in labels,
);

const volume = messageConverter<Options<Mount, 'volume'>, wire.MountVolume>('volume options', {
  noCopy: optional(flag),
  labels: optional(volumeLabels),
  subpath: optional(text),
  driver: optional(volumeDriver),
});

const tmpfs = messageConverter<Options<Mount, 'tmpfs'>, wire.MountTmpfs>('tmpfs options', {
  sizeBytes: optional(int64),
  mode: optional(uint32),
  options: optional(optionalList(optionalTextList)),
});

const image = messageConverter<Options<Mount, 'image'>, wire.MountImage>('image options', {
  subpath: optional(text),
});

const mountType = word<MountType>('mount type', {
  bind: true,
  volume: true,
  tmpfs: true,
  image: true,
  cluster: true,
  npipe: true,
});

const mount = messageConverter<Mount, wire.Mount>('mount', {
  type: mountType,
  source: optional(text),
  target: text,
  readOnly: optional(flag),
  consistency: optional(text),
  bind: optional(bind),
  volume: optional(volume),
  tmpfs: optional(tmpfs),
  image: optional(image),
  clusterOptions: optional(flag),
});

const seccomp = messageConverter<Options<Privileges, 'seccomp'>, wire.PrivilegesSeccomp>('seccomp', {
  mode: text,
  profile: optional(text),
});

const apparmor = messageConverter<Options<Privileges, 'apparmor'>, wire.PrivilegesApparmor>('apparmor', {
  mode: text,
});

const selinuxContext = messageConverter<SelinuxContext, wire.PrivilegesSelinuxContext>('SELinux context', {
  disable: flag,
  user: text,
  role: text,
  type: text,
  level: text,
});

const privileges = messageConverter<Privileges, wire.Privileges>('privileges', {
  noNewPrivileges: optional(flag),
  seccomp: optional(seccomp),
  apparmor: optional(apparmor),
  selinuxContext: optional(selinuxContext),
});

const healthcheck = messageConverter<Healthcheck, wire.Healthcheck>('healthcheck', {
  test: optional(optionalTextList),
  intervalNs: optional(int64),
  timeoutNs: optional(int64),
  startPeriodNs: optional(int64),
  startIntervalNs: optional(int64),
  retries: optional(uint64),
});

const dns = messageConverter<DnsConfig, wire.DnsConfig>('DNS config', {
  nameservers: optional(optionalTextList),
  search: optional(optionalTextList),
  options: optional(optionalTextList),
});

const ulimit = messageConverter<Ulimit, wire.Ulimit>('ulimit', { name: text, hard: int64, soft: int64 });

const device = messageConverter<DeviceMapping, wire.DeviceMapping>('device', {
  pathOnHost: text,
  pathInContainer: optional(text),
  cgroupPermissions: optional(text),
});

export const registryAuth = messageConverter<RegistryAuth, wire.RegistryAuth>('registry credentials', {
  username: optional(text),
  password: optional(text),
  identitytoken: optional(text),
  registrytoken: optional(text),
  serveraddress: optional(text),
});

export const containerSpec = messageConverter<ContainerSpec, wire.ContainerSpec>('container spec', {
  image: text,
  labels: optional(textMap),
  command: optional(optionalTextList),
  args: optional(optionalTextList),
  hostname: optional(text),
  env: optional(optionalTextList),
  dir: optional(text),
  user: optional(text),
  groups: optional(optionalTextList),
  privileges: optional(privileges),
  init: optional(flag),
  stopSignal: optional(text),
  tty: optional(flag),
  openStdin: optional(flag),
  readOnly: optional(flag),
  mounts: optional(optionalList(mount)),
  stopGracePeriodNs: optional(int64),
  healthcheck: optional(healthcheck),
  hosts: optional(optionalTextList),
  dns: optional(dns),
  isolation: optional(text),
  sysctls: optional(textMap),
  capabilityAdd: optional(optionalTextList),
  capabilityDrop: optional(optionalTextList),
  ulimits: optional(optionalList(ulimit)),
  oomScoreAdj: optional(int64),
  privileged: optional(flag),
  devices: optional(optionalList(device)),
  deviceCgroupRules: optional(optionalTextList),
  shmSize: optional(int64),
  pidMode: optional(text),
  ipcMode: optional(text),
  securityOpt: optional(optionalTextList),
  cgroupnsMode: optional(text),
  umask: optional(since({ release: '0.7.0', what: 'the umask of a service' }, uint32)),
  registryAuth: optional(registryAuth),
  secrets: optional(secretOrConfigReferences),
  configs: optional(secretOrConfigReferences),
});
