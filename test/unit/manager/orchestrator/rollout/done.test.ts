import test from 'ava';
import { listStacks } from '#manager/deployments/api/stack-list.ts';
import { TaskState } from '#proto/types/states.ts';
import {
  type Parts,
  spec as plainSpec,
  SimulatedStack,
  START_FIRST,
} from '../../deployments/plan/simulated-stack.ts';

const spec = (image: string, parts: Parts = {}) =>
  plainSpec(image, {
    ...parts,
    ...(image.startsWith('setup') && { labels: { 'shoal.by-role': 'restart' } }),
  });

function withDoneSetup(): SimulatedStack {
  const sim = new SimulatedStack();
  sim.deploy([spec('setup:ends', START_FIRST), spec('web:1', { after: 'setup:started' })]);
  sim.advance(600_000);
  return sim;
}

test('a service that may end and exits with 0 during its deployment runs once, and its dependants start', async (t) => {
  const sim = withDoneSetup();
  t.is(sim.status().result, 'succeeded');
  t.is(sim.images(), 'web:1');
  t.deepEqual(sim.unwritten(), []);
  t.like(await listStacks(sim.view), [{ CompletedServices: 1, RunningTasks: 1, DesiredTasks: 1 }]);
  t.is(sim.tasksOf('setup').length, 1);
});

test('a done service runs once more for each change, but not for a rollback', (t) => {
  const sim = withDoneSetup();
  sim.actsAs.set('setup:2', 'ends');
  t.is(sim.deploy([spec('setup:2', START_FIRST)]), 'succeeded');
  t.is(sim.deploy([spec('setup:bad', START_FIRST)]), 'rolled-back');
  sim.advance(600_000);
  const completed = sim.tasksOf('setup').filter(({ status }) => status.state === TaskState.Complete);
  t.deepEqual(completed.map((task) => sim.imageOf(task)).sort(), ['setup:2', 'setup:ends']);
});

for (const parts of [{}, { volume: 'data' }, { task: { restart: { condition: 'none' } } }] as const)
  test(`repeated failures of a neighbour do not run the old version of a step again: ${JSON.stringify(parts)}`, (t) => {
    const sim = new SimulatedStack();
    const stack = (setup: string, web: string) => [spec(setup, parts), spec(web, { after: 'setup:started' })];
    sim.actsAs.set('setup:2', 'ends');
    sim.deploy(stack('setup:ends', 'web:1'));
    const runs = () => sim.tasksOf('setup').filter((task) => sim.imageOf(task) === 'setup:ends').length;
    for (const web of ['web:bad', 'web:crash']) t.is(sim.deploy(stack('setup:2', web)), 'rolled-back');
    sim.advance(20_000);
    t.is(runs(), 1);
    t.is(sim.deploy(stack('setup:2', 'web:2')), 'succeeded');
    t.true(sim.tasksOf('setup').some((task) => sim.imageOf(task) === 'setup:2'));
  });

test('a task that exits with 0 after its deployment is not restarted', (t) => {
  const sim = new SimulatedStack();
  sim.deploy([spec('setup:1')]);
  for (const task of sim.tasksOf('setup')) sim.report(task, { state: TaskState.Complete });
  sim.advance(60_000);
  t.is(sim.images(), '');
});

test('a service that may end still fails its deployment with another exit code', (t) => {
  t.is(new SimulatedStack().deploy([spec('setup:crash')]), 'rolled-back');
});

test('with start-first, a successor that is done before it is seen running replaces the old task', (t) => {
  const sim = new SimulatedStack();
  sim.deploy([spec('setup:1', START_FIRST)]);
  sim.submit([spec('setup:stuck', START_FIRST)]);
  sim.settle();
  for (const task of sim.tasksOf('setup').filter((each) => sim.imageOf(each) === 'setup:stuck'))
    sim.report(task, { state: TaskState.Complete });
  t.is(sim.finish(), 'succeeded');
  t.is(sim.images(), '');
});
