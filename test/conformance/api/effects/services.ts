import { isDeepStrictEqual } from 'node:util';
import { ofService, ofTask } from '#deploy/package/manual/api-inputs.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Query } from '../description.ts';
import { CAPABILITIES, type Effect, effect, FAR_AHEAD, MIB, NO_MKDIR, type Probe } from './effect.ts';
import type { EffectLab } from './lab.ts';
import { MOUNT_PROBES } from './mounts.ts';

export interface ServiceBody extends Readonly<Record<string, unknown>> {
  readonly TaskTemplate?: { readonly ContainerSpec?: object } & Readonly<Record<string, unknown>>;
}

/** Completes the spec of the service `probe`, whose task sleeps and is not restarted. */
export function serviceBody({ TaskTemplate = {}, ...spec }: ServiceBody = {}): ServiceBody {
  const ContainerSpec = {
    Image: 'box',
    Args: ['sleep', '1000'],
    StopGracePeriod: 0,
    ...TaskTemplate.ContainerSpec,
  };
  return {
    Name: 'probe',
    ...spec,
    TaskTemplate: { RestartPolicy: { Condition: 'none' }, ...TaskTemplate, ContainerSpec },
  };
}

interface Task {
  readonly ID: string;
  readonly Status: {
    readonly State: string;
    readonly Err?: string;
    readonly ContainerStatus?: { readonly ContainerID: string };
  };
}

/** Waits for a task of the service `probe` whose state and error, as in `failed: REASON`, match. */
export function taskWith(lab: EffectLab, status: RegExp): Promise<Task> {
  return waitFor(`a task is ${status}`, async () => {
    const tasks = await lab.get<Task[]>('/tasks', { filters: { service: ['probe'] } });
    const texts = tasks.map(({ Status: { State, Err = '' } }) => `${State}: ${Err}`);
    const found = tasks[texts.findIndex((text) => status.test(text))];
    if (found === undefined) throw new Error(texts.join());
    return found;
  });
}

/**
 * Runs one task of a spec. The service is created with the spec and no replica, and then updated twice: to a spec without the
 * settings, and back. Throws unless both requests store the same, so that the task shows the effect of either.
 */
async function runTask(
  lab: EffectLab,
  body: ServiceBody,
  status = /^running/,
): Promise<Task & { container: string }> {
  const read = () => lab.get<{ Version: { Index: number }; Spec: object }>('/services/probe');
  const withReplicas = (spec: ServiceBody, Replicas: number) => ({
    ...serviceBody(spec),
    Mode: { Replicated: { Replicas } },
  });
  const update = async (spec: object) =>
    lab.post('/services/probe/update', spec, { version: (await read()).Version.Index });
  await lab.post('/services/create', withReplicas(body, 0));
  const { Spec } = await read();
  await update(withReplicas({}, 0));
  await update(withReplicas(body, 1));
  if (!isDeepStrictEqual({ ...Spec, Mode: null }, { ...(await read()).Spec, Mode: null }))
    throw new Error('an update has stored another spec than the creation');
  const task = await taskWith(lab, status);
  return { ...task, container: task.Status.ContainerStatus?.ContainerID ?? '' };
}

async function outputOf(lab: EffectLab, script: string, spec: object): Promise<string> {
  const ContainerSpec = { Args: ['sh', '-c', `${script}; true`], ...spec };
  return lab.logs((await runTask(lab, { TaskTemplate: { ContainerSpec } }, /^complete/)).container);
}

const seccomp = (Mode: string, more: object = {}) => ({ Privileges: { Seccomp: { Mode, ...more } } });
const FILTERED = 'grep Seccomp: /proc/self/status';

