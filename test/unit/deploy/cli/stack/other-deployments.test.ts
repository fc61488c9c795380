import test from 'ava';
import { judgeDependencies } from '#deploy/cli/stack/only-services.ts';
import { readBaseline, unfinishedServices } from '#deploy/cli/stack/other-deployments.ts';
import { scriptedDaemon } from './fakes.ts';

const FIRST = { Deployment: 1, Authors: ['admin'], Result: 'succeeded' };
const SECOND = { Deployment: 2, Authors: ['token:ci'] };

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
