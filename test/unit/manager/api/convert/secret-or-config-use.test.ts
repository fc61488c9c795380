import test from 'ava';
import type { UseView } from '#proto/api/services.ts';
import { ApiLab } from '../lab.ts';

test('secrets are listed with their users and earlier versions; a planned rotation changes nothing', async (t) => {
  await using lab = await ApiLab.open();
  const id = await lab.control.secrets.create({ name: 'key', data: Buffer.from('old') });
  const Secrets = [{ SecretID: id, SecretName: 'key', File: { Name: 'key', UID: '0', GID: '0', Mode: 256 } }];
  const TaskTemplate = { ContainerSpec: { Image: 'web', Secrets } };
  await lab.call('POST', '/services/create', { Name: 'web', TaskTemplate });
  const list = async (): Promise<unknown[]> =>
    ((await lab.get('/shoal/secrets')).body as UseView[]).map((each) => [
      each.Name,
      each.Project,
      each.VersionOf,
      each.Services,
    ]);

  const body = { Data: btoa('new') };
  const Requests = [{ Method: 'POST', Path: '/secrets/key/rotate', Body: JSON.stringify(body) }];
  t.like((await lab.call('POST', '/shoal/plan', { Requests })).body, {
    Services: [{ Name: 'web', Action: 'update' }],
  });
  t.deepEqual(await list(), [['key', 'default', undefined, ['web']]]);

  await lab.call('POST', '/secrets/key/rotate', body);
  t.deepEqual(await list(), [
    ['key', 'default', undefined, ['web']],
    ['key.1', 'default', 'key', []],
  ]);
});