const PROBES: readonly Probe[] = [
  ...MOUNT_PROBES,
  {
    inputs: 'Image Command Args Hostname Env Dir User Groups TTY ReadOnly Privileges.Seccomp.Mode=default',
    body: {
      ...{
        Command: ['env', 'B=entry'],
        Env: ['A=env'],
        Hostname: 'one',
        Dir: '/data',
        User: '12:34',
        Groups: ['77'],
      },
      ...{ TTY: true, ReadOnly: true, ...seccomp('default') },
    },
    script: `echo $A $B $(hostname) $PWD $(id -u) $(id -G) $(tty) $(${FILTERED}) $(grep " / " /proc/mounts)`,
    prints: /^env entry one \/data 12 34 77 \/dev\/pts\/0 Seccomp: 2 \S+ \/ overlay ro,/,
  },
  {
    inputs:
      'CapabilityAdd CapabilityDrop OomScoreAdj Sysctls Ulimits.{Name,Soft,Hard} Init Privileges.NoNewPrivileges',
    body: {
      ...{ CapabilityAdd: ['CAP_NET_ADMIN'], CapabilityDrop: ['CAP_CHOWN'], OomScoreAdj: 321, Init: true },
      ...{ Sysctls: { 'kernel.msgmax': '4321' }, Ulimits: [{ Name: 'nofile', Soft: 100, Hard: 200 }] },
      Privileges: { NoNewPrivileges: true },
    },
    script: `${CAPABILITIES}; cat /proc/self/oom_score_adj /proc/sys/kernel/msgmax; ulimit -Sn; ulimit -Hn; echo $PPID; grep NoNewPrivs /proc/self/status`,
    prints: /^4096\n321\n4321\n100\n200\n1\nNoNewPrivs:\s1$/,
  },
  {
    inputs: 'Hosts DNSConfig.{Nameservers,Search,Options} Privileges.Seccomp.{Mode=custom,Profile}',
    body: {
      Hosts: ['192.0.2.1 db'],
      DNSConfig: { Nameservers: ['127.0.0.9'], Search: ['a.test'], Options: ['ndots:3'] },
      ...seccomp('custom', { Profile: btoa(NO_MKDIR) }),
    },
    script: 'mkdir /x 2>&1; grep -w db /etc/hosts; sort /etc/resolv.conf',
    prints: /not permitted\n192\.0\.2\.1\sdb\n.*nameserver 127\.0\.0\.9\noptions ndots:3\nsearch a\.test$/s,
  },
];

const HEALTHCHECK = {
  Test: ['CMD', 'true'],
  Interval: 1e9,
  Timeout: 6e10,
  StartPeriod: 6e10,
  StartInterval: 1e8,
  Retries: 5,
};

const container = effect(
  'service: the container of a task has the settings whose effect the tests of containers show',
  ofService(`
    TaskTemplate.ContainerSpec.{Labels,OpenStdin,StopSignal,StopGracePeriod,HealthCheck.*,Mounts.VolumeOptions.Labels}
    TaskTemplate.ContainerSpec.{Mounts.VolumeOptions.DriverConfig.Name,Privileges.Seccomp.Mode=unconfined}
    TaskTemplate.Resources.{Limits.*,SwapBytes,MemorySwappiness} TaskTemplate.LogDriver.{Name,Options}`),
  async (t, lab) => {
    const Mounts = [
      {
        Type: 'volume',
        Target: '/v',
        VolumeOptions: { Labels: { a: 'b' }, DriverConfig: { Name: 'local' } },
      },
    ];
    const shared = { Labels: { a: 'b' }, OpenStdin: true, StopSignal: 'KILL' };
    const { container: id } = await runTask(lab, {
      TaskTemplate: {
        ContainerSpec: {
          ...shared,
          StopGracePeriod: 3e9,
          HealthCheck: HEALTHCHECK,
          Mounts,
          ...seccomp('unconfined'),
        },
        Resources: {
          Limits: { NanoCPUs: 5e8, MemoryBytes: 64 * MIB, Pids: 33 },
          SwapBytes: MIB,
          MemorySwappiness: 7,
        },
        LogDriver: { Name: 'local', Options: { 'max-file': '2' } },
      },
    });
    t.like(await lab.get(`/containers/${id}/json`), {
      Config: { ...shared, StopTimeout: 3, Healthcheck: HEALTHCHECK },
      HostConfig: {
        ...{ NanoCpus: 5e8, Memory: 64 * MIB, PidsLimit: 33, MemorySwap: 65 * MIB, MemorySwappiness: 7 },
        ...{
          Mounts,
          SecurityOpt: ['seccomp=unconfined'],
          LogConfig: { Type: 'local', Config: { 'max-file': '2' } },
        },
      },
    });
  },
);

