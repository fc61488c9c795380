import { invalid } from '../../base/errors.ts';
import type { SecretOrConfigId } from '../../types/ids.ts';
import { sameValue } from '../../types/same-value.ts';
import type {
  ContainerSpec,
  DeviceMapping,
  Healthcheck,
  Mount,
  MountType,
  Privileges,
  SecretOrConfigReference,
  SelinuxContext,
  Ulimit,
} from '../../types/specs.ts';
import type { RequiredField } from './fields.ts';
import {
  absentEncodedAs,
  booleanField,
  countField,
  type Field,
  flagObject,
  givenBooleanField,
  givenIntegerField,
  integerField,
  listField,
  mappedField,
  objectField,
  textField,
  textListField,
  textMapField,
  withDefault,
} from './fields.ts';

type Options<Key extends keyof Mount> = NonNullable<Mount[Key]>;

const MOUNT_TYPES: readonly MountType[] = ['bind', 'volume', 'tmpfs', 'image', 'cluster', 'npipe'];

const mountType: RequiredField<MountType> = {
  decode(json, path) {
    const given = textField.decode(json, path) ?? 'bind';
    const type = MOUNT_TYPES.find((each) => each === given);
    if (type !== undefined) return type;
    throw invalid(`invalid MountType: "${given}"`);
  },
  encode: (type) => type,
};

const bind = objectField<Options<'bind'>>({
  propagation: ['Propagation', textField],
  nonRecursive: ['NonRecursive', booleanField],
  createMountpoint: ['CreateMountpoint', booleanField],
  readOnlyNonRecursive: ['ReadOnlyNonRecursive', booleanField],
  readOnlyForceRecursive: ['ReadOnlyForceRecursive', booleanField],
});

const volume = objectField<Options<'volume'>>({
  noCopy: ['NoCopy', booleanField],
  labels: ['Labels', textMapField],
  subpath: ['Subpath', textField],
  driver: [
    'DriverConfig',
    objectField<NonNullable<Options<'volume'>['driver']>>({
      name: ['Name', textField],
      options: ['Options', textMapField],
    }),
  ],
});

/** Converts an item of `Mounts`. */
const mount = objectField<Mount>({
  type: ['Type', mountType],
  source: ['Source', textField],
  target: ['Target', withDefault(textField, '')],
  readOnly: ['ReadOnly', booleanField],
  consistency: ['Consistency', textField],
  bind: ['BindOptions', bind],
  volume: ['VolumeOptions', volume],
  tmpfs: [
    'TmpfsOptions',
    objectField<Options<'tmpfs'>>({
      sizeBytes: ['SizeBytes', integerField],
      mode: ['Mode', countField],
      options: ['Options', listField(textListField)],
    }),
  ],
  image: ['ImageOptions', objectField<Options<'image'>>({ subpath: ['Subpath', textField] })],
  clusterOptions: ['ClusterOptions', flagObject],
});

const privileges = objectField<Privileges>(
  {
    noNewPrivileges: ['NoNewPrivileges', absentEncodedAs(booleanField, false)],
    seccomp: [
      'Seccomp',
      objectField<NonNullable<Privileges['seccomp']>>({
        mode: ['Mode', withDefault(textField, '')],
        profile: ['Profile', textField],
      }),
    ],
    apparmor: [
      'AppArmor',
      objectField<NonNullable<Privileges['apparmor']>>({ mode: ['Mode', withDefault(textField, '')] }),
    ],
    selinuxContext: [
      'SELinuxContext',
      absentEncodedAs(
        objectField<SelinuxContext>({
          disable: ['Disable', withDefault(booleanField, false)],
          user: ['User', withDefault(textField, '')],
          role: ['Role', withDefault(textField, '')],
          type: ['Type', withDefault(textField, '')],
          level: ['Level', withDefault(textField, '')],
        }),
        null,
      ),
    ],
  },
  {
    constant: { CredentialSpec: null },
    refused: { CredentialSpec: 'credential specs' },
  },
);

const healthcheck = objectField<Healthcheck>({
  test: ['Test', textListField],
  intervalNs: ['Interval', integerField],
  timeoutNs: ['Timeout', integerField],
  startPeriodNs: ['StartPeriod', integerField],
  startIntervalNs: ['StartInterval', integerField],
  retries: ['Retries', integerField],
});

