import test from 'ava';
import {
  type ContainerSpec,
  compareTimestamps,
  endedAtMs,
  type MountPoint,
  timestamp,
} from '#agent/core/containers/record.ts';
import { restartDelayMs, shouldRestart, startsWithEngine } from '#agent/core/containers/restart.ts';
import { healthCheckOf, nextCheckMs, nextHealth, STARTING } from '#agent/core/execs/health-state.ts';
import { planMounts } from '#agent/core/files/mount-points.ts';
import { checkedContainerName, randomId } from '#agent/core/names.ts';
import { hostsFile, resolvFile } from '#agent/core/networks/etc-files.ts';
import { publishedPorts } from '#agent/core/networks/ports.ts';
import { accessOption } from '#agent/core/oci/mounts.ts';
import { seededRandom } from '#proto/base/random.ts';
import { randomName } from '#proto/base/random-name.ts';

const ended = (exitCode: number, restartCount = 0, stoppedByUser = false) => ({
  exitCode,
  restartCount,
  stoppedByUser,
});

test('restart: depends on policy, exit code and count; never after a stop by a user', (t) => {
  t.true(shouldRestart({ Name: 'always' }, ended(0)));
  t.false(shouldRestart({ Name: 'always' }, ended(0, 0, true)));
  t.true(shouldRestart({ Name: 'on-failure' }, ended(1, 99)));
  t.false(shouldRestart({ Name: 'on-failure' }, ended(0)));
  t.true(shouldRestart({ Name: 'on-failure', MaximumRetryCount: 2 }, ended(1, 1)));
  t.false(shouldRestart({ Name: 'on-failure', MaximumRetryCount: 2 }, ended(1, 2)));
  t.false(shouldRestart({ Name: 'no' }, ended(1)));
  t.false(shouldRestart(undefined, ended(1)));
});

test('restart with the engine: always for the policy always, otherwise only if the user did not stop the container', (t) => {
  const last = { ...ended(0, 0, true), everStarted: true };
  t.true(startsWithEngine({ Name: 'always' }, last));
  t.false(startsWithEngine({ Name: 'unless-stopped' }, last));
  t.false(startsWithEngine({ Name: 'always' }, { ...last, everStarted: false }));
});

test('restart: the delay doubles up to one minute and is reset by a long run', (t) => {
  t.is(restartDelayMs(0, 0), 100);
  t.is(restartDelayMs(100, 50), 200);
  t.is(restartDelayMs(50_000, 50), 60_000);
  t.is(restartDelayMs(50_000, 20_000), 100);
});

const check = healthCheckOf(
  { Test: ['CMD-SHELL', 'x y'], Retries: 2, StartPeriod: 1e9, StartInterval: 1e8 },
  null,
);
const result = (ExitCode: number) => ({ Start: '', End: '', ExitCode, Output: '' });

test("health check: has Docker's defaults; NONE or an empty test disables it", (t) => {
  t.deepEqual(check?.command, ['/bin/sh', '-c', 'x y']);
  t.is(check?.intervalMs, 30_000);
  t.is(healthCheckOf({ Test: ['NONE'] }, null), undefined);
  t.is(healthCheckOf({ Test: [] }, null), undefined);
  t.is(healthCheckOf(null, null), undefined);
});

test('health: failures count only after the start period, and make the container unhealthy at the limit', (t) => {
  if (!check) return t.fail();
  const starting = nextHealth(STARTING, result(1), check, 500);
  t.is(starting.FailingStreak, 0);
  t.is(nextCheckMs(starting, check, 500), 100);
  const first = nextHealth(starting, result(1), check, 2000);
  t.deepEqual([first.Status, first.FailingStreak], ['starting', 1]);
  t.is(nextHealth(first, result(1), check, 3000).Status, 'unhealthy');
  const healthy = nextHealth(first, result(0), check, 3000);
  t.deepEqual([healthy.Status, healthy.FailingStreak], ['healthy', 0]);
  t.is(nextHealth(healthy, result(1), check, 500).FailingStreak, 1);
  const many = Array.from({ length: 9 }).reduce<typeof healthy>(
    (state) => nextHealth(state, result(0), check, 0),
    healthy,
  );
  t.is(many.Log.length, 5);
});

