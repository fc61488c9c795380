import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import test from 'ava';
import type { HostConfig } from '#agent/core/containers/container-types.ts';
import { watchHealth } from '#agent/core/execs/health.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import { leftoversOf } from '#test/support/engine/engine-lab.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';
import { ContainerApiLab, type CreateBody } from './api-lab.ts';

/*
 * The effects of containers' settings, and how the API shows them. The daemon has `--init`.
 */

let api: ContainerApiLab;

test.before(async () => {
  api = await ContainerApiLab.open('settings', { container: { init: true } });
});

test.after.always(async (t) => {
  await api[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(api.lab.instance), [], 'nothing is left on the machine');
});

const NO_MKDIR = JSON.stringify({
  defaultAction: 'SCMP_ACT_ALLOW',
  syscalls: [{ names: ['mkdir', 'mkdirat'], action: 'SCMP_ACT_ERRNO' }],
});
const NEW_CGROUP = 'cd /sys/fs/cgroup; [ -d pids ] && cd pids; mkdir probe.$$ && rmdir probe.$$ && echo made';
const SHM_ACCESS = `awk '$5 == "/dev/shm" { print substr($6, 1, 2) }' /proc/self/mountinfo | sort -u`;
const DEV = { Binds: ['/dev:/dev:ro'] };

const EFFECTS: readonly (readonly [
  title: string,
  line: string,
  body: CreateBody,
  output: RegExp,
  version?: string,
])[] = [
  [
    'a privileged container keeps the seccomp profile that it names',
    'mkdir /x',
    { HostConfig: { Privileged: true, SecurityOpt: [`seccomp=${NO_MKDIR}`] } },
    /not permitted/,
  ],
  ['control groups are read-only by default', NEW_CGROUP, {}, /Read-only/],
  [
    'writable-cgroups makes control groups writable',
    NEW_CGROUP,
    { HostConfig: { SecurityOpt: ['writable-cgroups=true'] } },
    /^made$/,
  ],
  [
    'writable-cgroups=false also holds for a privileged container',
    NEW_CGROUP,
    { HostConfig: { Privileged: true, SecurityOpt: ['writable-cgroups=false'] } },
    /Read-only/,
  ],
  [
    'no-new-privileges=1 is on',
    'grep NoNewPrivs /proc/self/status',
    { HostConfig: { SecurityOpt: ['no-new-privileges=1'] } },
    /1$/,
  ],
  [
    'a privileged container may use low ports without root',
    'cat /proc/sys/net/ipv4/ip_unprivileged_port_start',
    { HostConfig: { Privileged: true } },
    /^0$/,
  ],
  ['a read-only /dev of the host replaces the mounts below /dev', SHM_ACCESS, { HostConfig: DEV }, /^ro$/],
  [
    'before API 1.44, the mounts below a read-only bind stay writable',
    SHM_ACCESS,
    { HostConfig: DEV },
    /^rw$/,
    '1.43',
  ],
  [
    'a container with /dev of the host gets a terminal',
    'test -t 1 && echo yes',
    { Tty: true, HostConfig: { Privileged: true, Binds: ['/dev:/dev'] } },
    /^yes$/,
  ],
  [
    'NetworkDisabled leaves only the loopback interface',
    'ip route; ip -o link show up | cut -d: -f2',
    { NetworkDisabled: true, HostConfig: { NetworkMode: 'host' } },
    /^lo$/,
  ],
  ["the daemon's --init applies", 'cat /proc/1/comm', {}, /^docker-init$/],
  [
    "Init: false overrides the daemon's --init",
    'cat /proc/1/comm; true',
    { HostConfig: { Init: false } },
    /^sh$/,
  ],
];

for (const [title, line, body, output, version] of EFFECTS)
  test.serial(`run: ${title}`, async (t) => {
    t.regex(await api.shell(line, body, version), output);
  });

test.serial('inspect: shows the settings as Docker completes them', async (t) => {
  const Healthcheck = { Test: ['NONE'], StartPeriod: null as unknown as number, Retries: 0 };
  const { Config, HostConfig, Mounts } = await api.inspect(
    await api.create({
      Cmd: [''],
      WorkingDir: '/tmp/',
      Healthcheck,
      HostConfig: { Privileged: true, Binds: ['/:/host', '/etc:/e'] },
    }),
  );
  t.like(Config, { Cmd: [''], WorkingDir: '/tmp' });
  t.deepEqual(Config.Healthcheck, { Test: ['NONE'] });
  t.like(HostConfig, { Init: undefined, MaskedPaths: null, ReadonlyPaths: null });
  t.deepEqual(
    Mounts.map(({ Propagation }) => Propagation),
    ['rslave', 'rprivate'],
  );
});

