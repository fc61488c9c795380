import test from 'ava';
import { app, running, type Stack, withFiles } from './compose-stack.ts';
import { JOB, START_FIRST } from './simulated-stack.ts';

const AFTER_MIGRATION = { after: 'migrate:completed' };

/** Runs a deployment that is rolled back, and returns those of the services that have another task afterwards. */
function restartedBy(sim: Stack, names: readonly string[], deploy: () => string): string[] {
  const before = names.map((name) => sim.task(name).id);
  const result = deploy();
  return [result, ...names.filter((name, at) => sim.task(name).id !== before[at])];
}

function stackOf(tag: string, version: number) {
  return [
    withFiles(`migrate:${tag}`, version, JOB),
    withFiles('web:1', version, AFTER_MIGRATION),
    withFiles('worker:1', version, AFTER_MIGRATION),
  ];
}

test('earlier files: after a failed migration, one of the services that share its directory restarts', (t) => {
  const sim = running(...stackOf('1', 1));
  const restarted = restartedBy(sim, ['web', 'worker'], () => sim.deploy(stackOf('crash', 2)));
  t.deepEqual(restarted, ['rolled-back', 'web']);
  t.is(sim.images(), 'web:1 worker:1');
  t.is(sim.deploy(stackOf('2', 2)), 'succeeded');
});

test('earlier files: an aborted deployment restarts one, too', (t) => {
  const sim = running(...stackOf('1', 1));
  const restarted = restartedBy(sim, ['web', 'worker'], () => {
    sim.submit(stackOf('long', 2));
    sim.advance(1_000);
    sim.abort();
    return sim.finish();
  });
  t.deepEqual(restarted, ['aborted', 'web']);
});

test('earlier files: nothing restarts if the files have not changed', (t) => {
  const sim = running(...stackOf('1', 1));
  t.deepEqual(
    restartedBy(sim, ['web', 'worker'], () => sim.deploy(stackOf('crash', 1))),
    ['rolled-back'],
  );
});

test('earlier files: nothing restarts if no task has got the new files', (t) => {
  const sim = running(app('migrate:1', JOB), withFiles('web:1', 1, AFTER_MIGRATION));
  const next = [app('migrate:crash', JOB), withFiles('web:1', 2, AFTER_MIGRATION)];
  t.deepEqual(
    restartedBy(sim, ['web'], () => sim.deploy(next)),
    ['rolled-back'],
  );
});

test('earlier files: a service that --only leaves out does not restart', (t) => {
  const sim = running(...stackOf('1', 1));
  const deploy = () => sim.deploy([withFiles('migrate:crash', 2, JOB)], { keepsOthers: true });
  t.deepEqual(restartedBy(sim, ['web', 'worker'], deploy), ['rolled-back']);
});

test('earlier files: no other service restarts if the rollback starts a task with them anyway', (t) => {
  const after = { after: 'web:healthy' };
  const sim = running(withFiles('web:1', 1), withFiles('worker:1', 1, after));
  const next = [withFiles('web:bad', 2), withFiles('worker:1', 2, after)];
  t.deepEqual(
    restartedBy(sim, ['web', 'worker'], () => sim.deploy(next)),
    ['rolled-back', 'web'],
  );
});

test('earlier files: a task that has outlived its failed successor is replaced', (t) => {
  const parts = { ...START_FIRST, volumeLabels: { 'shoal.volume.overlap': 'true' } };
  const sim = running(withFiles('web:1', 1, parts));
  const restarted = restartedBy(sim, ['web'], () => sim.deploy([withFiles('web:bad', 2, parts)]));
  t.deepEqual(restarted, ['rolled-back', 'web']);
});
