import test from 'ava';
import { judgeDependencies } from '#deploy/cli/stack/only-services.ts';
import { askAboutPlan, readBaseline, unfinishedServices } from '#deploy/cli/stack/other-deployments.ts';
import { ApiError } from '#proto/api/client.ts';
import { scriptedDaemon } from './fakes.ts';

const MISSING = new ApiError(404, 'stack shop not found');
const FIRST = { Deployment: 1, Authors: ['admin'], Result: 'succeeded' };
const SECOND = { Deployment: 2, Authors: ['token:ci'] };

test('confirmation: does not hold for a plan that another deployment has outdated', async (t) => {
  const answer = (agrees: boolean, ...histories: unknown[]) =>
    askAboutPlan(scriptedDaemon(histories).stack, async () => agrees);
  t.true(await answer(true, MISSING));
  t.true(await answer(true, [FIRST, SECOND]));
  t.false(await answer(false, [FIRST], [FIRST, SECOND]));
  await t.throwsAsync(answer(true, [FIRST], [FIRST, SECOND]), { message: /\(deployment 2 by token:ci\)/ });
  await t.throwsAsync(answer(true, MISSING, [FIRST]), { message: /deployment 1 by admin/ });
});

for (const [Step, skipsJobs, isRefused] of [
  ['running-job', false, true],
  ['running-job', true, false],
  ['done', false, false],
] as const)
  test(`--only${skipsJobs ? ' --no-deps' : ''}: is ${isRefused ? 'refused' : 'accepted'} if another deployment's migration is ${Step}`, async (t) => {
    const name = 'shop_migrate';
    const { stack } = scriptedDaemon([[FIRST, SECOND], { Services: [{ Name: name, Step }] }]);
    const unfinished = await unfinishedServices(stack);
    const facts = { stack: 'shop', deployed: [name], outdated: [], unfinished, skipsJobs };
    t.is(judgeDependencies([{ name, mustComplete: true }], facts).problems.length > 0, isRefused);
  });

test('baseline: dates from the start of the command', async (t) => {
  const baseline = await readBaseline(scriptedDaemon([{ Version: 7, StartedAt: 1_000 }]).stack, 300.5);
  t.like(baseline, { Version: 7, StartedAt: 700 });
});