test('timestamps: are ordered by time, whatever the length of their fractions', (t) => {
  const ordered = [1_000, 1_100, 1_120, 1_125, 2_000].map(timestamp);
  t.deepEqual(ordered.toReversed().sort(compareTimestamps), ordered);
});

const modules = {
  dataRoot: '/var/lib/shoal',
  writableSubmounts: false,
  image: (reference: string) => `id of ${reference}`,
  mountsOf: (): MountPoint[] => [
    {
      type: 'volume',
      name: 'theirs',
      source: '/volumes/theirs',
      destination: '/theirs',
      mode: '',
      rw: true,
      propagation: '',
    },
  ],
};
const points = (hostConfig: object, Volumes: Record<string, object> = {}) =>
  planMounts({ Volumes }, hostConfig, modules).map(({ mount, copyUp, volume }) => [
    mount.type,
    volume ? `/volumes/${volume.name ?? 'anonymous'}` : mount.source,
    mount.destination,
    mount.rw,
    copyUp,
  ]);

test("mounts: combine binds, volumes, tmpfs, volumes-from and the image's volumes", (t) => {
  const hostConfig = {
    Binds: ['/etc:/host:ro', 'named:/named', 'plain:/plain:nocopy'],
    Mounts: [{ Type: 'tmpfs', Target: '/t' }],
    VolumesFrom: ['other:ro'],
    Tmpfs: { '/u': 'size=1m' },
  };
  t.deepEqual(points(hostConfig, { '/own': {}, '/named': {} }), [
    ['volume', '/volumes/theirs', '/theirs', false, false],
    ['bind', '/etc', '/host', false, false],
    ['volume', '/volumes/named', '/named', true, true],
    ['volume', '/volumes/plain', '/plain', true, false],
    ['tmpfs', '', '/t', true, false],
    ['tmpfs', '', '/u', true, false],
    ['volume', '/volumes/anonymous', '/own', true, true],
  ]);
});

test('mounts: a path alone is an anonymous volume; options of another mount type are refused', (t) => {
  t.deepEqual(points({ Binds: ['/data'] }), [['volume', '/volumes/anonymous', '/data', true, true]]);
  const mounting = (mount: object) => () => points({ Mounts: [mount] });
  t.throws(mounting({ Type: 'bind', Source: '/etc' }), { message: /field Target must not be empty/ });
  t.throws(mounting({ Type: 'tmpfs', Source: 'x', Target: '/t' }), { message: /field Source must not be/ });
  t.throws(mounting({ Type: 'bind', Source: '/etc', Target: '/t', VolumeOptions: {} }), {
    message: 'invalid mount config for type "bind": field VolumeOptions must not be specified',
  });
});

