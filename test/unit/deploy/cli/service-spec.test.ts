import test from 'ava';
import { mountOf } from '#deploy/cli/mount-option.ts';
import { parseBytes, parseCpus, parseFields, parseFileMode } from '#deploy/cli/option-values.ts';
import { withSettingOptions } from '#deploy/cli/service/setting-options.ts';
import { type CreateOpts, specOf } from '#deploy/cli/service-spec.ts';

const NONE: CreateOpts = {
  mode: 'replicated',
  publish: [],
  network: [],
  env: [],
  label: [],
  constraint: [],
  mount: [],
  secret: [],
  config: [],
  genericResource: [],
  privileged: false,
  device: [],
  securityOpt: [],
};
const specWith = (opts: Partial<CreateOpts>): object =>
  specOf('web', [], { ...NONE, ...opts }, (kind, name) => `id of ${kind} ${name}`);

test('sizes and CPUs: units are powers of 1024; other texts are refused', (t) => {
  t.deepEqual(['5', '2k', '1.5M', '1g', '3MiB', '7b'].map(parseBytes), [
    5,
    2048,
    1_572_864,
    2 ** 30,
    3 << 20,
    7,
  ]);
  t.deepEqual(['0.5', '.25', '2'].map(parseCpus), [5e8, 2.5e8, 2e9]);
  for (const text of ['', 'm', '-1', '1x', '1,5g']) t.throws(() => parseBytes(text), undefined, text);
  t.throws(() => parseCpus('half'));
});

test('file modes: octal; other texts are refused', (t) => {
  t.deepEqual(['0400', '1777'].map(parseFileMode), [0o400, 0o1777]);
  for (const text of ['', '9', 'r--', '0x1']) t.throws(() => parseFileMode(text), undefined, text);
});

test('fields: quotes protect commas', (t) => {
  t.deepEqual(parseFields('a=1,"b=2,3",c'), [
    ['a', '1'],
    ['b', '2,3'],
    ['c', ''],
  ]);
});

const mounts: readonly (readonly [option: string, mount: object])[] = [
  ['source=data,target=/d', { Type: 'volume', Source: 'data', Target: '/d' }],
  [
    'type=image,src=data:1,dst=/d,image-subpath=www',
    { Type: 'image', Source: 'data:1', Target: '/d', ImageOptions: { Subpath: 'www' } },
  ],
  [
    'type=bind,src=/a,dst=/d,ro,bind-recursive=writable,bind-propagation=rslave',
    {
      Type: 'bind',
      Source: '/a',
      Target: '/d',
      ReadOnly: true,
      BindOptions: { ReadOnlyNonRecursive: true, Propagation: 'rslave' },
    },
  ],
  [
    'type=tmpfs,target=/t,tmpfs-size=1m,tmpfs-mode=1770',
    { Type: 'tmpfs', Target: '/t', TmpfsOptions: { SizeBytes: 1 << 20, Mode: 0o1770 } },
  ],
  [
    'dst=/d,volume-driver=local,volume-opt=type=nfs,"volume-opt=o=addr=a,rw"',
    {
      Type: 'volume',
      Target: '/d',
      VolumeOptions: { DriverConfig: { Name: 'local', Options: { type: 'nfs', o: 'addr=a,rw' } } },
    },
  ],
];

for (const [option, mount] of mounts)
  test(`--mount ${option}: becomes a mount of the Engine API`, (t) => t.deepEqual(mountOf(option), mount));

test('--mount: unknown keys and a missing target are refused', (t) => {
  t.throws(() => mountOf('target=/a,size=1'), { message: /unexpected key 'size'/ });
  t.throws(() => mountOf('source=a'), { message: /target is required/ });
  t.throws(() => mountOf('target=/a,bind-recursive=no'), { message: /must be "enabled", "disabled"/ });
});

test('service create: devices, files, resources and host settings go where the Engine API has them', (t) => {
  const spec = specWith({
    device: ['/dev/fuse', '/dev/a:/dev/b', '/dev/a:r', '/dev/a:/dev/b:rw'],
    secret: ['key', 'source=key,target=/k,uid=33,mode=0400'],
    config: ['conf'],
    genericResource: ['gpu=2'],
    limitMemory: 1024,
    pid: 'host',
  });
  const file = { Name: 'key', UID: '0', GID: '0', Mode: 0o444 };
  t.like(spec, {
    TaskTemplate: {
      ContainerSpec: {
        PidMode: 'host',
        Devices: [
          { PathOnHost: '/dev/fuse', PathInContainer: '/dev/fuse', CgroupPermissions: 'rwm' },
          { PathOnHost: '/dev/a', PathInContainer: '/dev/b', CgroupPermissions: 'rwm' },
          { PathOnHost: '/dev/a', PathInContainer: '/dev/a', CgroupPermissions: 'r' },
          { PathOnHost: '/dev/a', PathInContainer: '/dev/b', CgroupPermissions: 'rw' },
        ],
        Secrets: [
          { SecretID: 'id of secret key', SecretName: 'key', File: file },
          { SecretID: 'id of secret key', File: { Name: '/k', UID: '33', GID: '0', Mode: 0o400 } },
        ],
        Configs: [{ ConfigID: 'id of config conf', ConfigName: 'conf', File: { ...file, Name: 'conf' } }],
      },
      Resources: {
        Limits: { MemoryBytes: 1024 },
        Reservations: { GenericResources: [{ DiscreteResourceSpec: { Kind: 'gpu', Value: 2 } }] },
      },
    },
  });
});

test('service create: a job runs all its tasks at once unless told otherwise', (t) => {
  const modeOf = (opts: Partial<CreateOpts>): unknown => (specWith(opts) as { Mode: unknown }).Mode;
  const job = { mode: 'replicated-job', replicas: 5 };
  t.deepEqual(modeOf(job), { ReplicatedJob: { MaxConcurrent: 5, TotalCompletions: 5 } });
  t.deepEqual(modeOf({ ...job, maxConcurrent: 2 }), {
    ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 5 },
  });
  t.deepEqual(modeOf({ mode: 'global-job' }), { GlobalJob: {} });
  t.throws(() => modeOf({ maxConcurrent: 1 }), { message: /only be used with replicated-job mode/ });
  t.throws(() => modeOf({ mode: 'global-job', replicas: 1 }), { message: /replicas can only be used/ });
});

test('load balancing: options become labels, and an empty value removes one', (t) => {
  const labels = { 'shoal.network.affinity': 'client', 'shoal.network.drain': '1m', tier: 'web' };
  t.deepEqual(withSettingOptions(labels, { affinity: '', prefer: 'local' }), {
    'shoal.network.drain': '1m',
    'shoal.network.prefer': 'local',
    tier: 'web',
  });
  t.deepEqual(withSettingOptions(labels, {}), labels);
});
