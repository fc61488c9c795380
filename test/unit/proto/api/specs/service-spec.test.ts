import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { withoutLaterFields } from '#manager/api/convert/gates.ts';
import { withAuth } from '#manager/control/registry-auth.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { codeOf, type FailureCode, messageOf } from '#proto/base/errors.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { anyServiceSpec } from '#test/support/arbitrary/specs.ts';
import fc from '#test/support/fast-check.ts';

type Json = Record<string, unknown>;

const examples = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../../../data/moby/cluster-examples.json'), 'utf8'),
) as Record<'serviceCreate' | 'serviceUpdate', Json> & { readonly service: { readonly Spec: Json } };

/** Any spec that the API can express: the runtime is always `container`, and no image is pinned. */
const anySpec = anyServiceSpec.map(
  ({ task: { runtime: _, pinned: __, ...task }, networksForTasks, networks, ...spec }): ServiceSpec => {
    const beside = task.networks?.length
      ? networks && { networks }
      : networksForTasks && { networksForTasks };
    return { ...spec, task, ...beside };
  },
);

function viaJson(spec: ServiceSpec): ServiceSpec {
  return decodeBody(serviceSpec, JSON.parse(JSON.stringify(serviceSpec.encode(spec))));
}

/** Returns whether `whole` contains all values of `part`, ignoring zero and empty values. */
function says(whole: unknown, part: unknown): boolean {
  if (part === undefined || part === 0 || part === '' || part === false) return true;
  if (Array.isArray(part))
    return part.length === 0 || (Array.isArray(whole) && part.every((item, at) => says(whole[at], item)));
  if (typeof part === 'object' && part !== null)
    return Object.entries(part).every(([key, value]) => says((whole as Json | undefined)?.[key], value));
  return whole === part;
}

test('service spec: reading a spec and sending it back does not change it', async (t) => {
  await fc.assert(
    fc.property(anySpec, (spec) => {
      const read = viaJson(spec);
      return isDeepStrictEqual(viaJson(read), read);
    }),
    { numRuns: 300 },
  );
  t.pass();
});

test('service spec: every field is converted, except for the credentials, which are never returned', async (t) => {
  await fc.assert(
    fc.property(anySpec, ({ networksForTasks: _, ...spec }) =>
      says(viaJson(spec), withAuth(spec, undefined)),
    ),
    { numRuns: 300 },
  );
  t.pass();
});

test('service spec: the examples in the API documentation are returned as sent', (t) => {
  const { Secrets, ...container } = (examples.serviceCreate['TaskTemplate'] as { ContainerSpec: Json })
    .ContainerSpec;
  t.truthy(Secrets, 'the example has a secret, which is another promise');
  const create = {
    ...examples.serviceCreate,
    TaskTemplate: { ...(examples.serviceCreate['TaskTemplate'] as Json), ContainerSpec: container },
  };
  for (const sent of [create, examples.serviceUpdate, examples.service.Spec]) {
    const back = serviceSpec.encode(decodeBody(serviceSpec, sent));
    t.true(says(back, sent), JSON.stringify(back));
  }
});

test('service spec: fields that Docker always returns are always present', (t) => {
  const spec = decodeBody(serviceSpec, {
    Name: 'a',
    TaskTemplate: { ContainerSpec: { Image: 'i', Privileges: {} }, RestartPolicy: {} },
    UpdateConfig: {},
    EndpointSpec: { Ports: [{ TargetPort: 80 }] },
  });
  t.deepEqual(serviceSpec.encode(spec), {
    Name: 'a',
    Labels: {},
    TaskTemplate: {
      ContainerSpec: {
        Image: 'i',
        Privileges: { CredentialSpec: null, SELinuxContext: null, NoNewPrivileges: false },
        Isolation: 'default',
      },
      RestartPolicy: { Condition: 'any', MaxAttempts: 0 },
      ForceUpdate: 0,
      Runtime: 'container',
    },
    Mode: { Replicated: { Replicas: 1 } },
    UpdateConfig: { Parallelism: 0, FailureAction: 'pause', MaxFailureRatio: 0, Order: 'stop-first' },
    EndpointSpec: { Mode: 'vip', Ports: [{ Protocol: 'tcp', TargetPort: 80, PublishMode: 'ingress' }] },
  });
});

test('service spec: empty lists and maps are omitted; zero is kept where Docker distinguishes it from absent', (t) => {
  const body = {
    Name: 'a',
    Labels: {},
    TaskTemplate: {
      ContainerSpec: {
        Image: 'i',
        Env: [],
        Args: null,
        Labels: {},
        Init: false,
        StopGracePeriod: 0,
        DNSConfig: {},
      },
      Resources: { Limits: {}, Reservations: { NanoCPUs: 0 } },
      Placement: {},
      ForceUpdate: 0,
    },
    Mode: { Replicated: { Replicas: 0 } },
  };
  t.deepEqual(decodeBody(serviceSpec, body), {
    name: 'a',
    task: {
      container: { image: 'i', init: false, stopGracePeriodNs: 0, dns: {} },
      resources: { limits: {}, reservations: {} },
      placement: {},
    },
    mode: { kind: 'replicated', replicas: 0 },
  });
});

