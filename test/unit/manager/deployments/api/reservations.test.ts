import test from 'ava';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { StackLab, service } from './stack-lab.ts';

/** The node has room for one task with 1,500 MiB. */
function stack(version: number, mib: number, Mounts: object[] = []): DeploymentRequest {
  const task = { Resources: { Reservations: { MemoryBytes: mib * 2 ** 20 } } };
  const Labels = { 'shoal.names': 'compose' };
  const web = service('web', { Labels, task, container: { Env: [`V=${version}`], Mounts } });
  return { Services: [web], StartsFirstIfRoom: ['shop_web'] };
}

test('a service with a reservation is interrupted only if its new task has no room', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ ...stack(1, 16), StartsFirstIfRoom: [] });
  t.true((await lab.plan(stack(1, 16))).Unchanged);
  t.is((await lab.plan(stack(2, 1500))).Interrupted, undefined);
  await lab.deploy(stack(2, 1500));
  t.like(await lab.plan(stack(3, 1500)), { Interrupted: ['shop_web'], Problems: [] });
  await lab.deploy(stack(3, 1500));
  t.true((await lab.plan(stack(3, 1500))).Unchanged);
});

test('a worker, and a service with an anonymous volume, stop first despite room', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack(1, 16));
  const withData = stack(2, 16, [{ Type: 'volume', Target: '/data' }]);
  for (const request of [{ ...stack(2, 16), Background: ['shop_web'] }, withData])
    t.deepEqual((await lab.plan(request)).Interrupted, ['shop_web']);
});

test('a plan is refused for lack of room only if fewer replicas would run than now', async (t) => {
  await using lab = await StackLab.open();
  const replicas = (version: number, mib: number, Replicas: number): DeploymentRequest => ({
    Services: stack(version, mib).Services!.map((web) => ({ ...web, Mode: { Replicated: { Replicas } } })),
  });
  t.is((await lab.problems(replicas(1, 100_000, 3))).length, 1);
  await lab.deploy(replicas(1, 900, 3));
  const plan = await lab.plan(replicas(2, 900, 3));
  t.deepEqual(plan.Problems, []);
  t.regex(plan.Warnings!.join(), /shop_web: 1 of 3 replicas waits for a node: .*insufficient/);
  t.is((await lab.problems(replicas(2, 1500, 3))).length, 1);
  t.deepEqual(await lab.problems(replicas(2, 1500, 1)), []);
});
