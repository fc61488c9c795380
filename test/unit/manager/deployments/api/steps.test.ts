import test from 'ava';
import { forecast } from '#manager/deployments/forecast/forecast.ts';
import type { StackRemovalView } from '#proto/api/stacks.ts';
import { changeLines, removalLines } from '#proto/text/plans/stack-plan-lines.ts';
import type { Service } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { publishing, StackLab, service, volume } from './stack-lab.ts';

test('a rollback creates removed services again, and runs no step', async (t) => {
  await using lab = await StackLab.open();
  const Labels = { 'shoal.names': 'compose' };
  const seed = service('seed', { Labels, task: { RestartPolicy: { Condition: 'none' } } });
  const others = [
    service('worker', { Labels: { ...Labels, 'shoal.depends-on': 'seed' } }),
    service('migrate', { Mode: { ReplicatedJob: {} } }),
  ];
  await lab.deploy({ Services: [service('web'), seed, ...others], MayEnd: ['shop_worker'] });
  const { id } = lab.view.services.byName('shop_seed') as Service;
  const status = { state: TaskState.Complete, atMs: lab.store.nowMs, message: 'finished' };
  lab.store.write(
    lab.view.tasks.byService(id).map((task) => ({ kind: 'setTaskStatus', taskId: task.id, status })),
  );
  await lab.deploy({ Services: [service('web')] });
  t.like(await lab.api.call('POST', '/shoal/stacks/shop/rollback'), { status: 200 });
  await lab.settle();
  const counts = [...lab.view.services.all()].map(
    ({ id, spec }) => `${spec.name} ${lab.view.tasks.byService(id).length}`,
  );
  t.deepEqual(counts.sort(), ['shop_migrate 0', 'shop_seed 0', 'shop_web 1', 'shop_worker 1']);
  t.is(lab.view.deployments.byStack('shop').at(-1)?.status.result, 'succeeded');
});

test('the plan of a removal names the migration that it would stop', async (t) => {
  await using lab = await StackLab.open();
  const container = { Mounts: [volume('shop_data', 'shop')] };
  const Services = [service('migrate', { container, Mode: { ReplicatedJob: {} } }), service('web')];
  const submit = async (): Promise<void> => void (await lab.submit({ Services }));
  await forecast(lab.store, submit, new AbortController().signal);
  const { body } = await lab.api.call('GET', '/shoal/stacks/shop/removal');
  const lines = removalLines(body as StackRemovalView);
  t.regex(lines.join('\n'), /shop_migrate: remove; it may be migrating data/);
  t.true(lines.includes('service shop_web: remove'));
});

test('the plan shows the roles, and names once the services that are not restarted', async (t) => {
  await using lab = await StackLab.open();
  const Labels = { 'shoal.names': 'compose' };
  const Services = [
    service('web', { Labels, ...publishing(8080) }),
    service('queue', { Labels }),
    service('migrate', { Mode: { ReplicatedJob: {} } }),
  ];
  const request = { Services, MayEnd: ['shop_web', 'shop_queue'] };
  const plan = await lab.plan(request);
  t.true(changeLines(plan).includes('roles: server shop_web; step shop_migrate; worker shop_queue'));
  t.regex(String(plan.Warnings), /not restarted, as with Compose, unless they listen on a port: queue\./);
  await lab.deploy(request);
  t.notRegex(String((await lab.plan(request)).Warnings), /restarted/);
});
