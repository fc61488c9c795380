import test from 'ava';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

test('update: when an old task that failed again and again fails meanwhile, its successor starts without a delay', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 3 } });
  sim.settle();
  for (let failures = 0; failures < 3; failures++) {
    for (const task of sim.running(web)) sim.report(task, { state: TaskState.Failed });
    sim.advance(30_000);
  }
  t.is(sim.running(web).length, 3);
  sim.image(web, 'web:2');
  for (const task of sim.running(web)) sim.report(task, { state: TaskState.Failed });
  sim.advance(1_000);
  t.deepEqual(
    sim.running(web).map((task) => [sim.imageOf(task), task.attempt ?? 0]),
    Array(3).fill(['web:2', 0]),
  );
});
