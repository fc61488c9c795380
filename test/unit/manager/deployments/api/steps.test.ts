import test from 'ava';
import { forecast } from '#manager/deployments/forecast/forecast.ts';
import type { StackPlanView, StackRemovalView } from '#proto/api/stacks.ts';
import { changeLines, removalLines } from '#proto/text/plans/stack-plan-lines.ts';
import { publishing, StackLab, service, volume } from './stack-lab.ts';

test('the plan of a rollback names the removed script that it would run again, but no job or server', async (t) => {
  await using lab = await StackLab.open();
  const Labels = { 'shoal.names': 'compose' };
  const container = { Mounts: [volume('shop_data', 'shop')], Healthcheck: { Test: ['CMD', 'true'] } };
  const dependent = { Labels: { ...Labels, 'shoal.depends-on': 'db' } };
  const db = service('db', { Labels, container });
  const others = [service('seed', dependent), service('worker', dependent), service('cache', { Labels })];
  const job = service('migrate', { ...dependent, Mode: { ReplicatedJob: {} } });
  const request = { Services: [db, job, ...others], MayEnd: ['shop_seed', 'shop_cache'] };
  t.deepEqual((await lab.plan(request)).Dangers, []);
  await lab.deploy(request);
  await lab.deploy({ Services: [db] });
  const { body } = await lab.api.call('POST', '/shoal/stacks/shop/rollback?dry-run=1');
  const { Dangers } = body as StackPlanView;
  t.deepEqual(
    Dangers.map(({ Service }) => Service),
    ['seed', 'cache'],
  );
  t.regex(Dangers[0]?.Message ?? '', /runs again on the present data/);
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