test('Spec.Networks: used when the task template has none, and returned where the client put them', (t) => {
  const front = [{ Target: 'front' }];
  const task = { ContainerSpec: { Image: 'i' } };
  const own = { ...task, Networks: [{ Target: 'back', Aliases: ['b'] }] };
  const cases: readonly { readonly sent: Json; readonly used: string }[] = [
    { sent: { TaskTemplate: task, Networks: front }, used: 'front' },
    { sent: { TaskTemplate: own, Networks: front }, used: 'back' },
    { sent: { TaskTemplate: { ...task, Networks: front } }, used: 'front' },
  ];
  for (const { sent, used } of cases) {
    const spec = decodeBody(serviceSpec, { Name: 'a', ...sent });
    t.is(spec.task.networks?.[0]?.target, used);
    const back = serviceSpec.encode(spec) as Json;
    t.deepEqual(back['Networks'], sent['Networks']);
    t.deepEqual((back['TaskTemplate'] as Json)['Networks'], (sent['TaskTemplate'] as Json)['Networks']);
  }
});

const container = (more: object): object => ({ TaskTemplate: { ContainerSpec: { Image: 'i', ...more } } });

const refused: readonly (readonly [title: string, body: unknown, code: FailureCode, message: string])[] = [
  [
    'credential specs',
    container({ Privileges: { CredentialSpec: { File: 'f' } } }),
    'NOT_IMPLEMENTED',
    'TaskTemplate.ContainerSpec.Privileges.CredentialSpec: credential specs are not supported yet',
  ],
  [
    'unknown mounts',
    container({ Mounts: [{ Type: 'sea', Target: '/v' }] }),
    'INVALID_ARGUMENT',
    'invalid MountType: "sea"',
  ],
  [
    'plugins as tasks',
    { TaskTemplate: { Runtime: 'plugin' } },
    'NOT_IMPLEMENTED',
    'TaskTemplate.Runtime: the runtime "plugin" is not supported',
  ],
  [
    'two modes',
    { Mode: { Replicated: {}, Global: {} } },
    'INVALID_ARGUMENT',
    'must specify only one service mode',
  ],
  [
    'unknown restart conditions',
    { TaskTemplate: { RestartPolicy: { Condition: 'maybe' } } },
    'INVALID_ARGUMENT',
    'invalid RestartCondition: "maybe"',
  ],
  [
    'unknown failure actions',
    { UpdateConfig: { FailureAction: 'cry' } },
    'INVALID_ARGUMENT',
    'unrecognized update failure action cry',
  ],
  [
    'unknown orders',
    { UpdateConfig: { Order: 'never' } },
    'INVALID_ARGUMENT',
    'unrecognized update order never',
  ],
  [
    'unknown endpoint modes',
    { EndpointSpec: { Mode: 'x' } },
    'INVALID_ARGUMENT',
    'invalid resolution mode: "x"',
  ],
  [
    'texts that are numbers',
    container({ Hostname: 5 }),
    'INVALID_ARGUMENT',
    'invalid JSON: TaskTemplate.ContainerSpec.Hostname must be a string, not 5',
  ],
  [
    'lists with holes',
    container({ Env: ['a', null] }),
    'INVALID_ARGUMENT',
    'invalid JSON: TaskTemplate.ContainerSpec.Env[1] must be something, not nothing',
  ],
  [
    'numbers beyond what is exact',
    { Mode: { Replicated: { Replicas: 2 ** 60 } } },
    'INVALID_ARGUMENT',
    'invalid JSON: Mode.Replicated.Replicas must be a count below 2^53, not 1152921504606847000',
  ],
  [
    'negative counts',
    { Mode: { Replicated: { Replicas: -1 } } },
    'INVALID_ARGUMENT',
    'invalid JSON: Mode.Replicated.Replicas must be a count below 2^53, not -1',
  ],
  ['no object at all', [], 'INVALID_ARGUMENT', 'invalid JSON: the body must be an object, not a list'],
];

for (const [title, body, code, message] of refused) {
  test(`refused with a reason: ${title}`, (t) => {
    const error = t.throws(() => decodeBody(serviceSpec, body));
    t.is(messageOf(error), message);
    t.is(codeOf(error), code);
  });
}

test('service spec: empty unsupported fields and unknown fields are ignored', (t) => {
  const body = container({
    Secrets: [],
    Configs: null,
    Privileges: { CredentialSpec: { Config: '', File: '' }, SELinuxContext: null },
    Sea: { Shell: 1 },
  });
  t.deepEqual(decodeBody(serviceSpec, body).task.container, { image: 'i', privileges: {} });
});

test('service spec: ForceUpdate takes every 64-bit counter', (t) => {
  const read = (ForceUpdate: number): unknown =>
    decodeBody(serviceSpec, { TaskTemplate: { ContainerSpec: { Image: 'i' }, ForceUpdate } }).task
      .forceUpdate;
  const [first, second] = [read(17_980_330_422_788_776), read(17_980_330_436_382_492)];
  t.true(Number.isSafeInteger(first) && Number.isSafeInteger(second));
  t.not(first, second);
  t.is(read(3), 3);
  t.throws(() => read(-1), { message: /ForceUpdate must be a count/ });
});