function fileEffect(kind: 'Secret' | 'Config'): Effect {
  const path = `/${kind.toLowerCase()}s`;
  const inputs = {
    ...ofTask(`${kind}s.{File.*,${kind}ID,${kind}Name}`),
    [`POST ${path}/create`]: 'Name Data Templating.Name',
  };
  return effect(`service: a task has the file of a ${kind.toLowerCase()}`, inputs, async (t, lab) => {
    const spec = { Name: 'file', Data: btoa('of {{.Service.Name}}'), Templating: { Name: 'golang' } };
    const { ID } = await lab.post<{ ID: string }>(`${path}/create`, spec);
    const File = { Name: '/data/given', UID: '12', GID: '34', Mode: 0o640 };
    const references = { [`${kind}s`]: [{ File, [`${kind}ID`]: ID, [`${kind}Name`]: 'file' }] };
    t.is(
      await outputOf(lab, 'stat -c "%u:%g %a" /data/given; cat /data/given', references),
      '12:34 640\nof probe',
    );
  });
}

const logs = effect(
  'service and task logs: streams, times and the number of lines select the output',
  Object.fromEntries(
    ['services', 'tasks'].map((kind) => [
      `GET /${kind}/{id}/logs`,
      '?{details,follow,stdout,stderr,since,timestamps,tail}',
    ]),
  ),
  async (t, lab) => {
    const Args = ['sh', '-c', 'echo a; echo b >&2; until [ -e /go ]; do sleep 0.1; done; echo c; sleep 1000'];
    const { ID, container: id } = await runTask(lab, { TaskTemplate: { ContainerSpec: { Args } } });
    await waitFor('both lines are logged', async () => (await lab.logs(id)).length === 3);
    const following = [];
    for (const line of ['GET /services/probe/logs', `GET /tasks/${ID}/logs`]) {
      const read = (query: Query) => lab.output({ line, query: { stdout: 1, stderr: 1, ...query } });
      t.deepEqual(
        [await read({ stderr: 0 }), await read({ stdout: 0 }), await read({ since: FAR_AHEAD })],
        ['a', 'b', ''],
      );
      t.regex(
        await read({ tail: 1, timestamps: 1, details: 1 }),
        new RegExp(`^\\d{4}-\\S+Z \\S*task.id=${ID}\\S* [ab]$`),
      );
      following.push(await lab.begin({ line, query: { stdout: 1, follow: 1 } }));
    }
    await lab.exec(id, 'touch /go');
    for (const response of following) t.true(await response.some((chunk: Buffer) => chunk.includes('c\n')));
  },
);

const networks = effect(
  'service: is found on its network by its aliases, at a virtual address or at those of its tasks',
  {
    ...ofService('{TaskTemplate.,}Networks.{Target,Aliases,DriverOpts} EndpointSpec.Mode={vip,dnsrr}'),
    'POST /networks/create': 'Attachable Scope',
    'GET /networks/{id}': '?scope ?verbose',
  },
  async (t, lab) => {
    await lab.post('/networks/create', { Name: 'wide', Scope: 'swarm', Attachable: true });
    t.like(await lab.get('/networks/wide', { scope: 'swarm' }), { Driver: 'overlay' });
    await t.throwsAsync(lab.get('/networks/wide', { scope: 'local' }), { message: /not found/ });
    const client = await lab.start({ HostConfig: { NetworkMode: 'wide' } });
    for (const Mode of ['vip', 'dnsrr']) {
      const DriverOpts = { 'com.docker.network.endpoint.ifname': 'named0' };
      const Networks = [{ Target: 'wide', Aliases: [Mode], DriverOpts }];
      const place = Mode === 'vip' ? { Networks } : { TaskTemplate: { Networks } };
      const { container: id } = await runTask(lab, { ...place, EndpointSpec: { Mode } });
      const find = async () =>
        /Address: ([\d.]+)$/.exec(await lab.exec(client, `nslookup -type=a ${Mode}.`))?.[1];
      const address = await waitFor('the alias is known', find);
      t.is((await lab.exec(id, 'ip address')).includes(` ${address}/`), Mode === 'dnsrr');
      t.regex(await lab.exec(id, 'ip link'), /named0/);
      t.like(await lab.get('/networks/wide', { verbose: 1 }), {
        Services: { probe: { VIP: Mode === 'vip' ? address : '' } },
      });
      await lab.delete('/services/probe');
    }
  },
);