test.serial(
  'create: a port with an empty list of bindings is published, with a warning since API 1.52',
  async (t) => {
    const body = { Image: 'busybox', HostConfig: { PortBindings: { '80/tcp': [] } } };
    for (const [version, warnings] of [
      ['1.51', 0],
      ['1.52', 1],
    ] as const) {
      const { Id, Warnings } = await api.call<{ Id: string; Warnings: string[] }>(
        'POST /containers/create',
        { body },
        version,
      );
      t.is(Warnings.filter((text) => text.includes('80/tcp')).length, warnings);
      t.deepEqual((await api.inspect(Id)).HostConfig.PortBindings, {
        '80/tcp': [{ HostIp: '', HostPort: '' }],
      });
    }
  },
);

test.serial(
  'inspect: API 1.48 adds the manifest, and the newest API keeps the deprecated fields',
  async (t) => {
    const id = await api.create({ MacAddress: '02:00:00:00:00:01' }, '1.54');
    t.is((await api.inspect(id, '1.47')).ImageManifestDescriptor, undefined);
    const newest = await api.inspect(id, '1.54');
    t.deepEqual(newest.ImageManifestDescriptor?.platform, HOST_PLATFORM);
    t.like(newest, {
      Config: { MacAddress: '02:00:00:00:00:01', OnBuild: null },
      NetworkSettings: { Bridge: '', IPAddress: '' },
    });
  },
);

test.serial('inspect: finds a container by the name of a link', async (t) => {
  const db = await api.lab.create({}, { NetworkMode: 'bridge' }, 'db');
  await api.lab.create({}, { NetworkMode: 'bridge', Links: ['db:store'] }, 'app');
  t.is((await api.inspect('app/store')).Id, db);
  await t.throwsAsync(api.inspect('app/db'), { message: 'No such container: app/db' });
});

test.serial('list: filters by annotation, and has the fields of its API version', async (t) => {
  const Annotations = { team: 'red' };
  const Id = await api.create({ HostConfig: { Annotations } });
  const list = (annotation: string, version: string) =>
    api.call<object[]>(
      'GET /containers/json',
      { query: { all: '1', filters: JSON.stringify({ annotation: [annotation] }) } },
      version,
    );
  t.deepEqual(await list('team=blue', '1.54'), []);
  t.like(await list('team', '1.45'), [{ Id, HostConfig: { Annotations: undefined } }]);
  t.like(await list('team=red', '1.47'), [
    { HostConfig: { Annotations }, ImageManifestDescriptor: undefined },
  ]);
  t.like(await list('team', '1.51'), [
    { ImageManifestDescriptor: { platform: HOST_PLATFORM }, Health: undefined },
  ]);
  t.like(await list('team', '1.52'), [{ Health: { Status: 'none', FailingStreak: 0 } }]);
});

test.serial('create: NetworkDisabled gives no endpoint and publishes no port', async (t) => {
  const HostConfig = { NetworkMode: 'bridge', PortBindings: { '80/tcp': [{}] } };
  const { NetworkSettings } = await api.inspect(await api.run({ NetworkDisabled: true, HostConfig }));
  t.like(NetworkSettings, { SandboxID: '', SandboxKey: '', IPAddress: '' });
  const { Ports, Networks } = NetworkSettings as Record<string, unknown>;
  t.deepEqual([Ports, Networks], [{}, {}]);
});

test.serial('stats: name the operating system since API 1.52', async (t) => {
  const line = `GET /containers/${await api.create()}/stats?stream=0`;
  t.like(await api.call(line, {}, '1.51'), { os_type: undefined });
  t.like(await api.call(line, {}, '1.52'), { os_type: 'linux' });
});

test.serial(
  'update: a PidsLimit of 0 removes the limit, except before API 1.40; other settings stay',
  async (t) => {
    const id = await api.run({ HostConfig: { PidsLimit: 32 } });
    const { execs, containers } = api.lab.engine;
    const limitAfter = async (body: HostConfig, version?: string): Promise<string> => {
      await api.call(`POST /containers/${id}/update`, { body }, version);
      const line = 'cat /sys/fs/cgroup/pids.max /sys/fs/cgroup/pids/pids.max 2>/dev/null';
      return (await execs.runToEnd(containers.find(id), ['sh', '-c', line], 100, timeLimit())).output.trim();
    };
    t.is(await limitAfter({ PidsLimit: 0 }, '1.39'), '32');
    t.is(await limitAfter({ PidsLimit: null, Privileged: true }), '32');
    t.is(await limitAfter({ PidsLimit: 0 }), 'max');
    t.like((await api.inspect(id)).HostConfig, { PidsLimit: 0, Privileged: false });
  },
);

test.serial(
  '--ipc container: is stored by id, and shares /dev/shm through a chain of containers',
  async (t) => {
    const donor = await api.lab.run(
      { Cmd: ['sh', '-c', 'touch /dev/shm/mark; echo ready; sleep 1000'] },
      { IpcMode: 'shareable' },
      'donor',
    );
    await api.lab.untilSaid(donor, 'ready');
    const second = await api.create({ HostConfig: { IpcMode: 'container:donor' } });
    t.is((await api.inspect(second)).HostConfig.IpcMode, `container:${donor}`);
    await api.call(`POST /containers/${donor}/rename?name=renamed`);
    await api.call(`POST /containers/${second}/start`);
    t.is(await api.shell('ls /dev/shm', { HostConfig: { IpcMode: `container:${second}` } }), 'mark');
  },
);

