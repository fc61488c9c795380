import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { readFlags } from '#deploy/node/config/flags.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-flags-'));
test.after.always(() => rmSync(folder, { recursive: true }));

let files = 0;

/** Reads flags beside a configuration file with this content. */
function read(content: unknown, ...flags: string[]): ReturnType<typeof readFlags> {
  files += 1;
  const file = join(folder, `${files}.json`);
  const bytes =
    content instanceof Uint8Array || typeof content === 'string' ? content : JSON.stringify(content);
  writeFileSync(file, bytes);
  return readFlags(['--config-file', file, ...flags]);
}

/** Every key of dockerd's documentation, mostly with its documented value. */
const EXAMPLE = {
  'allow-direct-routing': false,
  'authorization-plugins': [],
  bip: '192.168.7.1/24',
  bip6: '',
  bridge: '',
  'bridge-accept-fwmark': '',
  builder: { gc: { enabled: true, defaultKeepStorage: '10GB', policy: [{ keepStorage: '10GB' }] } },
  'cgroup-parent': '',
  containerd: '/run/containerd/containerd.sock',
  'containerd-namespace': 'docker',
  'containerd-plugins-namespace': 'docker-plugins',
  'data-root': '/srv/shoal',
  debug: true,
  'default-address-pools': [{ base: '172.30.0.0/16', size: 24 }],
  'default-cgroupns-mode': 'private',
  'default-gateway': '',
  'default-gateway-v6': '',
  'default-network-opts': {},
  'default-runtime': 'runc',
  'default-shm-size': '64M',
  'default-ulimits': { nofile: { Hard: 64000, Name: 'nofile', Soft: 64000 } },
  dns: [],
  'dns-opts': [],
  'dns-search': [],
  'exec-opts': ['native.cgroupdriver=systemd'],
  'exec-root': '',
  experimental: false,
  features: { cdi: true, 'containerd-snapshotter': true },
  'firewall-backend': '',
  'fixed-cidr': '',
  'fixed-cidr-v6': '',
  group: '',
  'host-gateway-ip': '',
  hosts: [],
  proxies: { 'http-proxy': 'http://proxy.example:80', 'no-proxy': '*.example' },
  icc: false,
  init: false,
  'init-path': '/usr/libexec/docker-init',
  'insecure-registries': [],
  ip: '0.0.0.0',
  'ip-forward': false,
  'ip-masq': false,
  iptables: false,
  ip6tables: false,
  ipv6: false,
  labels: [],
  'live-restore': true,
  'log-driver': 'json-file',
  'log-format': 'text',
  'log-level': '',
  'log-opts': { 'max-size': '10m', 'max-file': '5' },
  'max-concurrent-downloads': 3,
  'max-concurrent-uploads': 5,
  'max-download-attempts': 5,
  mtu: 0,
  'no-new-privileges': false,
  'node-generic-resources': ['NVIDIA-GPU=UUID1'],
  pidfile: '',
  'raw-logs': false,
  'registry-mirrors': [],
  runtimes: { custom: { path: '/usr/local/bin/my-runc-replacement', runtimeArgs: ['--debug'] } },
  'seccomp-profile': '',
  'selinux-enabled': false,
  'shutdown-timeout': 15,
  'storage-driver': 'overlay2',
  'storage-opts': [],
  'swarm-default-advertise-addr': '',
  tls: false,
  tlscacert: '',
  tlscert: '',
  tlskey: '',
  tlsverify: false,
  'userland-proxy': false,
  'userland-proxy-path': '/usr/libexec/docker-proxy',
  'userns-remap': '',
};

test('daemon.json: every setting of dockerd’s documentation is accepted; those without effect are told', (t) => {
  const { opts, ignored } = read(EXAMPLE);
  t.is(opts.dataRoot, '/srv/shoal');
  t.is(opts.execRoot, '/run/shoal', 'an empty text says nothing');
  t.deepEqual(opts.hosts, ['unix:///run/shoal/docker.sock']);
  t.is(opts.logLevel, 'debug');
  t.deepEqual(opts.bridge, {
    cidr: '192.168.7.1/24',
    options: {
      'com.docker.network.bridge.enable_icc': 'false',
      'com.docker.network.bridge.enable_ip_masquerade': 'false',
      'com.docker.network.bridge.host_binding_ipv4': '0.0.0.0',
    },
  });
  t.like(opts.proxies, { http: 'http://proxy.example:80', no: '*.example' });
  t.deepEqual(opts.container, {
    ulimits: [{ Name: 'nofile', Soft: 64000, Hard: 64000 }],
    shmBytes: 64 * 2 ** 20,
    cgroupnsMode: 'private',
  });
  const ignoredSettings = ignored.map(({ setting }) => setting);
  for (const setting of ['storage-driver', 'exec-opts', 'live-restore', 'iptables'])
    t.true(ignoredSettings.includes(setting), setting);
  t.false(ignoredSettings.includes('default-ulimits'));
  t.deepEqual(opts.transfers, { downloadsMax: 3, uploadsMax: 5 });
});

