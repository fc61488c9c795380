import test from 'ava';
import { withPlannedPulls } from '#deploy/cli/stack/build/pulls.ts';
import type { DeploymentRequest, PullPolicyJson } from '#proto/api/stacks.ts';
import { StackLab, service } from './stack-lab.ts';

const MOVED = `sha256:${'b'.repeat(64)}`;
const DATA = { Type: 'volume', Source: 'shop_data', Target: '/data' };

function db(policy: Omit<PullPolicyJson, 'Service'>, container: object = {}): DeploymentRequest {
  return { Services: [service('db', { container })], PullPolicies: [{ Service: 'shop_db', ...policy }] };
}

function imageOf(lab: StackLab, name = 'shop_db'): string | undefined {
  return lab.view.services.byName(name)?.spec.task.pinned?.image;
}

function tagOnManager(lab: StackLab, how: 'pulled' | 'built'): void {
  const tag = { digest: MOVED, platforms: [], mayHaveMoved: how === 'pulled' };
  Object.assign(lab.api.images, { resolveInCluster: async () => tag });
}

test('pull policy missing: a service keeps its image through changes, and a new one of the stack gets the same', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(db({ Policy: 'missing' }));
  const first = imageOf(lab);
  lab.api.images.known.set('nginx:1', MOVED).set('nginx:2', MOVED);
  const Services = [service('db', { container: { Env: ['V=2'] } }), service('copy')];
  await lab.deploy({
    Services,
    PullPolicies: Services.map(({ Name }) => ({ Service: Name, Policy: 'missing' })),
  });
  t.deepEqual([imageOf(lab), imageOf(lab, 'shop_copy'), lab.api.images.asked.length], [first, first, 1]);
  await lab.deploy(db({ Policy: 'missing' }, { Image: 'nginx:2' }));
  t.is(imageOf(lab), `nginx:2@${MOVED}`);
});

test('pull policy missing: a tag that was built on a manager replaces the running image, a pulled one does not', async (t) => {
  await using lab = await StackLab.open();
  const request = db({ Policy: 'missing' });
  await lab.deploy(request);
  tagOnManager(lab, 'pulled');
  t.like(await lab.plan(request), { Unchanged: true, FoundByPolicy: ['shop_db'] });
  tagOnManager(lab, 'built');
  t.deepEqual((await lab.plan(db({ Policy: 'missing', OrBuild: true }))).FoundByPolicy, []);
  await lab.deploy(request);
  t.is(imageOf(lab), `nginx:1@${MOVED}`);
});

test('pull policy never: only the image of a manager is taken', async (t) => {
  await using lab = await StackLab.open();
  t.like((await lab.plan(db({ Policy: 'never' }))).Problems, [{ Service: 'db', Key: 'image' }]);
  tagOnManager(lab, 'pulled');
  await lab.deploy(db({ Policy: 'never' }));
  t.deepEqual([imageOf(lab), lab.api.images.asked], [`nginx:1@${MOVED}`, []]);
});

test('pull policy refresh: the registry is asked once in a period, and a deployment does what its plan has shown', async (t) => {
  await using lab = await StackLab.open();
  const request = db({ Policy: 'refresh', Seconds: 100 });
  await lab.deploy(request);
  await lab.api.opened.clock.advance(101_000);
  await lab.plan(request);
  lab.api.images.known.set('nginx:1', MOVED);
  const early = await lab.plan(request);
  t.true(early.Unchanged);
  await lab.api.opened.clock.advance(101_000);
  t.deepEqual((await lab.submit(withPlannedPulls(request, early))).body, { Warnings: [] });
  await lab.deploy(withPlannedPulls(request, await lab.plan(request)));
  t.is(imageOf(lab), `nginx:1@${MOVED}`);
});

test('a moved tag is a danger for a service that writes data, unless its image is named by digest', async (t) => {
  await using lab = await StackLab.open();
  const stack = (Image = 'nginx:1'): DeploymentRequest => ({
    Services: [
      service('db', { container: { Image, Mounts: [DATA] } }),
      service('reader', { container: { Mounts: [{ ...DATA, ReadOnly: true }] } }),
    ],
  });
  await lab.deploy(stack());
  lab.api.images.known.set('nginx:1', MOVED).set(`nginx:1@${MOVED}`, MOVED);
  const { Dangers } = await lab.plan(stack());
  t.deepEqual(
    Dangers.map(({ Service, Key, Accept }) => [Service, Key, Accept]),
    [['db', 'image', 'moved-tag:db']],
  );
  t.true(Dangers[0]?.Message.endsWith(`"image: ${imageOf(lab)}"`));
  t.false('shop_db' in (await lab.plan(stack(imageOf(lab)))).Fields);
  t.deepEqual((await lab.plan(stack(`nginx:1@${MOVED}`))).Dangers, []);
  t.is((await lab.submit(stack())).status, 400);
  Object.assign(lab.api.images, { builtTags: async () => [{}] });
  t.is((await lab.submit(stack())).status, 201, 'whoever builds a tag on a manager moves it on purpose');
});
