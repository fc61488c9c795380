import test from 'ava';
import { app, MINUTE_MS, running } from './compose-stack.ts';

const setup = (tag: string) => app(`setup:${tag}`, { mode: { kind: 'global-job' } });

test('global job: a rollback does not repeat it, but it runs on a node that joins later', (t) => {
  const sim = running(setup('1'), app('web:1'));
  t.is(sim.deploy([setup('2'), app('web:bad', { after: 'setup:completed' })]), 'rolled-back');
  sim.advance(MINUTE_MS);
  const runs = (): string[] =>
    sim
      .tasksOf('setup')
      .map((task) => `${task.nodeId} ${sim.imageOf(task)}`)
      .sort();
  const before = ['a setup:1', 'a setup:2', 'b setup:1', 'b setup:2'];
  t.deepEqual(runs(), before);
  sim.node('c');
  sim.advance(MINUTE_MS);
  t.deepEqual(runs(), [...before, 'c setup:1']);
  t.is(sim.deploy([setup('1'), app('web:2')]), 'succeeded');
  t.deepEqual(runs(), [...before, 'c setup:1']);
});
