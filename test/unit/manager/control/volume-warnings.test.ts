import test from 'ava';
import { type Answer, ApiLab, web } from '../api/lab.ts';

const START_FIRST = { UpdateConfig: { Order: 'start-first' } };
const replicas = (Replicas: number): object => ({ Mode: { Replicated: { Replicas } } });
const labelled = (Labels: object, Source = 'data'): object => ({ Source, VolumeOptions: { Labels } });

async function create(mount: object, more: object = {}): Promise<Answer> {
  await using lab = await ApiLab.open({}, false);
  const Mounts = [{ Type: 'volume', Target: '/data', ...mount }];
  const spec = web({
    ...replicas(1),
    TaskTemplate: { ContainerSpec: { Image: 'nginx:1', Mounts } },
    ...more,
  });
  return await lab.call('POST', '/services/create', spec);
}

async function warningsOf(mount: object, more?: object): Promise<string> {
  const { status, body } = await create(mount, more);
  if (status !== 201) throw new Error(JSON.stringify(body));
  // The lab's node answers no survey.
  const { Warnings } = body as { Warnings: string[] | null };
  return Warnings?.filter((text) => !text.includes('no response from')).join('\n') ?? '';
}

test('volume warnings: start-first is overridden for a writable followed volume', async (t) => {
  const overridden = /^service web: the order start-first is overridden.*volume data.*overlap=true$/;
  t.regex(await warningsOf({ Source: 'data' }, START_FIRST), overridden);
  t.regex(
    await warningsOf({ Source: 'data-{{.Task.Slot}}' }, { ...START_FIRST, ...replicas(3) }),
    overridden,
  );
  t.is(await warningsOf({ Source: 'data' }), '');
  t.is(await warningsOf({ Source: 'data', ReadOnly: true }, START_FIRST), '');
  t.is(await warningsOf(labelled({ 'shoal.volume.overlap': 'true' }), START_FIRST), '');
});

test('volume warnings: several replicas on one name are told whether they share its files', async (t) => {
  t.regex(await warningsOf({ Source: 'data' }, replicas(2)), /all tasks of web share it/);
  const apart = { ...replicas(2), Labels: { 'shoal.volume.shared': 'false' } };
  t.regex(await warningsOf({ Source: 'data' }, apart), /each node has its own directory/);
  const nfs = {
    Source: 'data',
    VolumeOptions: { DriverConfig: { Options: { type: 'nfs', device: ':/x' } } },
  };
  for (const mount of [nfs, { Source: '{{.Node.Hostname}}' }, labelled({ 'shoal.volume.follow': 'false' })])
    t.is(await warningsOf(mount, replicas(2)), '');
  t.is(await warningsOf({ Source: 'data' }, { Mode: { Global: {} } }), '');
});

test('volume warnings: an anonymous volume is said to last, unless it is scratch', async (t) => {
  t.regex(await warningsOf({}), /the data at \/data outlives updates/);
  t.is(await warningsOf(labelled({ 'shoal.volume.follow': 'false' }, '')), '');
});

test('volume labels: invalid values are refused, in a mount and as defaults of the swarm', async (t) => {
  await using lab = await ApiLab.open();
  const update = (Labels: object): Promise<Answer> =>
    lab.call('POST', `/swarm/update?version=${lab.view.cluster?.version}`, { Name: 'default', Labels });
  for (const [label, value] of [
    ['shoal.volume.on-node-loss', 'panic'],
    ['shoal.backup.schedule', '61 * * * *'],
    ['shoal.backup.keep', 'forever'],
    ['shoal.backup.repository', 'relative/path'],
  ] as const)
    for (const answer of [await create(labelled({ [label]: value })), await update({ [label]: value })]) {
      t.is(answer.status, 400);
      t.true(JSON.stringify(answer.body).includes(`invalid label ${label}`));
    }
  t.is((await update({ 'shoal.backup.schedule': '@daily' })).status, 200);
});
