import test from 'ava';
import { containerRequest, inOrder, nameOf } from '#deploy/machine/import-docker/container-request.ts';
import type { ApiContainer, DockerObjects } from '#deploy/machine/import-docker/docker-objects.ts';
import { planImport } from '#deploy/machine/import-docker/plan.ts';

const NONE: DockerObjects = { daemonId: 'a', images: [], volumes: [], networks: [], containers: [] };

function container(name: string, settings: Partial<ApiContainer> = {}): ApiContainer {
  return {
    Id: `id-of-${name}`,
    Name: `/${name}`,
    Image: 'sha256:1',
    State: { Running: false },
    Config: { Image: 'web' },
    HostConfig: {},
    Mounts: [],
    NetworkSettings: {},
    ...settings,
  };
}

test('order: a container follows those whose namespaces or links it uses, also in a circle', (t) => {
  const a = container('a', { HostConfig: { NetworkMode: 'container:id-of-b' } });
  const b = container('b', { HostConfig: { Links: ['/c:/b/store'] } });
  const c = container('c', { HostConfig: { PidMode: 'container:id-of-a' } });
  t.deepEqual(inOrder([a, b, container('c')]).map(nameOf), ['c', 'b', 'a']);
  t.is(inOrder([a, b, c]).length, 3);
});

test('volumes without a name: the container gets the same ones, each at one mount point', (t) => {
  const named = { Type: 'volume', Source: 'data', Target: '/data' };
  const source = container('db', {
    HostConfig: { Mounts: [named, { Type: 'volume', Target: '/cache' }] },
    Mounts: [
      { Type: 'volume', Name: 'data', Source: '/v/data', Destination: '/data', RW: true },
      { Type: 'volume', Name: '4f1c', Source: '/v/4f1c', Destination: '/cache', RW: true },
    ],
  });
  const { HostConfig } = containerRequest(source, [source], []) as Pick<ApiContainer, 'HostConfig'>;
  t.deepEqual(HostConfig.Mounts, [named]);
  t.deepEqual(HostConfig.Binds, ['4f1c:/cache']);
});

test('what Shoal lacks is reported with the reason; what it has already is left as it is', (t) => {
  const volume = { Driver: 'local', Mountpoint: '/v' };
  const network = { Id: 'n', Scope: 'local', Driver: 'bridge' };
  const docker: DockerObjects = {
    ...NONE,
    images: [
      { Id: 'sha256:1', RepoTags: ['web:latest', 'had:1'], Created: 0, Size: 1 },
      { Id: 'sha256:2', RepoTags: [], Created: 0, Size: 1 },
    ],
    volumes: [
      { ...volume, Name: 'data' },
      { ...volume, Name: 'far', Driver: 'rexray' },
    ],
    networks: [
      { ...network, Name: 'bridge' },
      { ...network, Name: 'back' },
      { ...network, Name: 'odd', Driver: 'weave' },
    ],
    containers: [
      container('quota', { HostConfig: { StorageOpt: { size: '1G' } } }),
      container('logs', { HostConfig: { LogConfig: { Type: 'gelf' } } }),
      container('task', { Config: { Image: 'web', Labels: { 'com.docker.swarm.task.id': 'x' } } }),
      container('had', { State: { Running: true } }),
    ],
  };
  const images = [{ Id: 'sha256:3', RepoTags: ['had:1'], Created: 0, Size: 1 }];
  const plan = planImport(docker, { ...NONE, images, containers: [container('had')] });
  t.deepEqual(
    plan.images.map(({ name }) => name),
    ['web:latest'],
  );
  t.deepEqual(
    plan.volumes.map(({ Name }) => Name),
    ['data'],
  );
  t.deepEqual(
    plan.networks.map(({ name }) => name),
    ['back'],
  );
  t.deepEqual(
    plan.containers.map(({ name }) => name),
    ['logs'],
  );
  t.deepEqual(plan.starts, ['had']);
  const expected = [
    /^containers of swarm services/,
    /^container quota: --storage-opt/,
    /^image had:1: Shoal has another/,
  ];
  expected.push(
    /^volume far: its driver rexray/,
    /^network odd: its driver weave/,
    /^container logs: log driver gelf/,
  );
  t.is(plan.lost.length, expected.length, plan.lost.join('\n'));
  for (const [at, pattern] of expected.entries()) t.regex(plan.lost[at] ?? '', pattern);
});

test('import: a network stays without IPv4, and an endpoint keeps its gateway priority', (t) => {
  const six = { Name: 'six', Scope: 'local', Driver: 'bridge', EnableIPv4: false, EnableIPv6: true };
  const containers = [container('web', { NetworkSettings: { Networks: { six: { GwPriority: 5 } } } })];
  t.like(planImport({ ...NONE, networks: [six as DockerObjects['networks'][number]], containers }, NONE), {
    networks: [{ request: { EnableIPv4: false } }],
    containers: [{ request: { NetworkingConfig: { EndpointsConfig: { six: { GwPriority: 5 } } } } }],
  });
});
