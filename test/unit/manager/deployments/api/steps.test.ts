import test from 'ava';
import { StackLab, service, volume } from './stack-lab.ts';

test('the first plan names the services without restart that a failure would make write their data twice', async (t) => {
  await using lab = await StackLab.open();
  const Labels = { 'shoal.names': 'compose' };
  const container = { Mounts: [volume('shop_data', 'shop')], Healthcheck: { Test: ['CMD', 'true'] } };
  const Services = [
    service('db', { Labels, container }),
    service('seed', { Labels: { ...Labels, 'shoal.depends-on': 'db' } }),
    service('cache', { Labels }),
  ];
  const request = { Services, MayEnd: Services.map(({ Name }) => Name) };
  t.regex(
    String((await lab.plan(request)).Warnings),
    /restarted after a failure, unlike with Compose: seed\./,
  );
  await lab.deploy(request);
  t.notRegex(String((await lab.plan(request)).Warnings), /restarted/);
});
