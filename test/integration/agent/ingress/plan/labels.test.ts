import test from 'ava';
import fc from '#test/support/fast-check.ts';
import { PlanLab, taskAt } from '#test/support/ingress/plan-lab.ts';
import { headerValue, routeKeys } from '#test/support/ingress/route-keys.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { sized } from '#test/support/suite.ts';

const HASH = '$2y$04$abcdefghijklmnopqrstuu0HtfOlPbTiymk5tcV.3TsFPDd3SYZqu';
const FILES = {
  users: `password:${HASH}\ngroups:${HASH}\na.b@c+d:${HASH}`,
  maintenancePage: '<p>100%</p>',
  errorPages: { 502: '<p>100%\0</p>' },
  bypassKey: '-+/=0123456789abc',
  localTaskIds: [taskAt('a', 1).id],
};

test('HAProxy accepts the configuration for any valid labels', async (t) => {
  const routes = fc.array(fc.tuple(routeKeys, fc.boolean()), { minLength: 1, maxLength: 40, size: 'max' });
  const property = fc.property(routes, async (all) => {
    await using lab = new PlanLab();
    await lab.check(
      all.map(([keys, hasFiles], at) => servedRoute(`s${at}`, [taskAt('a', 1)], keys, hasFiles ? FILES : {})),
    );
  });
  await t.notThrowsAsync(
    fc.assert(property, { numRuns: sized({ short: 3, full: 100 }), endOnFailure: true }),
  );
});

test('any value of a header reaches the task and the client as the text that it is', async (t) => {
  await using lab = new PlanLab();
  const tasks = [await lab.echoTask('web')];
  const samples = await fc.sample(fc.array(headerValue, { minLength: 20, maxLength: 20 }), {
    numRuns: sized({ short: 20, full: 300 }),
  });
  const routes = samples.map((values, at) => {
    const label = values.map((value, index) => `x-${index}: ${value}`).join(' | ');
    return servedRoute(`s${at}`, tasks, {
      https: 'off',
      'request-headers': label,
      'response-headers': label,
    });
  });
  await lab.start(routes);
  for (const [at, values] of samples.entries()) {
    const expected = Object.fromEntries(values.map((value, index) => [`x-${index}`, value]));
    const { headers, body } = await lab.ask(`http://s${at}.test/`);
    t.like(headers, expected);
    t.like(JSON.parse(body.toString()), { headers: expected });
  }
});
