import test from 'ava';
import { configFields } from '#agent/api/images/image-config.ts';

const image = { created: '2024-01-01T00:00:00Z', config: { Cmd: ['sh'], Volumes: { '/data': {} } } };

test('inspect of a committed image: up to API 1.44 names the container and its configuration', (t) => {
  const committed = { container: 'c1', container_config: { Image: 'alpine:3', Cmd: ['touch', '/x'] } };
  t.like(configFields({ ...image, ...committed }, 44), {
    Container: 'c1',
    ContainerConfig: { Image: 'alpine:3', Cmd: ['touch', '/x'], Volumes: null },
  });
  t.false('Container' in configFields({ ...image, ...committed }, 45));
});

test('image inspect: up to API 1.44 ContainerConfig names the volumes of the image', (t) => {
  for (const minor of [24, 38, 44])
    t.like(configFields(image, minor), { Container: '', ContainerConfig: { Volumes: { '/data': {} } } });
  for (const minor of [45, 51]) t.false('ContainerConfig' in configFields(image, minor));
});

test('image inspect: ContainerConfig has the command of the last build instruction, with its arguments', (t) => {
  const madeBy = (created_by: string) => configFields({ ...image, history: [{ created_by }] }, 44);
  t.like(madeBy('|1 version=1 /bin/sh -c echo a b'), {
    ContainerConfig: { Cmd: ['|1', 'version=1', '/bin/sh', '-c', 'echo a b'] },
    Config: { Cmd: ['sh'] },
  });
  t.like(madeBy('/bin/sh -c #(nop)  CMD ["x"]'), {
    ContainerConfig: { Cmd: ['/bin/sh', '-c', '#(nop)  CMD ["x"]'] },
  });
  t.like(madeBy('bazel'), { ContainerConfig: { Cmd: ['sh'] } });
});

test('image inspect: up to API 1.49 Config has the fields of a container', (t) => {
  t.like(configFields(image, 49), { Config: { Hostname: '', Tty: false, Image: '', Cmd: ['sh'] } });
  t.deepEqual(configFields(image, 50), {
    Created: image.created,
    Config: {
      User: '',
      Env: null,
      Cmd: ['sh'],
      Volumes: { '/data': {} },
      WorkingDir: '',
      Entrypoint: null,
      OnBuild: null,
      Labels: null,
    },
  });
});

test('image inspect: up to API 1.43 an image without a creation time has a default one', (t) => {
  t.like(configFields({}, 43), { Created: '0001-01-01T00:00:00Z' });
  t.false('Created' in configFields({}, 44));
});
