import test from 'ava';
import { directoriesOfTask } from '#manager/dispatcher/plan/directories.ts';
import { directoryVersions } from '#manager/migrations/004-directory-versions.ts';
import { putOf } from '#manager/orchestrator/volumes/directories.ts';
import type { Change } from '#manager/store/changes.ts';
import type { DeploymentStatus } from '#proto/types/deployment.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, running, type Stack, withFiles } from '../deployments/plan/compose-stack.ts';

const ONLY = { keepsOthers: true };

/** Leaves the state as 0.6.0 would have stored it. */
function forget(sim: Stack, ofLast: Partial<DeploymentStatus> = {}): void {
  const ofDeployments = sim.view.deployments.byStack('shop').map((row): Change => {
    const { files: _files, filesBefore: _before, ...status } = row.status;
    const more = row.id === sim.deployment().id && ofLast;
    return { kind: 'setDeploymentStatus', deploymentId: row.id, status: { ...status, ...more } };
  });
  const ofVolumes = [...sim.view.volumes.all()].map(({ files: _, ...volume }) => putOf(volume));
  sim.commit([...ofDeployments, ...ofVolumes]);
}

function migrated(sim: Stack): unknown {
  sim.commit(directoryVersions.convert('shop', sim.view)?.changes ?? []);
  return sim.view.volumes.get('app')?.files;
}

function behind(): Stack {
  const sim = running(withFiles('web:1', 1), withFiles('worker:1', 1));
  sim.deploy([withFiles('web:1', 2)], ONLY);
  return sim;
}

test('directory versions: a volume gets the files that were deployed last, once, and no task is replaced', (t) => {
  const sim = behind();
  sim.deploy([withFiles('worker:bad', 3)], ONLY);
  forget(sim);
  const tasks = () => ['web', 'worker'].map((name) => sim.task(name).id);
  const before = tasks();
  t.deepEqual(migrated(sim), [{ subpath: 'files', image: 'files:2' }]);
  t.is(directoryVersions.convert('shop', sim.view), undefined);
  sim.advance(60_000);
  t.deepEqual(tasks(), before);
});

test('directory versions: overlapping paths keep the order in which they were deployed', (t) => {
  const sim = running(withFiles('sql:1', 1, { subpath: 'files/sql' }), withFiles('web:1', 1));
  sim.deploy([withFiles('sql:1', 2, { subpath: 'files/sql' })], ONLY);
  forget(sim);
  t.deepEqual(migrated(sim), [
    { subpath: 'files', image: 'files:1' },
    { subpath: 'files/sql', image: 'files:2' },
  ]);
});

test('directory versions: files that a node could not write stay pending', (t) => {
  const sim = behind();
  forget(sim, { writesFiles: true });
  t.deepEqual(migrated(sim), [{ subpath: 'files', image: 'files:2', isPending: true }]);
  t.is(sim.status().writesFiles, undefined);
});

test('directory versions: an unfinished deployment can still restore the earlier files', (t) => {
  const sim = running(withFiles('web:1', 1));
  sim.submit([withFiles('web:1', 2), app('api:stuck')]);
  sim.advance(10_000);
  forget(sim);
  t.like(migrated(sim), [{ image: 'files:2' }]);
  sim.abort();
  t.is(sim.finish(), 'aborted');
  t.like(sim.view.volumes.get('app')?.files, [{ image: 'files:1' }]);
});

test('directory versions: under a leader of 0.6.0, a task gets the last files, whatever the volume has stored', (t) => {
  const sim = behind();
  forget(sim);
  const stale = [{ subpath: 'files', image: 'files:1' }];
  sim.commit([...sim.view.volumes.all()].map((volume) => putOf({ ...volume, files: stale })));
  const task = sim.task('worker');
  const assigned = { ...task, status: { ...task.status, state: TaskState.Assigned } };
  t.deepEqual(directoriesOfTask(sim.view, assigned), { newerFiles: { '/app': 'files:2' } });
  t.like(migrated(sim), [{ image: 'files:2' }]);
});
