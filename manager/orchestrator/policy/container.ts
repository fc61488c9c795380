import { capabilityName } from '#proto/types/access/exceptions.ts';
import { DEFAULT_CAPABILITIES, SAFE_ULIMITS, splitSecurityOption } from '#proto/types/container-rules.ts';
import type {
  ContainerSpec,
  DeviceMapping,
  DnsConfig,
  Healthcheck,
  Privileges,
  RegistryAuth,
  SecretOrConfigReference,
  SelinuxContext,
  Ulimit,
} from '#proto/types/specs.ts';
import { MOUNT } from './mounts.ts';
import { allowed, list, needs, object, owned, quoted, type Rule, rule, unprivileged } from './rules.ts';

/** These act on the container's own namespaces, and cannot take the node's memory. Most are Kubernetes' "safe" set. */
const SYSCTLS = [
  'kernel.shm_rmid_forced',
  'net.core.somaxconn',
  'net.ipv4.ip_local_port_range',
  'net.ipv4.ip_local_reserved_ports',
  'net.ipv4.ip_unprivileged_port_start',
  'net.ipv4.ping_group_range',
  'net.ipv4.tcp_fin_timeout',
  'net.ipv4.tcp_keepalive_intvl',
  'net.ipv4.tcp_keepalive_probes',
  'net.ipv4.tcp_keepalive_time',
  'net.ipv4.tcp_syncookies',
  'net.ipv6.conf.all.disable_ipv6',
];

const PERMISSION_BITS = 0o777;

const isOff = unprivileged<boolean>('false', (isOn) => !isOn);
const isEmpty = unprivileged<string>('empty', (text) => text === '');
const isDefault = unprivileged<string>('`default`', (mode) => mode === '' || mode === 'default');

function modes(...names: readonly string[]): Rule<string> {
  return unprivileged(quoted(names), (mode) => mode === '' || names.includes(mode));
}

const privileges = object<Privileges>({
  noNewPrivileges: allowed,
  // A profile counts only with the mode `custom`.
  seccomp: object<NonNullable<Privileges['seccomp']>>({ mode: isDefault, profile: allowed }),
  apparmor: object<NonNullable<Privileges['apparmor']>>({ mode: isDefault }),
  selinuxContext: object<SelinuxContext>({
    disable: isOff,
    user: isEmpty,
    role: isEmpty,
    type: isEmpty,
    level: isEmpty,
  }),
});

/** A node may have `no-new-privileges` as its default, so only turning it on is allowed. */
const securityOption = rule<string>('`no-new-privileges`; else `privileged`', (option) =>
  /^no-new-privileges([=:]true)?$/.test(option)
    ? []
    : [needs(`the option ${splitSecurityOption(option)[0]}`, 'privileged')],
);

const capability = rule<string>("Docker's default capabilities; else `capability`", (name) =>
  DEFAULT_CAPABILITIES.includes(`CAP_${capabilityName(name)}`)
    ? []
    : [needs(`the capability ${name}`, 'capability', name)],
);

const device = object<DeviceMapping>({
  pathOnHost: rule('needs `device`', (path) => [needs(`the device ${path}`, 'device', path)]),
  pathInContainer: allowed,
  cgroupPermissions: allowed,
});

const ulimit = object<Ulimit>({
  name: rule(`${quoted(SAFE_ULIMITS)}; else \`ulimit\``, (name) =>
    SAFE_ULIMITS.includes(name) ? [] : [needs(`the limit ${name}`, 'ulimit', name)],
  ),
  hard: allowed,
  soft: allowed,
});

function references(what: string): Rule<readonly SecretOrConfigReference[]> {
  return list(
    object<SecretOrConfigReference>({
      id: owned(what),
      name: allowed,
      target: object<NonNullable<SecretOrConfigReference['target']>>({
        name: allowed,
        uid: allowed,
        gid: allowed,
        // The file also exists on the node, where it must not be a program that runs as root.
        mode: unprivileged('no setuid, setgid or sticky bit', (mode) => mode <= PERMISSION_BITS),
      }),
      origin: object<NonNullable<SecretOrConfigReference['origin']>>({
        uid: allowed,
        gid: allowed,
        // Nodes take only its permission bits.
        mode: allowed,
        writable: allowed,
      }),
      environment: object<NonNullable<SecretOrConfigReference['environment']>>({ name: allowed }),
      runtime: allowed,
    }),
  );
}

export const CONTAINER = object<ContainerSpec>({
  image: owned('images of registries, and those'),
  // Nodes replace the labels that identify a task, and read no setting from the others.
  labels: allowed,
  command: allowed,
  args: allowed,
  hostname: allowed,
  env: allowed,
  dir: allowed,
  user: allowed,
  groups: allowed,
  privileges,
  init: allowed,
  stopSignal: allowed,
  tty: allowed,
  openStdin: allowed,
  readOnly: allowed,
  mounts: list(MOUNT),
  stopGracePeriodNs: allowed,
  healthcheck: object<Healthcheck>({
    test: allowed,
    intervalNs: allowed,
    timeoutNs: allowed,
    startPeriodNs: allowed,
    startIntervalNs: allowed,
    retries: allowed,
  }),
  hosts: allowed,
  dns: object<DnsConfig>({ nameservers: allowed, search: allowed, options: allowed }),
  isolation: allowed,
  sysctls: rule(`${quoted(SYSCTLS)}; else \`sysctl\``, (sysctls) =>
    Object.keys(sysctls)
      .filter((name) => !SYSCTLS.includes(name))
      .map((name) => needs(`the kernel parameter ${name}`, 'sysctl', name)),
  ),
  capabilityAdd: list(capability),
  capabilityDrop: allowed,
  ulimits: list(ulimit),
  // With a negative score, the kernel kills the processes of others first.
  oomScoreAdj: unprivileged('0 or more', (score) => score >= 0),
  privileged: isOff,
  devices: list(device),
  deviceCgroupRules: unprivileged('none', (rules) => rules.length === 0),
  shmSize: allowed,
  umask: allowed,
  pidMode: isEmpty,
  ipcMode: modes('none', 'private', 'shareable'),
  securityOpt: list(securityOption),
  cgroupnsMode: modes('private'),
  secrets: references('secrets'),
  configs: references('configs'),
  // The API never returns them.
  registryAuth: object<RegistryAuth>({
    username: allowed,
    password: allowed,
    identitytoken: allowed,
    registrytoken: allowed,
    serveraddress: allowed,
  }),
});
