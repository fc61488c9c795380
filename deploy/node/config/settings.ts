/** Type of a value in the configuration file. */
export interface SettingType {
  /** JSON schema. */
  readonly schema: object;
  /** Describes the expected value in error messages. */
  readonly expected: string;
}

/** A setting of the daemon, under dockerd's names. */
export interface Setting {
  /** Key in daemon.json. */
  readonly key: string;
  /** The flag as commander declares it; empty if only the file has this setting. */
  readonly flag: string;
  readonly kind: SettingType;
  /** What the setting does, as `--help` says it. */
  readonly help: string;
  /** The default value, in words; absent if there is none. */
  readonly fallback?: string;
}

/** Settings of one subject. */
export interface SettingGroup {
  readonly title: string;
  readonly settings: readonly Setting[];
}

const oneOf = (...values: readonly string[]): SettingType => ({
  schema: { enum: values },
  expected: values.map((value) => JSON.stringify(value)).join(' or '),
});
const objectOf = (properties: object, required: readonly string[] = []): object => ({
  type: 'object',
  properties,
  required,
  additionalProperties: false,
});
const string = { type: 'string' };
const integer = { type: 'integer' };

export const TEXT: SettingType = { schema: string, expected: 'a text in quotes' };
export const SWITCH: SettingType = { schema: { type: 'boolean' }, expected: 'true or false' };
export const NUMBER: SettingType = { schema: integer, expected: 'a whole number' };
export const COUNT: SettingType = {
  schema: { type: 'integer', minimum: 0 },
  expected: 'a whole number from 0 on',
};
export const LIST: SettingType = {
  schema: { type: 'array', items: string },
  expected: 'a list of texts, such as ["A", "B"]',
};
export const PAIRS: SettingType = {
  schema: { type: 'object', additionalProperties: { type: ['string', 'number', 'boolean'] } },
  expected: 'values by name, such as {"NAME": "VALUE"}',
};
export const OBJECT: SettingType = {
  schema: { type: 'object' },
  expected: 'an object, such as {"NAME": {}}',
};
export const POOLS: SettingType = {
  schema: { type: 'array', items: objectOf({ base: string, size: integer }, ['base', 'size']) },
  expected: 'a list of pools, such as [{"base": "10.10.0.0/16", "size": 24}]',
};
export const DRIVER_OPTIONS: SettingType = {
  schema: { type: 'object', additionalProperties: { type: 'object', additionalProperties: string } },
  expected: 'options by driver, such as {"bridge": {"NAME": "VALUE"}}',
};
export const ULIMITS: SettingType = {
  schema: {
    type: 'object',
    additionalProperties: objectOf({ Name: string, Soft: integer, Hard: integer }, ['Soft', 'Hard']),
  },
  expected: 'limits by name, such as {"nofile": {"Name": "nofile", "Soft": 1024, "Hard": 4096}}',
};
const SIZE: SettingType = { schema: { type: ['string', 'integer'] }, expected: 'a size, such as "64M"' };
const size = { type: ['string', 'integer'] };
const spaces = { keepStorage: size, reservedSpace: size, maxUsedSpace: size, minFreeSpace: size };
const BUILDER: SettingType = {
  schema: {
    type: 'object',
    properties: {
      entitlements: { type: 'object', additionalProperties: { type: 'boolean' } },
      gc: objectOf({
        enabled: { type: 'boolean' },
        defaultKeepStorage: size,
        defaultReservedSpace: size,
        defaultMaxUsedSpace: size,
        defaultMinFreeSpace: size,
        policy: {
          type: 'array',
          items: objectOf({
            ...spaces,
            all: { type: 'boolean' },
            keepDuration: string,
            filter: { type: 'array', items: string },
          }),
        },
      }),
    },
  },
  expected: 'an object, such as {"gc": {"defaultKeepStorage": "20GB"}}',
};
const DISK_CLEANUP: SettingType = {
  schema: objectOf({ enabled: { type: 'boolean' }, minFreeSpace: size, targetFreeSpace: size }),
  expected: 'an object, such as {"enabled": true, "minFreeSpace": "15%", "targetFreeSpace": "20%"}',
};
const KEPT_LOGS: SettingType = {
  schema: objectOf({ maxAge: string, maxSize: size, maxServiceSize: size }),
  expected: 'an object, such as {"maxAge": "30d", "maxSize": "10G", "maxServiceSize": "2G"}',
};
const PROXIES: SettingType = {
  schema: objectOf({ 'http-proxy': string, 'https-proxy': string, 'no-proxy': string }),
  expected: 'an object with the texts "http-proxy", "https-proxy" and "no-proxy"',
};

