import test from 'ava';
import { app, running, type Stack } from './compose-stack.ts';
import { JOB, type Parts } from './simulated-stack.ts';

/* When the jobs of `pre_start` hooks run. */

const hook = (tag: string) =>
  app(`web-pre-start-1:${tag}`, { ...JOB, task: { restart: { condition: 'none' } } });
const web = (tag: string, digest = 'a', parts: Parts = {}) =>
  app(`web:${tag}`, {
    after: 'web-pre-start-1:completed',
    labels: { 'shoal.hook.pre-start': digest },
    ...parts,
  });

function runsOf(sim: Stack): number {
  return sim.tasksOf('web-pre-start-1').length;
}

test('pre_start: an unchanged hook runs before new tasks of its service, but not for scaling or a rollback', (t) => {
  const sim = running(hook('1'), web('1'));
  t.is(sim.deploy([hook('1'), web('1', 'a', { replicas: 2 })]), 'succeeded');
  t.is(runsOf(sim), 1);
  t.is(sim.deploy([hook('1'), web('2')]), 'succeeded');
  t.is(runsOf(sim), 2);
  t.is(sim.deploy([hook('1'), web('bad')]), 'rolled-back');
  t.is(runsOf(sim), 3);
  t.is(sim.deploy([hook('1'), web('1')], { restores: 1 }), 'succeeded');
  t.deepEqual([runsOf(sim), sim.imageOf(sim.task('web'))], [3, 'web:1']);
});

test('pre_start: a changed hook replaces the tasks of its service, unless it fails', (t) => {
  const sim = running(hook('1'), web('1'));
  const { id } = sim.task('web');
  t.is(sim.deploy([hook('bad'), web('1', 'b')]), 'rolled-back');
  t.is(sim.task('web').id, id);
  t.is(sim.deploy([hook('2'), web('1', 'c')]), 'succeeded');
  t.not(sim.task('web').id, id);
});
