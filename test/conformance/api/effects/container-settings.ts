import { readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { below, ofCreate } from '#deploy/package/manual/api-inputs.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { CAPABILITIES, type Effect, effect, MIB, NO_MKDIR, type Probe } from './effect.ts';
import { type ContainerBody, type EffectLab, HOST_FOLDER } from './lab.ts';
import { MOUNT_PROBES } from './mounts.ts';

const CONFIG_PROBES: readonly Probe[] = [
  {
    inputs: 'Image Cmd Entrypoint Hostname Domainname User Env WorkingDir',
    body: {
      ...{ Entrypoint: ['env', 'B=entry'], Env: ['A=env'] },
      ...{ Hostname: 'one', Domainname: 'test', User: '12:34', WorkingDir: '/data' },
    },
    script: 'echo $A $B $(hostname) $(cat /proc/sys/kernel/domainname) $(id -u):$(id -g) $PWD',
    prints: /^env entry one test 12:34 \/data$/,
  },
  {
    inputs: 'Tty Volumes HostConfig.ConsoleSize',
    body: { Tty: true, Volumes: { '/v': {} }, HostConfig: { ConsoleSize: [11, 22] } },
    script: 'echo $(stty size) $(grep -c " /v " /proc/mounts)',
    prints: /^11 22 1$/,
  },
  {
    inputs: 'NetworkDisabled',
    body: { NetworkDisabled: true, HostConfig: { NetworkMode: 'bridge' } },
    script: 'ip -o address | grep -vc " lo "',
    prints: /^0$/,
  },
];

const namespaceOfTest = (kind: string): string =>
  readlinkSync(`/proc/self/ns/${kind}`).replaceAll(/[[\]]/g, '.');

const HOST_PROBES: readonly Probe[] = [
  ...MOUNT_PROBES,
  {
    inputs: 'Binds Tmpfs ReadonlyRootfs ShmSize',
    body: {
      Binds: [`${HOST_FOLDER}:/m`],
      Tmpfs: { '/t': 'size=1m' },
      ReadonlyRootfs: true,
      ShmSize: 2 * MIB,
    },
    script: 'cat /m/file; touch /x 2>&1; grep " /t " /proc/mounts; grep " /dev/shm " /proc/mounts',
    prints: /^of the host\n.*Read-only.*\n.*size=1024k.*\n.*size=2048k/,
  },
  {
    inputs: 'MaskedPaths ReadonlyPaths',
    body: { MaskedPaths: ['/proc/version'], ReadonlyPaths: ['/data'] },
    script: 'cat /proc/version; touch /data/x 2>&1',
    prints: /^touch: .*Read-only/,
  },
  {
    inputs: 'NetworkMode Dns DnsSearch DnsOptions ExtraHosts',
    body: {
      ...{ NetworkMode: 'bridge', ExtraHosts: ['db:192.0.2.1'] },
      ...{ Dns: ['127.0.0.9'], DnsSearch: ['a.test'], DnsOptions: ['ndots:3'] },
    },
    script: 'ls -d /sys/class/net/eth0; grep -w db /etc/hosts; sort /etc/resolv.conf',
    prints: /eth0\n192\.0\.2\.1\sdb\n.*nameserver 127\.0\.0\.9\noptions ndots:3\nsearch a\.test$/s,
  },
  {
    inputs: 'CapAdd CapDrop GroupAdd OomScoreAdj Sysctls Ulimits.{Name,Soft,Hard} Init',
    body: {
      ...{ CapAdd: ['NET_ADMIN'], CapDrop: ['CHOWN'], GroupAdd: ['77'], OomScoreAdj: 321, Init: true },
      ...{ Sysctls: { 'kernel.msgmax': '4321' }, Ulimits: [{ Name: 'nofile', Soft: 100, Hard: 200 }] },
    },
    script: `${CAPABILITIES}; id -G; cat /proc/self/oom_score_adj /proc/sys/kernel/msgmax; ulimit -Sn; ulimit -Hn; echo $PPID`,
    prints: /^4096\n0 77\n321\n4321\n100\n200\n1$/,
  },
  {
    inputs: 'SecurityOpt',
    body: { SecurityOpt: ['no-new-privileges', `seccomp=${NO_MKDIR}`] },
    script: 'grep NoNewPrivs /proc/self/status; mkdir /x 2>&1',
    prints: /^NoNewPrivs:\s1\n.*not permitted/,
  },
  { inputs: 'Privileged', body: { Privileged: true }, script: CAPABILITIES, prints: /^4097$/ },
  {
    inputs: 'PidMode IpcMode UTSMode CgroupnsMode=host',
    body: { PidMode: 'host', IpcMode: 'host', UTSMode: 'host', CgroupnsMode: 'host' },
    script: 'for kind in pid ipc cgroup; do readlink /proc/self/ns/$kind; done; hostname',
    prints: new RegExp(`^${[...['pid', 'ipc', 'cgroup'].map(namespaceOfTest), hostname()].join('\n')}$`),
  },
  {
    inputs: 'CgroupnsMode=private',
    body: { CgroupnsMode: 'private' },
    script: 'cut -d: -f3 /proc/self/cgroup | sort -u',
    prints: /^\/$/,
  },
  {
    inputs: 'Devices.{PathOnHost,PathInContainer}',
    body: { Devices: [{ PathOnHost: '/dev/zero', PathInContainer: '/dev/other', CgroupPermissions: 'r' }] },
    script: 'stat -c %t:%T /dev/other',
    prints: /^1:5$/,
  },
];

function probeEffect({ inputs, body, script, prints }: Probe): Effect {
  return effect(`container: ${inputs}`, ofCreate(inputs), async (t, lab) => {
    t.regex(await lab.shell(script, body), prints);
  });
}

/** The limits that an update can change too, and the resources of the runtime that result. */
const LIMITS = {
  ...{ Memory: 64 * MIB, MemoryReservation: 32 * MIB },
  ...{ CpuShares: 512, CpuPeriod: 50_000, CpuQuota: 20_000, CpusetCpus: '0', CpusetMems: '0', PidsLimit: 33 },
};
const RESOURCES = {
  memory: { limit: 64 * MIB, reservation: 32 * MIB },
  cpu: { shares: 512, period: 50_000, quota: 20_000, cpus: '0', mems: '0' },
  pids: { limit: 33 },
};
const LIMIT_INPUTS = `${Object.keys(LIMITS).join(' ')} NanoCpus`;

/** Starts two containers with these settings: one gets them when it is created, the other by an update. */
async function startBothWays(
  lab: EffectLab,
  HostConfig: object,
  config: ContainerBody = {},
): Promise<string[]> {
  const updated = await lab.create(config);
  await lab.post(`/containers/${updated}/update`, HostConfig);
  await lab.post(`/containers/${updated}/start`);
  return [await lab.start({ ...config, HostConfig }), updated];
}

function ofCreateAndUpdate(inputs: string): Effect['inputs'] {
  return { ...ofCreate(below('HostConfig.', inputs)), 'POST /containers/{id}/update': inputs };
}

/** Fails at its first start, and succeeds at the second one. Later it keeps running. */
const ENDS_TWICE = [
  'sh',
  '-c',
  'echo >>/runs; case $(wc -l </runs) in 1) exit 1;; 2) exit 0;; esac; sleep 1000',
];

/** Returns the effect of a restart policy on a container, as fields of its inspection. */
function restartEffect(
  RestartPolicy: object,
  inputs: string,
  Cmd: readonly string[],
  expected: string,
): Effect {
  return effect(`container: ${inputs}`, ofCreateAndUpdate(inputs), async (t, lab) => {
    for (const id of await startBothWays(lab, { RestartPolicy }, { Cmd }))
      await t.notThrowsAsync(
        waitFor(expected, async () => {
          const found = await lab.get<{ RestartCount: number; State: { Status: string } }>(
            `/containers/${id}/json`,
          );
          return `${found.State.Status} after ${found.RestartCount}` === expected;
        }),
      );
  });
}

/** The fields of POST /containers/create and /update, apart from those for networks. */
export const CONTAINER_SETTINGS: readonly Effect[] = [
  ...CONFIG_PROBES.map(probeEffect),
  ...HOST_PROBES.map(({ inputs, body, ...probe }) =>
    probeEffect({ ...probe, inputs: below('HostConfig.', inputs), body: { HostConfig: body } }),
  ),
  effect('container: limits reach the runtime', ofCreateAndUpdate(LIMIT_INPUTS), async (t, lab) => {
    for (const id of await startBothWays(lab, LIMITS))
      t.like(lab.runtimeConfig(id).linux.resources, RESOURCES);
    for (const id of await startBothWays(lab, { NanoCpus: 5e8 }))
      t.like(lab.runtimeConfig(id).linux.resources.cpu, { quota: 50_000, period: 100_000 });
  }),
  restartEffect({ Name: 'no' }, 'RestartPolicy.Name=no', ENDS_TWICE, 'exited after 0'),
  restartEffect({ Name: 'on-failure' }, 'RestartPolicy.Name=on-failure', ENDS_TWICE, 'exited after 1'),
  restartEffect({ Name: 'always' }, 'RestartPolicy.Name=always', ENDS_TWICE, 'running after 2'),
  restartEffect(
    { Name: 'unless-stopped' },
    'RestartPolicy.Name=unless-stopped',
    ENDS_TWICE,
    'running after 2',
  ),
  restartEffect(
    { Name: 'on-failure', MaximumRetryCount: 1 },
    'RestartPolicy.MaximumRetryCount',
    ['false'],
    'exited after 1',
  ),
  effect(
    'container: annotations and rules for devices reach the runtime; an unknown runtime is refused',
    ofCreate('HostConfig.{Annotations,DeviceCgroupRules,Devices.CgroupPermissions,Runtime}'),
    async (t, lab) => {
      const Devices = [{ PathOnHost: '/dev/zero', PathInContainer: '/dev/other', CgroupPermissions: 'r' }];
      const HostConfig = {
        Annotations: { a: 'b' },
        DeviceCgroupRules: ['c 240:1 w'],
        Devices,
        Runtime: 'crun',
      };
      const { annotations, linux } = lab.runtimeConfig(await lab.start({ HostConfig }));
      t.like(annotations, { a: 'b' });
      const rules = linux.resources.devices.map(({ major, minor, access }) => `${major}:${minor} ${access}`);
      t.true(rules.includes('240:1 w') && rules.includes('1:5 r'), rules.join());
      await t.throwsAsync(lab.create({ HostConfig: { Runtime: 'other' } }), {
        message: /runtime name: other/,
      });
    },
  ),
  effect(
    'container: shares the volumes of another one, and labels a new volume',
    ofCreate('HostConfig.{VolumesFrom,Mounts.VolumeOptions.Labels}'),
    async (t, lab) => {
      const mount = {
        Type: 'volume',
        Source: 'labelled',
        Target: '/v',
        VolumeOptions: { Labels: { a: 'b' } },
      };
      const first = await lab.start({ HostConfig: { Mounts: [mount] } });
      await lab.exec(first, 'echo shared >/v/file');
      t.is(await lab.shell('cat /v/file', { HostConfig: { VolumesFrom: [first] } }), 'shared');
      t.like(await lab.get('/volumes/labelled'), { Labels: { a: 'b' } });
    },
  ),
  effect(
    'container: the health check runs in the shell of the container',
    ofCreate('Healthcheck.{Test,Interval} Shell'),
    async (t, lab) => {
      const Healthcheck = { Test: ['CMD-SHELL', 'echo $A'], Interval: 1e8 };
      const id = await lab.start({ Healthcheck, Shell: ['env', 'A=checked', 'sh', '-c'] });
      type Health = { State: { Health: { Log: { Output: string }[] | null } } };
      const ask = async () => (await lab.get<Health>(`/containers/${id}/json`)).State.Health.Log?.[4];
      // At the default interval, five checks would take 150 s.
      t.like(await waitFor('five checks have run', ask, 120_000), { Output: 'checked\n' });
    },
  ),
  effect(
    'container: log drivers keep the output or drop it, and options add details',
    {
      ...ofCreate('HostConfig.LogConfig.{Type=json-file,Type=local,Type=none,Config}'),
      'GET /containers/{id}/logs': '?details',
    },
    async (t, lab) => {
      const logsWith = async (Type: string, Config: object): Promise<string> => {
        const id = await lab.start({
          Cmd: ['echo', 'out'],
          Labels: { a: 'b' },
          HostConfig: { LogConfig: { Type, Config } },
        });
        await lab.post(`/containers/${id}/wait`);
        return lab.logs(id, { details: 1 });
      };
      t.is(await logsWith('json-file', { labels: 'a' }), 'a=b out');
      t.is(await logsWith('local', {}), 'out');
      await t.throwsAsync(logsWith('none', {}), { message: /does not support reading/ });
    },
  ),
];
