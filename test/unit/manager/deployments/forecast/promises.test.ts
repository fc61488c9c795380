import test from 'ava';
import type { PlanView } from '#proto/api/plans.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { callerOf } from '#test/support/routes.ts';
import { node } from '../../api/lab.ts';
import { StackLab, service } from '../api/stack-lab.ts';

const VolumeOptions = { Labels: { 'shoal.volume.on-node-loss': 'standby' } };
const container = { Mounts: [{ Type: 'volume', Source: 'shop_data', Target: '/data', VolumeOptions }] };

/** Two of these tasks do not fit on one node. */
function largeTask({ view }: StackLab, constraint = 'node.role==worker'): object {
  const MemoryBytes = 0.75 * (view.nodes.first()?.description?.resources.memoryBytes ?? 0);
  return { Placement: { Constraints: [constraint] }, Resources: { Reservations: { MemoryBytes } } };
}

function shop(lab: StackLab, constraint?: string) {
  return { Services: [service('db', { container, task: largeTask(lab, constraint) })] };
}

function brokenBy({ Warnings = [] }: { readonly Warnings?: readonly string[] }): string {
  return Warnings.filter((line) => line.includes('were lost')).join('\n');
}

async function withWorkers(): Promise<StackLab> {
  const lab = await StackLab.open();
  lab.store.write([node('w1'), node('w2')]);
  return lab;
}

test('plan of a failover: a first deployment is judged by the copy that would be made', async (t) => {
  await using lab = await withWorkers();
  const planWith = async (constraint?: string) => brokenBy(await lab.plan(shop(lab, constraint)));
  t.is(await planWith(), '');
  t.regex(await planWith('node.hostname==w1'), /shop_data would not fail over if w1 were lost.*constraints/);
  t.regex(await planWith('node.role==manager'), /no quorum without local-manager/);
});

test("plan of a failover: another stack's reservation warns once, and no member of another project", async (t) => {
  await using lab = await withWorkers();
  await lab.deploy(shop(lab));
  await lab.api.call('POST', '/shoal/projects', { Name: 'blog' });
  const blog = { Services: [service('blog_web', { task: largeTask(lab) })] };
  t.regex(brokenBy(await lab.plan(blog, 'blog')), /shop_data would not fail over.*insufficient resources/);
  const { caller } = lab.api;
  lab.api.caller = callerOf('bob', { blog: 'deployer' });
  const ofMember = await lab.plan(blog, 'blog');
  t.like(ofMember, { Problems: [], Services: [{ Name: 'blog_web' }] });
  t.is(brokenBy(ofMember), '');
  lab.api.caller = caller;
  await lab.deploy(blog, 'blog');
  t.is(brokenBy(await lab.plan({ Services: [service('news_web')] }, 'news')), '');
});

test('plan of a failover: a drain or loss warns unless another node can take the copy', async (t) => {
  await using lab = await withWorkers();
  await lab.deploy(shop(lab));
  const other = (lab.view.volumes.get('shop_data')?.data?.nodeId === 'w1' ? 'w2' : 'w1') as NodeId;
  const Path = `/nodes/${other}/update?version=${lab.view.nodes.get(other)?.version}`;
  const drain = { Method: 'POST', Path, Body: JSON.stringify({ Role: 'worker', Availability: 'drain' }) };
  const bodies = [{ Requests: [drain] }, { NodesDown: [other] }];
  const plan = async (body: object) =>
    brokenBy((await lab.api.call('POST', '/shoal/plan', body)).body as PlanView);
  for (const body of bodies) t.regex(await plan(body), /shop_data would not fail over/);
  lab.store.write([node('w3')]);
  for (const body of bodies) t.is(await plan(body), '');
});
