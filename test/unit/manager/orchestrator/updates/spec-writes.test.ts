import test from 'ava';
import { specWriteChanges } from '#manager/orchestrator/updates/spec-writes.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

test('spec write: a job that gets a spec without a run starts no task and holds no service', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  sim.outcome = (_task, { container }, step) =>
    step === 'run' && container.image === 'bad' ? 'fails' : 'works';
  const job = sim.service('migrate', {
    mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
    task: { container: { image: 'bad' }, restart: { condition: 'none' } },
  });
  const web = sim.service('web', { labels: { 'shoal.depends-on': 'migrate:completed' } });
  sim.settle();
  t.is(sim.running(web).length, 0);
  const good = { ...sim.get(job).spec, task: { container: { image: 'good' } } };
  sim.commit(specWriteChanges(job, good, { deployment: 7, withoutRun: true }));
  sim.advance(60_000);
  t.is(sim.tasks(job).length, 1);
  t.is(sim.running(web).length, 1);
  t.is(sim.view.revision(job, sim.get(job).specVersion)?.deployment, 7);
  sim.service('migrate');
  sim.settle();
  t.is(sim.tasks(job).length, 2, 'the next update runs the job');
});

test('spec write: the update status refers to the new spec, and an equal spec changes nothing', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const web = sim.service('web');
  sim.settle();
  const { spec } = sim.get(web);
  const update = {
    state: 'rollback_started',
    startedAtMs: sim.nowMs,
    message: '',
    targetVersion: 0,
  } as const;
  sim.commit(specWriteChanges(web, spec, { deployment: 2, update }));
  t.is(sim.get(web).update, undefined);
  sim.commit(
    specWriteChanges(web, { ...spec, task: { container: { image: 'web:0' } } }, { deployment: 2, update }),
  );
  sim.advance(60_000);
  t.is(sim.get(web).update?.state, 'rollback_completed');
  t.is(sim.describeTasks(web), '1:web:0@a');
});
