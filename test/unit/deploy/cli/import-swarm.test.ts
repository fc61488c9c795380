import test from 'ava';
import { parse } from 'yaml';
import { type ImportedStack, stackFilesOf } from '#deploy/machine/import-swarm/stack-files.ts';
import type { SwarmObjects } from '#deploy/machine/import-swarm/swarm-objects.ts';
import type { ServiceJson } from '#proto/api/docker.ts';

const NONE: SwarmObjects = {
  services: [],
  networks: [],
  secrets: [],
  configs: [],
  addressPools: ['10.0.0.0/8'],
};
const OVERLAY = { Driver: 'overlay', Scope: 'swarm' };

/** Creates a service as Docker returns it; `container` and `task` are additional settings. */
function service(Name: string, { stack = '', container = {}, task = {} } = {}): ServiceJson {
  const Labels = stack === '' ? {} : { 'com.docker.stack.namespace': stack };
  const ContainerSpec = { Image: 'web:1', Isolation: 'default', ...container };
  const TaskTemplate: object = { ContainerSpec, ForceUpdate: 0, Runtime: 'container', ...task };
  const Spec = { Name, Labels, TaskTemplate, Mode: { Replicated: { Replicas: 1 } } };
  return { ID: Name, Spec } as never;
}

function importOne(objects: Partial<SwarmObjects>, digests = false): ImportedStack & { content: Content } {
  const [stack, ...others] = stackFilesOf({ ...NONE, ...objects }, { digests });
  if (stack === undefined || others.length > 0) throw new Error('expected one stack');
  return { ...stack, content: parse(String(stack.files[0]?.data)) as Content };
}

type Content = Readonly<Record<string, Readonly<Record<string, Readonly<Record<string, unknown>>>>>>;

test('services without a stack get a file of their own; their networks and volumes keep their names', (t) => {
  const { name, before, lost, content } = importOne({
    services: [
      service('web', {
        container: { Mounts: [{ Type: 'volume', Source: 'data', Target: '/data' }] },
        task: { Networks: [{ Target: 'n1' }] },
      }),
    ],
    networks: [
      {
        ...OVERLAY,
        Id: 'n1',
        Name: 'front',
        Attachable: true,
        Labels: { 'used by': "it's me" },
        IPAM: { Config: [{ Subnet: '192.168.3.0/24' }] },
      },
    ],
  });
  t.is(name, 'services');
  t.deepEqual(lost, []);
  t.deepEqual(before, [
    `docker network create --driver overlay --attachable --subnet 192.168.3.0/24 --label 'used by=it'\\''s me' front`,
  ]);
  t.deepEqual(content.networks, { front: { external: true, name: 'front' } });
  t.deepEqual(content.volumes, { data: { external: true, name: 'data' } });
  t.deepEqual(content.services?.web, {
    image: 'web:1',
    volumes: [{ type: 'volume', source: 'data', target: '/data' }],
    networks: { front: null },
    deploy: { replicas: 1 },
  });
});

test('images: a digest that the swarm added is left out, unless --digests is given', (t) => {
  const digest = `sha256:${'0'.repeat(64)}`;
  const imageOf = (image: string, digests = false): unknown =>
    importOne({ services: [service('web', { container: { Image: image } })] }, digests).content.services?.web
      ?.image;
  t.is(imageOf(`registry:5000/web:1@${digest}`), 'registry:5000/web:1');
  t.is(imageOf(`registry:5000/web:1@${digest}`, true), `registry:5000/web:1@${digest}`);
  t.is(imageOf(`registry:5000/web@${digest}`), `registry:5000/web@${digest}`);
});