type Row = readonly [key: string, flag: string, kind: SettingType, help: string, fallback?: string];

const DAEMON: readonly Row[] = [
  ['data-root', '--data-root <dir>', TEXT, 'images, containers, state', '/var/lib/shoal'],
  ['exec-root', '--exec-root <dir>', TEXT, 'run-time state; gone after a reboot', '/run/shoal'],
  ['pidfile', '-p, --pidfile <file>', TEXT, 'where the process id is written', '/run/shoal.pid'],
  [
    'hosts',
    '-H, --host <address>',
    LIST,
    'address of the API: unix:///PATH, tcp://ADDRESS:PORT or fd://',
    'unix:///run/shoal/docker.sock',
  ],
  ['group', '-G, --group <name>', TEXT, 'group that may use unix sockets', 'docker'],
  ['tls', '--tls [boolean]', SWITCH, 'TLS on tcp:// addresses'],
  ['tlsverify', '--tlsverify [boolean]', SWITCH, 'TLS, and clients must show a certificate'],
  ['tlscacert', '--tlscacert <file>', TEXT, 'certificates that clients must be signed by'],
  ['tlscert', '--tlscert <file>', TEXT, 'certificate of this engine'],
  ['tlskey', '--tlskey <file>', TEXT, 'key of this engine'],
  ['metrics-addr', '--metrics-addr <host:port>', TEXT, 'serve metrics there, without TLS'],
  [
    'log-level',
    '-l, --log-level <level>',
    oneOf('debug', 'info', 'warn', 'error', 'fatal'),
    'debug, info, warn, error or fatal: the least level that is logged',
    'info',
  ],
  ['debug', '-D, --debug [boolean]', SWITCH, 'the same as --log-level debug'],
  ['features', '--feature <name=boolean>', PAIRS, 'buildkit=false: recommend the classic builder to clients'],
  ['labels', '--label <key=value>', LIST, 'label of this engine'],
  ['hostname', '--hostname <name>', TEXT, 'name of this node in a cluster', 'that of the machine'],
  [
    'executor',
    '--executor <kind>',
    oneOf('container', 'mock'),
    'what runs tasks: container or mock',
    'container',
  ],
  [
    'node-generic-resources',
    '--node-generic-resource <kind=value>',
    LIST,
    'resource that services can reserve',
  ],
  [
    'swarm-default-advertise-addr',
    '--swarm-default-advertise-addr <address>',
    TEXT,
    'address or interface that other nodes use',
  ],
  ['registry-mirrors', '--registry-mirror <url>', LIST, 'preferred registry mirror'],
  ['insecure-registries', '--insecure-registry <host>', LIST, 'registry without TLS; 127.0.0.0/8 always is'],
  ['max-concurrent-downloads', '--max-concurrent-downloads <count>', COUNT, 'layers downloaded at once', '3'],
  ['max-concurrent-uploads', '--max-concurrent-uploads <count>', COUNT, 'layers uploaded at once', '5'],
  [
    'builder',
    '',
    BUILDER,
    'limits of the build cache (gc) and privileges of builds (entitlements), as for dockerd',
  ],
  [
    'disk-cleanup',
    '',
    DISK_CLEANUP,
    'free space below which unused images and build cache are removed, and at which that ends',
    '15% or 20GB, whichever is less; a third more',
  ],
  ['proxies', '', PROXIES, 'the three settings below, under one key'],
  [
    'http-proxy',
    '--http-proxy <url>',
    TEXT,
    'proxy for requests without TLS',
    'the environment variable HTTP_PROXY',
  ],
  [
    'https-proxy',
    '--https-proxy <url>',
    TEXT,
    'proxy for requests with TLS',
    'the environment variable HTTPS_PROXY',
  ],
  [
    'no-proxy',
    '--no-proxy <hosts>',
    TEXT,
    'servers that are reached without a proxy',
    'the environment variable NO_PROXY',
  ],
];

