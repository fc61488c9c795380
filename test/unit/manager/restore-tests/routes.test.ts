import test from 'ava';
import { testLines } from '#deploy/cli/backup/restore-test.ts';
import { putOwner } from '#manager/projects/names.ts';
import { putTest } from '#manager/restore-tests/plan/requests.ts';
import type { RestoreTestView } from '#proto/api/restore-tests.ts';
import { HOUR_MS } from '#proto/base/duration.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { callerOf } from '#test/support/routes.ts';
import { volumeOn } from '#test/support/volume-rows.ts';
import { ApiLab, node } from '../api/lab.ts';

const PATH = '/shoal/stacks/shop/restore-test';
const spec: ServiceSpec = {
  name: 'shop_db',
  labels: { [STACK_LABEL]: 'shop' },
  mode: { kind: 'replicated', replicas: 1 },
  task: { container: { image: 'db:1', mounts: [{ type: 'volume', source: 'shop_data', target: '/data' }] } },
};

async function labWithShop(): Promise<ApiLab> {
  const lab = await ApiLab.open();
  await lab.write(
    node('w1'),
    putOwner('stack', 'shop', 'team'),
    { kind: 'putService', service: { id: 'db' as ServiceId, spec } },
    volumeOn('w1', { id: 'shop_data', labels: { 'shoal.backup.repository': '/backups' } }),
  );
  return lab;
}

test('restore-test: a repeated request starts no second test, another is refused, and a cancel has no result', async (t) => {
  await using lab = await labWithShop();
  lab.caller = callerOf('ann', { team: 'deployer' });
  const statuses = [];
  for (const ID of ['one', 'one', 'two'])
    statuses.push((await lab.call('POST', PATH, { ID, Check: 'true' })).status);
  t.deepEqual(statuses, [200, 200, 409]);
  t.like(lab.view.restoreTests.get('shop')?.run, { isConfined: true, checks: [{ service: 'shop_db' }] });
  await lab.call('DELETE', PATH);
  t.like((await lab.get(PATH)).body, { Running: { ID: 'one', Stage: 'removing' }, Last: undefined });
});

test('restore-test: a member of another project can neither see, start nor cancel a test', async (t) => {
  await using lab = await labWithShop();
  await lab.call('POST', PATH, { ID: 'one' });
  lab.caller = callerOf('bob', { other: 'deployer' });
  t.deepEqual((await lab.get(PATH)).body, {});
  t.is((await lab.call('POST', PATH, { ID: 'one' })).status, 404);
  await lab.call('DELETE', PATH);
  t.is(lab.view.restoreTests.get('shop')?.run?.stage, 'waiting');
});

test('backup ls: shows the last success beside a later failure, and the next test', async (t) => {
  await using lab = await labWithShop();
  const lastSuccess = {
    id: 'one',
    endedAtMs: 0,
    tookMs: 125_000,
    hasCheck: true,
    volumes: [],
    warnings: [],
    logLines: [],
  };
  const last = {
    ...lastSuccess,
    endedAtMs: 2 * HOUR_MS,
    error: 'the check has failed',
    logLines: ['no rows'],
  };
  await lab.write(putTest({ id: 'shop', last, lastSuccess, schedule: { rules: ['@daily'], sinceMs: 0 } }));
  t.deepEqual(testLines('shop', (await lab.get(PATH)).body as RestoreTestView, 5 * HOUR_MS), [
    'Stack shop: a restore last worked 5 hours ago, and took 2m05s.',
    'Stack shop: the last test failed 3 hours ago: the check has failed\n  no rows',
    'Stack shop: the next test is due at 1970-01-02T00:00:00Z.',
  ]);
});

test('backup ls: a test without a check is no success, also if release 0.6.0 has stored it as one', async (t) => {
  await using lab = await labWithShop();
  const last = {
    id: 'one',
    endedAtMs: 0,
    tookMs: 1,
    hasCheck: false,
    volumes: [],
    warnings: [],
    logLines: [],
  };
  await lab.write(putTest({ id: 'shop', last, lastSuccess: last }));
  const view = (await lab.get(PATH)).body as RestoreTestView;
  t.like(view, { Last: { Result: 'unchecked' }, LastSuccess: undefined });
  t.regex(testLines('shop', view, HOUR_MS).join(), /no restore test has succeeded.*started, not checked/);
});
