import test from 'ava';
import { swarmInfo } from '#manager/api/info.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { type Answer, ApiLab, node, web } from '../api/lab.ts';

test('service create and update: unknown labels are stored, with warnings that docker info repeats', async (t) => {
  await using lab = await ApiLab.open({}, false);
  const Mounts = [
    {
      Type: 'volume',
      Source: 'data',
      Target: '/data',
      VolumeOptions: { Labels: { 'shoal.spare-manager': '' } },
    },
  ];
  const spec = web({
    Labels: { 'shoal.depends_on': 'db' },
    TaskTemplate: { ContainerSpec: { Image: 'nginx:1', Labels: { 'shoal.canary': '1' }, Mounts } },
  });
  const Warnings = [
    'unknown service label shoal.depends_on: the nearest known name is shoal.depends-on',
    'unknown container label shoal.canary: the nearest known name is shoal.update.canary, a label of the service (--label, or deploy.labels in a stack file)',
    'volume label shoal.spare-manager has no effect: it must be a label of the node',
  ];
  t.like(await lab.call('POST', '/services/create', spec), { status: 201, body: { Warnings } });
  const version = lab.view.services.byName('web')?.version;
  t.like(await lab.call('POST', `/services/web/update?version=${version}`, spec), { body: { Warnings } });
  t.like(await swarmInfo(lab.modules).info, { Warnings: Warnings.map((text) => `service web: ${text}`) });
});

test('node update: an invalid setting is refused unless the node has it already, and docker info warns', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('n1', { labels: { 'shoal.spare-manager': 'soon' } }));
  const drain = (Labels: object): Promise<Answer> =>
    lab.call('POST', `/nodes/n1/update?version=${lab.view.nodes.get('n1' as NodeId)?.version}`, {
      Role: 'worker',
      Availability: 'drain',
      Labels,
    });
  t.is((await drain({ 'shoal.spare-manager': 'later' })).status, 400);
  t.is((await drain({ 'shoal.spare-manager': 'soon', 'shoal.spare': 'true' })).status, 200);
  const warnings = String((await swarmInfo(lab.modules).info)['Warnings']);
  t.regex(warnings, /node n1: invalid label shoal.spare-manager=soon: expected true/);
  t.regex(warnings, /node n1: unknown node label shoal.spare: the nearest known name is shoal.spare-manager/);
});