test('what Shoal lacks is left out of the file and reported with the reason', (t) => {
  const inStack = { 'com.docker.stack.namespace': 'shop' };
  const { content, lost } = importOne({
    services: [
      service('shop_web', {
        stack: 'shop',
        container: {
          Groups: ['audio'],
          Mounts: [
            {
              Type: 'volume',
              Source: 'shop_nfs',
              Target: '/a',
              VolumeOptions: { Labels: inStack, DriverConfig: { Name: 'rexray' } },
            },
            { Type: 'cluster', Source: 'csi', Target: '/b' },
          ],
        },
        task: {
          LogDriver: { Name: 'fluentd' },
          Networks: [{ Target: 'n1', Aliases: ['web'] }, { Target: 'n2' }],
        },
      }),
      service('shop_plugin', { stack: 'shop', task: { Runtime: 'plugin' } }),
      service('shop_loop', { stack: 'shop', container: { Env: ['A={{.Nothing}}'] } }),
    ],
    networks: [
      {
        ...OVERLAY,
        Id: 'n1',
        Name: 'shop_safe',
        Labels: inStack,
        Options: { encrypted: '' },
        EnableIPv6: true,
      },
      { Id: 'n2', Name: 'shop_weave', Scope: 'swarm', Driver: 'weave', Labels: inStack, Options: { a: 'b' } },
    ],
  });
  t.deepEqual(Object.keys(content.services ?? {}), ['web']);
  t.deepEqual(content.networks, { safe: { driver_opts: { encrypted: '' } }, weave: null });
  t.deepEqual(content.volumes, { nfs: { driver: 'rexray' } });
  const expected = [
    /^service shop_loop: it is left out, because Shoal refuses it: .*Nothing/,
    /^service shop_plugin: it is left out, because Shoal refuses it: .*"plugin" is not supported/,
    /^service web: groups \["audio"\]/,
    /^service web: the cluster mount at \/b: it is left out/,
    /^service web: log driver fluentd: Shoal has journald, json-file/,
    /^network shop_safe: it has no IPv6/,
    /^network shop_weave: its driver weave is replaced by overlay/,
    /^volume shop_nfs: its driver rexray is a plugin/,
  ];
  t.is(lost.length, expected.length, lost.join('\n'));
  for (const [at, pattern] of expected.entries()) t.regex(lost[at] ?? '', pattern);
});

test('secrets and configs: data of configs becomes files; the command for each secret is named', (t) => {
  const Labels = { 'com.docker.stack.namespace': 'a' };
  const file = { UID: '0', GID: '0', Mode: 0o400 };
  const { files, before, content } = importOne({
    services: [
      service('a_web', {
        stack: 'a',
        container: {
          Secrets: [{ SecretID: 's', SecretName: 'a_key', File: { ...file, Name: 'key' } }],
          Configs: [
            { ConfigID: 'c', ConfigName: 'a_conf', File: { ...file, Name: '/etc/conf', Mode: 0o444 } },
          ],
        },
      }),
    ],
    secrets: [{ Spec: { Name: 'a_key', Labels } }, { Spec: { Name: 'unused' } }] as never,
    configs: [{ Spec: { Name: 'a_conf', Labels, Data: 'aGk=' } }] as never,
  });
  t.deepEqual(before, ['docker secret create a_key FILE']);
  t.deepEqual(content.secrets, { key: { external: true, name: 'a_key' } });
  t.deepEqual(content.configs, { conf: { file: './configs/a_conf' } });
  t.is(Buffer.from(files[1]?.data ?? '').toString(), 'hi');
  t.regex(String(files[0]?.data), /mode: 0400\n/);
});

test('names and values from the swarm cannot leave the folder, the comment or their text', (t) => {
  const stack = '../../etc/x\nservices: {}';
  const { path, files } = importOne({
    services: [service('web', { stack, container: { Env: ['PRICE=5$', 'UNSET'] } })],
  });
  t.is(path, '_._.._etc_x_services____.yml');
  const content = parse(String(files[0]?.data)) as Content;
  t.deepEqual(content.services?.web?.environment, { PRICE: '5$$', UNSET: null });
});