test('daemon.json: a byte-order mark and UTF-16 are read', (t) => {
  const text = '\uFEFF{"labels": ["a=b"]}';
  for (const bytes of [Buffer.from(text), Buffer.from(text, 'utf16le')])
    t.deepEqual(read(bytes).opts.labels, ['a=b']);
});

test('daemon.json: an empty file sets nothing', (t) => {
  t.deepEqual(read('').opts.labels, []);
});

const WRONG: readonly (readonly [unknown, RegExp])[] = [
  [{ labels: 'a=b' }, /: labels is "a=b": expected a list of texts/],
  [{ debug: 'yes' }, /: debug is "yes": expected true or false/],
  [
    { mtu: '1500', dns: [7] },
    /: mtu is "1500": expected a whole number from 0 on; dns is \[7\]: expected a list of texts/,
  ],
  [{ 'max-concurrent-downloads': -1 }, /: max-concurrent-downloads is -1: expected a whole number from 0 on/],
  [{ 'log-level': 'loud' }, /: log-level is "loud": expected "debug" or "info"/],
  [{ 'default-runtime': 'nvidia' }, /: default-runtime is "nvidia": expected "runc" or "crun"/],
  [{ 'authorization-plugins': ['opa'] }, /: authorization-plugins is \["opa"\]: expected an empty list/],
  [{ lables: [] }, /: the following directives don't match any configuration option: lables$/],
  [['a'], /: it holds \["a"\]: expected an object/],
  ['{"debug": true,}', /: it is not valid JSON: .*position 15/],
  [Buffer.from('{"labels": ["ü=1"]}', 'latin1'), /: its text is neither UTF-8 nor UTF-16$/],
];

test('daemon.json: what is wrong is refused with file, key, value and what is expected', (t) => {
  for (const [content, message] of WRONG) {
    const error = t.throws(() => read(content), { code: 'INVALID_ARGUMENT', message });
    t.regex(error?.message ?? '', /^unable to configure the daemon with file .+\.json: /);
  }
});

test('a setting as a flag and in the file is refused, also where their names differ', (t) => {
  t.throws(() => read({ hosts: ['fd://'] }, '-H', 'unix:///a.sock'), {
    message:
      /: the following directives are specified both as a flag and in the configuration file: hosts: \(from flag: \["unix:\/\/\/a.sock"\], from file: \["fd:\/\/"\]\)$/,
  });
  t.throws(() => read({ labels: ['a=b'] }, '--label', 'c=d'), { message: /file: labels: \(from flag: / });
  t.throws(() => read({ debug: false }, '-D'), {
    message: /file: debug: \(from flag: true, from file: false\)/,
  });
});

test('flags: values have the types that they have in the file', (t) => {
  const { opts, ignored } = read(
    {},
    ...['--label', 'a=b', '--label=c=d', '--log-opt', 'max-size=5m', '--default-ulimit', 'nofile=10:20'],
    ...[
      '--default-address-pool',
      'base=10.10.0.0/16,size=24',
      '--debug=false',
      '--live-restore',
      '--iptables=false',
    ],
    ...['--containerd', '/run/containerd/containerd.sock', '-H', 'fd://', '-H=0.0.0.0:2375', '--mtu', '1400'],
  );
  t.deepEqual(opts.labels, ['a=b', 'c=d']);
  t.deepEqual(opts.logOpts, { 'max-size': '5m' });
  t.deepEqual(opts.container, { ulimits: [{ Name: 'nofile', Soft: 10, Hard: 20 }] });
  t.deepEqual(opts.addressPools, [{ base: '10.10.0.0/16', size: 24 }]);
  t.deepEqual(opts.hosts, ['fd://', 'tcp://0.0.0.0:2375']);
  t.is(opts.logLevel, 'info');
  t.is(opts.mtu, 1400);
  t.deepEqual(ignored.map(({ setting }) => setting).sort(), ['containerd', 'iptables', 'live-restore']);
});

test('flags: those whose names begin with "no" are no negations', (t) => {
  const { opts } = read({}, '--no-new-privileges', '--no-proxy', 'a.example');
  t.deepEqual([opts.container.noNewPrivileges, opts.proxies.no], [true, 'a.example']);
  t.is(read({}, '--no-new-privileges=false').opts.container.noNewPrivileges, undefined);
});

test('flags: the address of host-gateway is optional', (t) => {
  t.is(read({}, '--host-gateway-ip', '192.0.2.1').opts.hostGateway, '192.0.2.1');
  t.false('hostGateway' in read({ 'host-gateway-ip': '' }).opts);
});

test('flags: TLS without what it needs is refused', (t) => {
  t.throws(() => read({ tls: true, tlscert: 'a' }), { message: /give --tlscert and --tlskey/ });
  t.throws(() => read({}, '--tlsverify', '--tlscert', 'a', '--tlskey', 'b'), { message: /give --tlscacert/ });
});