test('service spec: the SELinux context is returned with all its parts', (t) => {
  const body = container({ Privileges: { SELinuxContext: { Disable: true } } });
  t.like(serviceSpec.encode(decodeBody(serviceSpec, body)), {
    TaskTemplate: {
      ContainerSpec: {
        Privileges: { SELinuxContext: { Disable: true, User: '', Role: '', Type: '', Level: '' } },
      },
    },
  });
});

test('service spec: field names are case-insensitive, keys of labels and options are not', (t) => {
  const body = {
    name: 'a',
    LABELS: { mode: 'x', Mode: 'y' },
    mode: { global: {} },
    taskTemplate: {
      containerspec: { image: 'i', env: ['a=b'], Mounts: [{ type: 'volume', target: '/v' }] },
      logdriver: { name: 'json-file', options: { 'Max-Size': '1m' } },
    },
    endpointSpec: { ports: [{ targetport: 80, PUBLISHEDPORT: 8080 }] },
  };
  t.deepEqual(decodeBody(serviceSpec, body), {
    name: 'a',
    labels: { mode: 'x', Mode: 'y' },
    mode: { kind: 'global' },
    task: {
      container: { image: 'i', env: ['a=b'], mounts: [{ type: 'volume', target: '/v' }] },
      logDriver: { name: 'json-file', options: { 'Max-Size': '1m' } },
    },
    endpoint: {
      mode: 'vip',
      ports: [{ protocol: 'tcp', targetPort: 80, publishedPort: 8080, publishMode: 'ingress' }],
    },
  });
  const unsupported = { tasktemplate: { CONTAINERSPEC: { privileges: { credentialspec: { file: 'f' } } } } };
  t.throws(() => decodeBody(serviceSpec, unsupported), { message: /credential specs are not supported yet/ });
  t.deepEqual(withoutLaterFields({ mode: { globaljob: {} } }, 40), { Mode: {} });
});

const gated: readonly (readonly [minor: number, body: object, gone: object])[] = [
  [39, container({ Sysctls: { a: 'b' } }), container({})],
  [40, container({ Ulimits: [{ Name: 'n' }], CapabilityAdd: ['X'] }), container({})],
  [40, { Mode: { GlobalJob: {} } }, { Mode: {} }],
  [
    43,
    container({ Healthcheck: { StartInterval: 1, Retries: 2 } }),
    container({ Healthcheck: { Retries: 2 } }),
  ],
  [
    45,
    container({ Mounts: [{ TmpfsOptions: { Options: [['x']], Mode: 1 } }] }),
    container({ Mounts: [{ TmpfsOptions: { Mode: 1 } }] }),
  ],
];

test('service spec: settings that only Shoal has, swap and all mount options are returned as sent', (t) => {
  const ContainerSpec = {
    Image: 'i',
    Isolation: 'default',
    Mounts: [
      { Type: 'image', Source: 'data:1', Target: '/a', ImageOptions: { Subpath: 'www' } },
      {
        Type: 'bind',
        Source: '/b',
        Target: '/b',
        ReadOnly: true,
        BindOptions: { ReadOnlyForceRecursive: true },
      },
      {
        Type: 'bind',
        Source: '/b',
        Target: '/c',
        ReadOnly: true,
        BindOptions: { ReadOnlyNonRecursive: true },
      },
      { Type: 'tmpfs', Target: '/t', TmpfsOptions: { Options: [['noexec'], ['exec']] } },
      { Type: 'cluster', Source: 'v', Target: '/v', ClusterOptions: {} },
      { Type: 'npipe', Source: 'p', Target: '/p' },
    ],
    Privileged: true,
    Devices: [{ PathOnHost: '/dev/fuse', PathInContainer: '/dev/f', CgroupPermissions: 'rw' }],
    DeviceCgroupRules: ['c 1:3 rwm'],
    ShmSize: 1024,
    PidMode: 'host',
    IpcMode: 'shareable',
    SecurityOpt: ['seccomp=unconfined'],
    CgroupnsMode: 'host',
    Umask: 0o027,
  };
  const Resources = { Limits: { MemoryBytes: 1 << 30 }, SwapBytes: 0, MemorySwappiness: 0 };
  const body = { Name: 'a', TaskTemplate: { ContainerSpec, Resources } };
  const { TaskTemplate } = serviceSpec.encode(decodeBody(serviceSpec, withoutLaterFields(body, 51))) as Json;
  t.deepEqual(TaskTemplate, { ContainerSpec, Resources, ForceUpdate: 0, Runtime: 'container' });
});

test("service spec: fields newer than the client's API version are ignored", (t) => {
  for (const [minor, body, gone] of gated) {
    t.deepEqual(withoutLaterFields(body, minor), gone);
    t.deepEqual(withoutLaterFields(body, minor + 1), body);
  }
});
