import test from 'ava';
import { directoriesOfTask } from '#manager/dispatcher/plan/directories.ts';
import { TaskState } from '#proto/types/states.ts';
import { MINUTE_MS, running, type Stack, withFiles } from '../../deployments/plan/compose-stack.ts';

const ONLY = { keepsOthers: true };

/** Returns the files that a new task of a service gets in place of its own. */
function newerOf(sim: Stack, name: string): string | undefined {
  const task = sim.task(name);
  const assigned = { ...task, status: { ...task.status, state: TaskState.Assigned } };
  return directoriesOfTask(sim.view, assigned).newerFiles?.['/app'];
}

function pair(): Stack {
  return running(withFiles('web:1', 1), withFiles('worker:1', 1));
}

test('directories: a service that waits for its turn in a deployment gets those of the changed one', (t) => {
  const sim = pair();
  sim.submit([withFiles('web:stuck', 2), withFiles('worker:1', 2, { after: 'web:healthy' })]);
  sim.advance(1_000);
  t.deepEqual([newerOf(sim, 'web'), newerOf(sim, 'worker')], [undefined, 'files:2']);
  sim.abort();
  sim.finish();
  t.deepEqual([newerOf(sim, 'web'), newerOf(sim, 'worker')], [undefined, undefined]);
});

test('directories: a service that a deployment has left out gets them, until it is deployed with its own', (t) => {
  const sim = pair();
  t.is(sim.deploy([withFiles('web:1', 2)], ONLY), 'succeeded');
  t.is(newerOf(sim, 'worker'), 'files:2');
  t.is(sim.deploy([withFiles('worker:2', 1)], ONLY), 'succeeded');
  t.deepEqual([newerOf(sim, 'web'), newerOf(sim, 'worker')], ['files:1', undefined]);
});

test('directories: a return to earlier files on purpose counts as the last change', (t) => {
  const sim = pair();
  sim.deploy([withFiles('web:1', 2), withFiles('worker:1', 2)]);
  sim.deploy([withFiles('web:1', 1)], ONLY);
  t.deepEqual([newerOf(sim, 'web'), newerOf(sim, 'worker')], [undefined, 'files:1']);
});

test('directories: a deployment that is rolled back does not change which are the last', (t) => {
  const sim = pair();
  sim.deploy([withFiles('web:1', 2)], ONLY);
  t.is(sim.deploy([withFiles('worker:bad', 3)], ONLY), 'rolled-back');
  sim.advance(MINUTE_MS);
  t.deepEqual([newerOf(sim, 'web'), newerOf(sim, 'worker')], [undefined, 'files:2']);
});

test('directories: those of another path in the volume do not count', (t) => {
  const sim = running(withFiles('web:1', 1), withFiles('worker:1', 7, { subpath: 'files/jobs' }));
  sim.deploy([withFiles('web:1', 2)], ONLY);
  t.is(newerOf(sim, 'worker'), undefined);
});
