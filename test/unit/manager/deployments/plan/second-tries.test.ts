import test from 'ava';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, MINUTE_MS, ONCE, running, type Stack } from './compose-stack.ts';
import { type Parts, START_FIRST } from './simulated-stack.ts';

/* What has failed is tried again, after the cause outside its spec was removed. */

const POLICIES = {
  'the default': {},
  'a long delay': { restart: { delayNs: 600e9 } },
  'no restarts': { restart: { condition: 'none' } },
} as const;

for (const [name, task] of Object.entries(POLICIES)) {
  test(`a version that was rolled back starts at once in the next deployment, with ${name} as restart policy`, (t) => {
    const web = (tag: number) => app(`web:${tag}`, { ...START_FIRST, task });
    const sim = running(web(1));
    sim.actsAs.set('web:2', 'bad');
    t.is(sim.deploy([web(2)]), 'rolled-back');
    sim.actsAs.clear();
    sim.submit([web(2)]);
    sim.advance(1_000);
    t.is(sim.images(), 'web:2');
    t.is(sim.finish(), 'succeeded');
  });

  test(`a task that could not leave its node leaves at once in the next drain, with ${name} as restart policy`, (t) => {
    const sim = running(app('web:1', { ...START_FIRST, task, port: 80 }));
    const { id, nodeId = '' } = sim.task('web');
    sim.actsAs.set('web:1', 'bad');
    sim.node(nodeId, { availability: 'drain' });
    sim.advance(1_000);
    sim.node(nodeId, { availability: 'active' });
    sim.advance(MINUTE_MS);
    t.is(sim.task('web').id, id);
    sim.actsAs.clear();
    sim.node(nodeId, { availability: 'drain' });
    sim.advance(1_000);
    t.is(sim.images(), 'web:1');
    t.not(sim.task('web').nodeId, nodeId);
  });
}

/** Updates the service without a deployment, to a version that exits with 0. Returns the update's state. */
function updateToStep(sim: Stack, parts: Parts): string | undefined {
  const { serviceId: id } = sim.tasksOf('seed')[0] as Task;
  sim.commit([{ kind: 'putService', service: { id, spec: app('seed:ends', parts) } }]);
  sim.advance(MINUTE_MS);
  return sim.view.services.get(id)?.update?.state;
}

test('a step that has failed completes the update that runs it again', (t) => {
  const sim = running(app('seed:1', ONCE));
  sim.crash('seed');
  t.is(updateToStep(sim, ONCE), 'completed');
});

test('an exit with 0 in the place of a crashed replica pauses the update while old replicas run', (t) => {
  const parts = { ...ONCE, replicas: 2, update: { delayNs: 1e9 } };
  const sim = running(app('seed:1', parts));
  sim.crash('seed');
  t.is(updateToStep(sim, parts), 'paused');
  t.is(sim.images(), 'seed:1');
});

test('a successor that fails and then exits with 0 does not stop the task that it was to replace', (t) => {
  const sim = running(app('web:1', { ...START_FIRST, task: { restart: { condition: 'on-failure' } } }));
  const { id, nodeId = '' } = sim.task('web');
  sim.actsAs.set('web:1', 'bad');
  sim.node(nodeId, { availability: 'drain' });
  sim.advance(1_000);
  sim.actsAs.set('web:1', 'stuck');
  sim.advance(10_000);
  sim.report(sim.task('web'), { state: TaskState.Complete });
  sim.settle();
  t.is(sim.task('web')?.id, id);
});
