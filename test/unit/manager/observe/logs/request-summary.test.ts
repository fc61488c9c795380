import test from 'ava';
import type { LogManager } from '#manager/observe/logs/routes.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { callerOf } from '#test/support/routes.ts';
import { service } from '../../deployments/api/stack-lab.ts';
import { ANN, BOB, ProjectLab } from '../../projects/lab.ts';

const PATH = '/shoal/access-log/summary';

test('request summary: the nodes are asked only for the services whose logs the caller may read', async (t) => {
  await using lab = await ProjectLab.open();
  lab.api.caller = ANN;
  await lab.deploy({ Services: [service('web')] });
  const id = lab.view.services.byName('shop_web')?.id;
  let asked: unknown;
  const summarizeRequests: LogManager['logs']['summarizeRequests'] = async ({ allServices, serviceIds }) => {
    asked = allServices ? 'all' : serviceIds;
    return { Rows: [], Nodes: [] };
  };
  Object.assign(lab.api.manager.logs, { summarizeRequests });
  const askedFor = (caller: Caller, query = ''): Promise<unknown> =>
    lab.must(caller, 'GET', PATH + query).then(() => asked);
  t.is(await askedFor(ADMINISTRATOR), 'all');
  t.deepEqual(await askedFor(ANN), [id]);
  t.deepEqual(await askedFor(BOB), []);
  t.deepEqual(await askedFor(BOB, '?name=shop.test'), []);
  t.deepEqual(await askedFor(callerOf('eve', { shop: 'viewer', blog: 'deployer' })), []);
  t.regex(await lab.refusal(BOB, 'GET', `${PATH}?name=shop_web`), /^404/);
  t.regex(await lab.refusal(ANN, 'GET', `${PATH}?by=colour`), /expected path or route/);
});