test.serial('volume-subpath: only an empty folder is filled from the image', async (t) => {
  const whole = { HostConfig: { Binds: ['parts:/v'] } };
  await api.shell('cd /v; mkdir empty used; touch used/own; ln -s empty link', whole);
  const listing = (Subpath: string) =>
    api.shell('ls /data', {
      HostConfig: {
        Mounts: [{ Type: 'volume', Source: 'parts', Target: '/data', VolumeOptions: { Subpath } }],
      },
    });
  t.deepEqual([await listing('link'), await listing('used')], ['from-image', 'own']);
  t.is(await api.shell('cd /v; echo * empty/*', whole), 'empty link used empty/from-image');
});

async function namesIn(path: string): Promise<string[]> {
  const input = await buffer(await api.client().open('GET', path, { signal: timeLimit() }));
  return execFileSync('tar', ['-tP'], { input }).toString().trim().split('\n');
}

test.serial('cp: the archive of / begins with the entry /', async (t) => {
  const names = await namesIn(`/containers/${await api.create()}/archive?path=/`);
  t.is(names[0], '/');
  t.true(names.includes('/etc/passwd'));
});

test.serial('export: has the same files whether the container runs or not, without its mounts', async (t) => {
  const line = 'touch /new /data/mounted; rm /etc/group; echo ready; sleep 1000';
  const id = await api.run({ Cmd: ['sh', '-c', line], HostConfig: { Tmpfs: { '/data': '' }, Init: false } });
  await api.lab.untilSaid(id, 'ready');
  const names = await namesIn(`/containers/${id}/export`);
  const candidates = ['new', 'data/from-image', 'data/mounted', 'etc/group', 'proc/version'];
  t.deepEqual(
    candidates.filter((name) => names.includes(name)),
    ['new', 'data/from-image'],
  );
  await api.call(`POST /containers/${id}/kill`);
  t.deepEqual(await namesIn(`/containers/${id}/export`), names);
});

test.serial('exec start: ConsoleSize is the size of the terminal', async (t) => {
  // crun sets the size while the command is already starting.
  const sized = 'until stty size 2>/dev/null | grep . > /tmp/size; do :; done';
  const body = { Cmd: ['sh', '-c', `${sized}; mv /tmp/size /size`], Tty: true };
  const id = await api.run({ Cmd: ['sh', '-c', 'until cat /size 2>/dev/null; do sleep 0.05; done'] });
  const { Id } = await api.call<{ Id: string }>(`POST /containers/${id}/exec`, { body });
  await api.call(`POST /exec/${Id}/start`, { body: { Detach: true, ConsoleSize: [57, 123] } });
  await api.call(`POST /containers/${id}/wait`);
  t.is((await api.lab.said(id)).out, '57 123\n');
});

test.serial('health check: the timeout begins when the command runs', async (t) => {
  const { execs, containers } = api.lab.engine;
  const [clock, probed] = [new VirtualClock(), Promise.withResolvers<boolean>()];
  const container = containers.find(await api.run());
  container.updateSpec({ config: { ...container.spec.config, Healthcheck: { Test: ['CMD', 'true'] } } });
  const runToEnd: typeof execs.runToEnd = async (...[, , , signal, opts]) => {
    await clock.sleep(45_000);
    const hasTimedOutEarly = signal.aborted;
    opts?.onStart?.();
    await clock.sleep(60_000);
    probed.resolve(!hasTimedOutEarly && signal.aborted);
    return { exitCode: 0, output: '' };
  };
  t.teardown(watchHealth(container, { ...api.lab.engine.modules, clock, execs: { runToEnd } }) ?? t.fail);
  await clock.advance(200_000);
  t.true(await probed.promise);
});

test.serial('health check: a command that never starts times out', async (t) => {
  const { execs, containers } = api.lab.engine;
  const clock = new VirtualClock();
  const container = containers.find(await api.run());
  container.updateSpec({ config: { ...container.spec.config, Healthcheck: { Test: ['CMD', 'true'] } } });
  const runToEnd: typeof execs.runToEnd = async (...[, , , signal]) => {
    await once(signal, 'abort');
    throw signal.reason;
  };
  t.teardown(watchHealth(container, { ...api.lab.engine.modules, clock, execs: { runToEnd } }) ?? t.fail);
  await clock.advance(100_000);
  await waitFor('a failed check', () => container.run.health?.FailingStreak === 1);
  t.regex(container.run.health?.Log[0]?.Output ?? '', /exceeded timeout/);
});

test.serial('attach: a client that disconnects from a silent container is released', async (t) => {
  const id = await api.create();
  const client = connect(api.socket);
  client.write(
    `POST /containers/${id}/attach?stream=1&stdout=1 HTTP/1.1\r\nHost: d\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n`,
  );
  await once(client, 'data', { signal: timeLimit() });
  const { io } = api.lab.engine.containers.find(id);
  t.true(io.hasClients);
  client.destroy();
  await waitFor('the client is released', () => !io.hasClients);
});