test("mounts: invalid ones are refused with Docker's messages", (t) => {
  const bind = (source: string) => ({ Mounts: [{ Type: 'bind', Source: source, Target: '/m' }] });
  t.throws(() => points(bind('relative')), { message: /mount path must be absolute/ });
  const [mount] = bind('/etc').Mounts;
  t.throws(() => points({ Mounts: [{ ...mount, BindOptions: { Propagation: 'fast' } }] as never }), {
    message: 'invalid mount config for type "bind": invalid propagation mode: fast',
  });
  t.throws(() => points({ Binds: ['/etc:/m', '/usr:/m'] }), { message: 'Duplicate mount point: /m' });
  t.throws(() => points({ Binds: ['/etc:/m:fast'] }), { message: 'invalid mode: fast' });
  t.throws(() => points({ Binds: ['/etc:/'] }), { message: /destination can't be '\/'/ });
  t.throws(
    () =>
      points({ Mounts: [{ Type: 'volume', Source: 'v', Target: '/m', VolumeOptions: { Subpath: '../x' } }] }),
    {
      message: /subpath must be a relative path within the volume/,
    },
  );
});

test('mounts: an image is read-only; cluster volumes and named pipes are unknown, as in Docker on Linux', (t) => {
  const mounting = (Type: string, more = {}) =>
    points({ Mounts: [{ Type, Source: 's', Target: '/m', ...more }] });
  t.deepEqual(mounting('image'), [['image', 's', '/m', false, false]]);
  for (const type of ['cluster', 'npipe'])
    t.throws(() => mounting(type), {
      message: `invalid mount config for type "${type}": mount type unknown`,
    });
  t.throws(() => mounting('image', { Source: '' }), { message: /field Source must not be empty/ });
  t.throws(() => mounting('image', { ImageOptions: { Subpath: '/x' } }), {
    message: /subpath must be a relative/,
  });
});

test('mounts below a read-only one: read-only if the kernel can, unless the mount says otherwise', (t) => {
  const [old, recent] = [false, true].map((recursiveReadOnly) => ({ kernel: '5.4', recursiveReadOnly }));
  if (!old || !recent) return t.fail();
  t.is(accessOption({ rw: true }, recent), 'rw');
  t.is(accessOption({ rw: false }, recent), 'rro');
  t.is(accessOption({ rw: false }, old), 'ro');
  t.is(accessOption({ rw: false, submounts: 'writable' }, recent), 'ro');
  t.is(accessOption({ rw: false, submounts: 'readonly' }, recent), 'rro');
  t.throws(() => accessOption({ rw: false, submounts: 'readonly' }, old), {
    message: 'recursively read-only mounts need Linux 5.12, and this node has 5.4',
  });
});

test('ports: published as bound; PublishAllPorts adds the exposed ones with any host port', (t) => {
  const hostConfig = {
    PortBindings: { '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '8080' }, {}], '53/udp': null },
  };
  t.deepEqual(publishedPorts({}, hostConfig), [
    { protocol: 'tcp', containerPort: 80, hostIp: '127.0.0.1', hostPort: 8080 },
    { protocol: 'tcp', containerPort: 80, hostIp: '', hostPort: 0 },
  ]);
  const exposed = { ExposedPorts: { '80/tcp': {}, '90/tcp': {} } };
  t.is(publishedPorts(exposed, { ...hostConfig, PublishAllPorts: true }).length, 3);
  t.throws(() => publishedPorts({}, { PortBindings: { '0/tcp': [{}] } }), {
    message: /invalid port specification/,
  });
  const ranged = (HostPort: string) => publishedPorts({}, { PortBindings: { '1/tcp': [{ HostPort }] } })[0];
  t.like(ranged('80-82'), { hostPort: 80, hostPortMax: 82 });
  t.deepEqual(ranged('80-80'), { protocol: 'tcp', containerPort: 1, hostIp: '', hostPort: 80 });
  for (const wrong of ['82-80', '0-5', '-5', '5-', 'x'])
    t.throws(() => ranged(wrong), { message: `invalid host port: ${wrong}` });
  t.throws(() => publishedPorts({}, { PortBindings: { '1/ip': [{}] } }), { message: 'invalid protocol: ip' });
  t.throws(() => publishedPorts({}, { PortBindings: { '1/tcp': [{ HostPort: '99999' }] } }), {
    message: /invalid host port/,
  });
});

const spec = (hostConfig: object, config: object = {}) =>
  ({ hostConfig, config: { Hostname: 'box', ...config } }) as unknown as ContainerSpec;

test('hosts file: contains localhost, extra hosts and the container itself', (t) => {
  const network = { host: false, addresses: ['10.0.0.2'], hostGateways: ['10.0.0.1'] };
  const text = hostsFile(
    spec({ ExtraHosts: ['foo:1.2.3.4', 'gw:host-gateway', 'six=[::2]'] }, { Domainname: 'dom' }),
    network,
    '',
  );
  t.true(text.startsWith('127.0.0.1\tlocalhost\n'));
  t.true(text.endsWith('1.2.3.4\tfoo\n10.0.0.1\tgw\n::2\tsix\n10.0.0.2\tbox.dom box\n'));
  t.is(hostsFile(spec({}), { host: true, addresses: [] }, '9.9.9.9 it\n'), '9.9.9.9 it\n');
});

test('hosts file: a hostname with dots is also listed by its first part', (t) => {
  const network = {
    host: false,
    addresses: ['10.0.0.2'],
    links: [{ address: '10.0.0.3', names: ['db', 'x'] }],
  };
  const text = hostsFile(spec({}, { Hostname: 'a.b.c' }), network, '');
  t.true(text.endsWith('10.0.0.3\tdb x\n10.0.0.2\ta.b.c a\n'));
});

test('resolv.conf: nameservers that only the host reaches are replaced by the forwarder', (t) => {
  const network = { host: false, addresses: ['172.17.0.2'], forwarder: '127.0.0.11' };
  const linesOf = (machine: string, facts = {}) => resolvFile(spec({}), { ...network, ...facts }, machine);
  const inside = 'nameserver 127.0.0.11\n';
  t.is(linesOf('nameserver 127.0.0.1\nnameserver ::1\n'), inside);
  t.is(linesOf('nameserver 2001:db8::53\n'), inside);
  t.is(linesOf('nameserver fe80::1%eth0\n', { addresses: ['172.17.0.2', 'fd00::2'] }), inside);
  const both = 'nameserver 2001:db8::53\nnameserver 192.0.2.53\n';
  t.is(linesOf(both), 'nameserver 192.0.2.53\n');
  t.is(linesOf(both, { addresses: ['172.17.0.2', 'fd00::2'] }), both);
});

test('resolv.conf: comments after an address are ignored, and the last search line applies', (t) => {
  const machine = '# nameserver 1.1.1.1\nnameserver 192.0.2.53 # office\nsearch a b\ndomain c\n';
  t.is(resolvFile(spec({}), { host: false, addresses: [] }, machine), 'nameserver 192.0.2.53\nsearch c\n');
});

test("resolv.conf: uses Shoal's DNS server, the user's nameservers or the reachable ones of the host", (t) => {
  const machine = 'nameserver 127.0.0.53\nnameserver 1.1.1.1\nsearch a b\noptions edns0\n';
  const network = { host: false, addresses: [] };
  t.is(resolvFile(spec({}), network, machine), 'nameserver 1.1.1.1\nsearch a b\noptions edns0\n');
  t.is(resolvFile(spec({}), { ...network, host: true }, machine), machine);
  t.is(resolvFile(spec({}), network, ''), 'nameserver 8.8.8.8\nnameserver 8.8.4.4\n');
  t.is(
    resolvFile(spec({ Dns: ['9.9.9.9'], DnsSearch: ['.'] }), network, machine),
    'nameserver 9.9.9.9\noptions edns0\n',
  );
  t.is(
    resolvFile(spec({}), { ...network, nameserver: '127.0.0.11' }, ''),
    'nameserver 127.0.0.11\noptions ndots:0\n',
  );
});

test('names: random names are unique, ids are hexadecimal, invalid names are refused', (t) => {
  const random = seededRandom(1);
  const taken = new Set<string>();
  for (let count = 0; count < 5000; count += 1) {
    const name = randomName(random, (word) => taken.has(word));
    t.false(taken.has(name));
    taken.add(checkedContainerName(name));
  }
  t.regex(randomId(random), /^[0-9a-f]{64}$/);
  t.is(checkedContainerName('/a.b-c_d'), 'a.b-c_d');
  for (const wrong of ['b@d', '-x', 'x', ''])
    t.throws(() => checkedContainerName(wrong), { message: /Invalid container name/ });
});

test('timestamps: RFC 3339 without trailing zeros', (t) => {
  t.is(timestamp(0), '1970-01-01T00:00:00Z');
  t.is(timestamp(1500), '1970-01-01T00:00:01.5Z');
  t.is(timestamp(1.25), '1970-01-01T00:00:00.00125Z');
});

test('timestamps: a container never ends before its start', (t) => {
  const startedAt = timestamp(1_700_000_000_165);
  t.is(endedAtMs(1_700_000_000_163.76, { startedAt }), 1_700_000_000_165);
  t.is(endedAtMs(1_700_000_000_166.5, { startedAt }), 1_700_000_000_166.5);
});