const NETWORKS: readonly Row[] = [
  [
    'bridge',
    '-b, --bridge <name>',
    TEXT,
    'name of the default bridge; with "none", its containers have no network',
  ],
  ['bip', '--bip <cidr>', TEXT, 'address of the default bridge'],
  [
    'fixed-cidr',
    '--fixed-cidr <cidr>',
    TEXT,
    'part of the subnet of the default bridge for addresses of containers',
  ],
  ['ipv6', '--ipv6 [boolean]', SWITCH, 'the default bridge also has IPv6', 'false'],
  ['bip6', '--bip6 <cidr>', TEXT, 'IPv6 address of the default bridge'],
  [
    'fixed-cidr-v6',
    '--fixed-cidr-v6 <cidr>',
    TEXT,
    'IPv6 addresses of containers on the default bridge',
    'a private subnet',
  ],
  ['mtu', '--mtu <bytes>', COUNT, 'MTU of the default bridge', 'that of the default route, at most 1500'],
  ['icc', '--icc [boolean]', SWITCH, 'containers on the default bridge reach each other', 'true'],
  ['ip-masq', '--ip-masq [boolean]', SWITCH, 'outgoing connections have the address of the machine', 'true'],
  ['ip', '--ip <address>', TEXT, 'host address of published ports', '0.0.0.0'],
  [
    'default-address-pools',
    '--default-address-pool <pool>',
    POOLS,
    'base=CIDR,size=BITS for networks of this machine',
  ],
  [
    'default-network-opts',
    '--default-network-opt <driver=key=value>',
    DRIVER_OPTIONS,
    'driver option of new networks',
  ],
];

const CONTAINERS: readonly Row[] = [
  ['dns', '--dns <address>', LIST, 'nameserver for containers'],
  ['dns-opts', '--dns-opt <option>', LIST, 'resolver option of containers'],
  ['dns-search', '--dns-search <domain>', LIST, 'search domain of containers'],
  [
    'host-gateway-ip',
    '--host-gateway-ip <address>',
    TEXT,
    'address for "host-gateway" in --add-host',
    'that of the default bridge',
  ],
  ['log-driver', '--log-driver <name>', TEXT, 'default log driver of containers', 'json-file'],
  ['log-opts', '--log-opt <key=value>', PAIRS, 'default log options of containers'],
  [
    'kept-logs',
    '',
    KEPT_LOGS,
    'limits of the compressed output of tasks, which outlives them; a maxSize of 0 keeps none',
    '7 days, 1G, a quarter of that',
  ],
  ['cgroup-parent', '--cgroup-parent <path>', TEXT, 'cgroup under which containers are'],
  ['default-ulimits', '--default-ulimit <name=soft:hard>', ULIMITS, 'limit of containers that set none'],
  ['default-shm-size', '--default-shm-size <bytes>', SIZE, 'size of /dev/shm', '64M'],
  [
    'default-ipc-mode',
    '--default-ipc-mode <mode>',
    oneOf('private', 'shareable'),
    'IPC of containers: private or shareable',
    'private',
  ],
  [
    'default-cgroupns-mode',
    '--default-cgroupns-mode <mode>',
    oneOf('private', 'host'),
    'cgroup namespace of containers: private or host',
    'host with cgroup v1',
  ],
  ['init', '--init [boolean]', SWITCH, 'run an init in containers'],
  ['no-new-privileges', '--no-new-privileges [boolean]', SWITCH, 'processes cannot gain privileges'],
  [
    'seccomp-profile',
    '--seccomp-profile <file>',
    TEXT,
    'system calls of containers: a file, "builtin" or "unconfined"',
  ],
  [
    'allowed-ports',
    '--allowed-port <port/protocol>',
    LIST,
    'IPv4 port of this machine to allow in iptables or nftables rules that deny by default',
  ],
  [
    'default-apparmor',
    '--default-apparmor [boolean]',
    SWITCH,
    'containers that name no AppArmor profile get shoal-default, where the kernel has AppArmor',
  ],
  ['userns-remap', '--userns-remap <user>', TEXT, 'run containers as other users: default, or user[:group]'],
  [
    'cdi-spec-dirs',
    '--cdi-spec-dir <dir>',
    LIST,
    'directory with the files that describe GPUs and other devices (CDI)',
    '/etc/cdi, /var/run/cdi',
  ],
  [
    'volume-plugin-dirs',
    '--volume-plugin-dir <dir>',
    LIST,
    'directory with sockets and spec files of volume plugins',
    '/run/docker/plugins, /etc/docker/plugins, /usr/lib/docker/plugins',
  ],
];

const groupOf = (title: string, rows: readonly Row[]): SettingGroup => ({
  title,
  settings: rows.map(([key, flag, kind, help, fallback]) => ({
    ...{ key, flag, kind, help },
    ...(fallback === undefined ? {} : { fallback }),
  })),
});

export const SETTING_GROUPS: readonly SettingGroup[] = [
  groupOf('Daemon', DAEMON),
  groupOf('Networks', NETWORKS),
  groupOf('Containers', CONTAINERS),
];

/** Settings that have an effect. */
export const SETTINGS: readonly Setting[] = SETTING_GROUPS.flatMap(({ settings }) => settings);