/** Converts a reference to a secret or config. The JSON keys of its id and name depend on the kind. */
function referenceField(kind: 'Secret' | 'Config'): Field<SecretOrConfigReference> {
  return objectField<SecretOrConfigReference>({
    target: [
      'File',
      objectField<NonNullable<SecretOrConfigReference['target']>>({
        name: ['Name', withDefault(textField, '')],
        uid: ['UID', withDefault(textField, '')],
        gid: ['GID', withDefault(textField, '')],
        mode: ['Mode', withDefault(countField, 0)],
      }),
    ],
    origin: [
      'Origin',
      objectField<NonNullable<SecretOrConfigReference['origin']>>({
        uid: ['UID', withDefault(countField, 0)],
        gid: ['GID', withDefault(countField, 0)],
        mode: ['Mode', withDefault(countField, 0)],
        writable: ['Writable', booleanField],
      }),
    ],
    environment: [
      'Environment',
      objectField<NonNullable<SecretOrConfigReference['environment']>>({
        name: ['Name', withDefault(textField, '')],
      }),
    ],
    runtime: ['Runtime', flagObject],
    id: [`${kind}ID`, withDefault(textField as Field<SecretOrConfigId>, '' as SecretOrConfigId)],
    name: [`${kind}Name`, withDefault(textField, '')],
  });
}

const NO_FILE = { name: '', uid: '', gid: '', mode: 0 };

/** A secret in a variable is returned with an empty `File`: `docker service inspect --pretty` fails without one. */
const secretReference = mappedField(referenceField('Secret'), {
  decode: ({ target, ...reference }): SecretOrConfigReference =>
    target === undefined || (reference.environment && sameValue(target, NO_FILE))
      ? reference
      : { ...reference, target },
  encode: (reference) => (reference.environment ? { target: NO_FILE, ...reference } : reference),
});

const device = objectField<DeviceMapping>({
  pathOnHost: ['PathOnHost', withDefault(textField, '')],
  pathInContainer: ['PathInContainer', textField],
  cgroupPermissions: ['CgroupPermissions', textField],
});

const ISOLATION_DEFAULT = 'default';

const isolation: Field<string> = {
  decode(json, path) {
    const given = textField.decode(json, path);
    return given === ISOLATION_DEFAULT ? undefined : given;
  },
  encode: (value) => value ?? ISOLATION_DEFAULT,
};

/** The settings that Docker Swarm does not have. They have the names of a container's HostConfig. */
export const OWN_SETTINGS = {
  privileged: ['Privileged', booleanField],
  devices: ['Devices', listField(device)],
  deviceCgroupRules: ['DeviceCgroupRules', textListField],
  shmSize: ['ShmSize', integerField],
  pidMode: ['PidMode', textField],
  ipcMode: ['IpcMode', textField],
  securityOpt: ['SecurityOpt', textListField],
  cgroupnsMode: ['CgroupnsMode', textField],
  umask: ['Umask', givenIntegerField],
} as const;

/**
 * Converts TaskTemplate.ContainerSpec. Its `Command` is the entrypoint. Registry credentials are never returned to
 * clients.
 */
export const containerSpec = objectField<Omit<ContainerSpec, 'registryAuth'>>(
  {
    image: ['Image', withDefault(textField, '')],
    labels: ['Labels', textMapField],
    command: ['Command', textListField],
    args: ['Args', textListField],
    hostname: ['Hostname', textField],
    env: ['Env', textListField],
    dir: ['Dir', textField],
    user: ['User', textField],
    groups: ['Groups', textListField],
    privileges: ['Privileges', privileges],
    init: ['Init', givenBooleanField],
    stopSignal: ['StopSignal', textField],
    tty: ['TTY', booleanField],
    openStdin: ['OpenStdin', booleanField],
    readOnly: ['ReadOnly', booleanField],
    mounts: ['Mounts', listField(mount)],
    stopGracePeriodNs: ['StopGracePeriod', givenIntegerField],
    healthcheck: ['Healthcheck', healthcheck],
    hosts: ['Hosts', textListField],
    dns: [
      'DNSConfig',
      objectField<NonNullable<ContainerSpec['dns']>>({
        nameservers: ['Nameservers', textListField],
        search: ['Search', textListField],
        options: ['Options', textListField],
      }),
    ],
    isolation: ['Isolation', isolation],
    sysctls: ['Sysctls', textMapField],
    capabilityAdd: ['CapabilityAdd', textListField],
    capabilityDrop: ['CapabilityDrop', textListField],
    ulimits: [
      'Ulimits',
      listField(
        objectField<Ulimit>({
          name: ['Name', withDefault(textField, '')],
          hard: ['Hard', withDefault(givenIntegerField, 0)],
          soft: ['Soft', withDefault(givenIntegerField, 0)],
        }),
      ),
    ],
    oomScoreAdj: ['OomScoreAdj', integerField],
    ...OWN_SETTINGS,
    secrets: ['Secrets', listField(secretReference)],
    configs: ['Configs', listField(referenceField('Config'))],
  },
  {
    refused: {
      DeviceRequests: 'device requests',
    },
  },
);
