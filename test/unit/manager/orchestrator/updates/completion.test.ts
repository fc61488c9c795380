import test from 'ava';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

test('update: when the service is scaled to 0 and gets a new spec during an update, the update completes', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 4 } });
  sim.settle();
  sim.image(web, 'web:2');
  sim.settle();
  t.is(sim.get(web).update?.state, 'updating');
  sim.scale(web, 0);
  sim.image(web, 'web:3');
  sim.advance(60_000);
  t.is(sim.get(web).update?.state, 'completed');
});

test('update: when the clock of a node is behind, its task is monitored for the whole period', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 1 }, update: { monitorNs: 5e9 } });
  sim.settle();
  sim.image(web, 'web:2');
  sim.settle();
  sim.nowMs += 4_000;
  for (const task of sim.running(web)) sim.report(task, { ...task.status, message: 'started just now' });
  sim.advance(4_999);
  t.is(sim.get(web).update?.state, 'updating');
  sim.advance(1);
  t.is(sim.get(web).update?.state, 'completed');
});

test('update: when a new task crashes after the monitor period but within the delay, the other tasks stay', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const update = { monitorNs: 2e9, delayNs: 15e9 };
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 2 }, update });
  sim.settle();
  sim.image(web, 'web:2');
  sim.advance(7_000);
  const tasksOf = (image: string) => sim.running(web).filter((task) => sim.imageOf(task) === image);
  for (const task of tasksOf('web:2')) sim.report(task, { state: TaskState.Failed });
  sim.advance(60_000);
  t.is(sim.get(web).update?.state, 'paused');
  t.is(tasksOf('web:1').length, 1);
});