const ports = effect(
  'service: its ports are published by the routing mesh or by the node, for each protocol',
  ofService(
    'EndpointSpec.Ports.{TargetPort,PublishedPort,PublishMode=ingress,PublishMode=host} EndpointSpec.Ports.Protocol={tcp,udp,sctp}',
  ),
  async (t, lab) => {
    const Ports = [
      { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8084, PublishMode: 'ingress' },
      ...['tcp', 'udp', 'sctp'].map((Protocol) => ({
        Protocol,
        TargetPort: 80,
        PublishedPort: 8085,
        PublishMode: 'host',
      })),
    ];
    const ContainerSpec = { Args: ['httpd', '-f', '-p', '80', '-h', '/data'] };
    const { container: id } = await runTask(lab, {
      TaskTemplate: { ContainerSpec },
      EndpointSpec: { Ports },
    });
    for (const port of [8084, 8085])
      t.like(await waitFor('an answer', () => fetch(`http://${lab.daemon.address}:${port}/from-image`)), {
        ok: true,
      });
    const bound = [{ HostPort: '8085' }];
    t.like(await lab.get(`/containers/${id}/json`), {
      NetworkSettings: { Ports: { '80/udp': bound, '80/sctp': bound } },
    });
  },
);

/** Requirements that no node meets, with the reason that the task shows. */
const UNMET: readonly (readonly [
  inputs: string,
  template: ServiceBody['TaskTemplate'] & object,
  reason: RegExp,
])[] = [
  ['Placement.Constraints', { Placement: { Constraints: ['node.role==worker'] } }, /node\.role ?== ?worker/],
  [
    'Placement.Platforms.Architecture',
    { Placement: { Platforms: [{ Architecture: 'mips' }] } },
    /unsupported platform/,
  ],
  ['Placement.Platforms.OS', { Placement: { Platforms: [{ OS: 'windows' }] } }, /unsupported platform/],
  ['Resources.Reservations.NanoCPUs', { Resources: { Reservations: { NanoCPUs: 1e13 } } }, /CPUs not free/],
  [
    'Resources.Reservations.MemoryBytes',
    { Resources: { Reservations: { MemoryBytes: 2 ** 50 } } },
    /reserve-memory/,
  ],
  [
    'Resources.Reservations.GenericResources.DiscreteResourceSpec.*',
    {
      Resources: {
        Reservations: { GenericResources: [{ DiscreteResourceSpec: { Kind: 'gpu', Value: 2 } }] },
      },
    },
    /2 gpu not free/,
  ],
  [
    'Resources.Reservations.GenericResources.NamedResourceSpec.*',
    {
      Resources: { Reservations: { GenericResources: [{ NamedResourceSpec: { Kind: 'gpu', Value: 'a' } }] } },
    },
    /gpu.* not free/,
  ],
];

/** Needs a swarm. */
export const SERVICES: readonly Effect[] = [
  ...PROBES.map(({ inputs, body, script, prints }) =>
    effect(`service: ${inputs}`, ofTask(inputs), async (t, lab) => {
      t.regex(await outputOf(lab, script, body), prints);
    }),
  ),
  ...UNMET.map(([inputs, TaskTemplate, reason]) =>
    effect(`service: ${inputs}`, ofService(`TaskTemplate.${inputs}`), async (t, lab) => {
      t.like(await runTask(lab, { TaskTemplate }, reason), { Status: { State: 'pending' } });
    }),
  ),
  ...[container, fileEffect('Secret'), fileEffect('Config'), logs, networks, ports],
];
