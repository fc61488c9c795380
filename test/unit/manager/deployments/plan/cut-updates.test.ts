import test from 'ava';
import { taskWarningsOf } from '#manager/deployments/api/task-warnings.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, db, MINUTE_MS, running, type Stack } from './compose-stack.ts';

/* New versions whose first start with data in use ends before they are healthy. */

const WRITTEN = { writes: [{ target: '/data', wasEmpty: false }] };
const NEW_DIRECTORY = { writes: [{ target: '/data', wasEmpty: false, hasNewDirectory: true }] };
const ADVICE = /may be incomplete: a new version of shop_\w+ .*--accept unfinished-start:\w+$/m;

const exit = (exitCode: number) => ({ state: TaskState.Failed, container: { id: 'c', exitCode } }) as const;

function bound(tag: number): ServiceSpec {
  const [image, mounts] = [`db:${tag}`, [{ type: 'bind', source: '/srv/db', target: '/data' }] as const];
  return app(image, { task: { container: { image, mounts } } });
}

/** Returns the result of a deployment whose new task gets this status, and is never healthy. Its next task would be, at once. */
function failUpdate(sim: Stack, next: ServiceSpec, status: Partial<TaskStatus>): string {
  const { image } = next.task.container;
  sim.actsAs.set(image, 'stuck');
  sim.submit([next]);
  sim.advance(20_000);
  const task = sim.task(image.replace(/:.*/, ''));
  sim.report(task, { ...task.status, ...status });
  const result = sim.finish();
  sim.actsAs.clear();
  return result;
}

function deployKeeping(sim: Stack, service: ServiceSpec): string {
  sim.submit([service]);
  const status = { ...sim.status(), keptStarts: ['unfinished-start:db'] };
  sim.commit([{ kind: 'setDeploymentStatus', deploymentId: sim.deployment().id, status }]);
  return sim.finish();
}

for (const [place, version] of Object.entries({ volume: db, 'bind mount': bound })) {
  for (const [what, status] of Object.entries({
    'is stopped at the deadline': WRITTEN,
    'is stopped by its node': { ...WRITTEN, ...exit(1), fault: 'unhealthy' },
    'is killed': { ...WRITTEN, ...exit(137) },
    'crashes with a new directory': { ...NEW_DIRECTORY, ...exit(1) },
    'listens, and is stopped with a new directory': { ...NEW_DIRECTORY, hasListened: true },
  } as const))
    test(`update on a ${place}: one that ${what} rolls back, and no new version runs until that is accepted`, (t) => {
      const sim = running(version(1));
      t.deepEqual([failUpdate(sim, version(2), status), sim.images()], ['rolled-back', 'db:1']);
      t.regex(
        [sim.status().failure?.message, ...taskWarningsOf(sim.view, sim.deployment())].join('\n'),
        ADVICE,
      );
      sim.changeLeader();
      sim.crash('db');
      sim.advance(MINUTE_MS);
      t.deepEqual(
        [sim.images(), findProblems(sim).filter(({ kind }) => kind === 'unfinished-start')],
        ['db:1', []],
      );
      t.is(sim.deploy([version(1), app('web:1')]), 'succeeded');
      for (const tag of [2, 3]) {
        t.deepEqual([sim.deploy([version(tag), app('web:1')]), sim.images()], ['rolled-back', 'db:1 web:1']);
        t.regex(sim.status().failure?.message ?? '', ADVICE);
      }
      t.deepEqual([deployKeeping(sim, version(2)), sim.images()], ['succeeded', 'db:2']);
      t.is(sim.deploy([version(3)]), 'succeeded');
      t.false([...sim.view.nodes.all()].some(({ firstStarts }) => firstStarts));
    });

  for (const [what, status] of Object.entries({
    'has written nothing': {},
    'listens, but fails its health check': { ...WRITTEN, hasListened: true },
    crashes: { ...WRITTEN, ...exit(1) },
  }))
    test(`update on a ${place}: one that ${what} needs no decision`, (t) => {
      const sim = running(version(1));
      t.deepEqual([failUpdate(sim, version(2), status), sim.images()], ['rolled-back', 'db:1']);
      t.is(sim.deploy([version(3)]), 'succeeded');
    });

  test(`update on a ${place}: a version that has run well may be killed in its recovery`, (t) => {
    const sim = running(version(1));
    sim.actsAs.set('db:1', 'stuck');
    sim.crash('db');
    sim.advance(MINUTE_MS);
    t.falsy(sim.rulesOf('db')?.isNewVersion);
    sim.report(sim.task('db'), { ...NEW_DIRECTORY, ...exit(137) });
    sim.actsAs.clear();
    t.is(sim.deploy([version(2)]), 'succeeded');
  });
}

test('update: the version before a renaming comes back, although its history is gone', (t) => {
  const sim = running(db(1));
  const renamed = app('postgres:2', { volume: 'data' });
  t.deepEqual([failUpdate(sim, renamed, WRITTEN), sim.images()], ['rolled-back', 'db:1']);
  sim.crash('db');
  sim.advance(MINUTE_MS);
  t.is(sim.images(), 'db:1');
  t.deepEqual([sim.deploy([renamed]), sim.images()], ['rolled-back', 'db:1']);
});
