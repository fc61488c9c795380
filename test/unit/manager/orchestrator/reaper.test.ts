import test from 'ava';
import { TaskState } from '#proto/types/states.ts';
import { networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

test('reaper: when a service with many tasks is removed, the reaper deletes all of them', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 50 } });
  sim.settle();
  t.is(sim.running(web).length, 50);
  sim.removeService(web);
  sim.settle();
  t.is(sim.view.tasks.size, 0);
  t.is(sim.view.services.size, 0);
});

test('reaper: when the tasks of a removed service never had a node, the reaper deletes them', (t) => {
  const sim = new SimulatedCluster();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 3 } });
  sim.settle();
  sim.removeService(web);
  sim.settle();
  t.is(sim.view.tasks.size, 0);
  t.is(sim.view.services.size, 0);
});

test('reaper: when the tasks of a removed service have ended, the reaper deletes them', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const task = { container: { image: 'web:1' }, restart: { condition: 'none' } } as const;
  const web = sim.service('web', { task });
  sim.settle();
  for (const running of sim.running(web)) sim.report(running, { state: TaskState.Complete });
  sim.settle();
  t.is(sim.tasks(web).length, 1);
  sim.removeService(web);
  sim.settle();
  t.is(sim.view.tasks.size, 0);
});

test('reaper: when a removed service still has tasks, its name can be used again', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  sim.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  const web = sim.service('web');
  sim.settle();
  sim.removeService(web);
  sim.settle();
  t.is(sim.view.services.byName('web'), undefined);
  const again = 'another' as typeof web;
  sim.commit([{ kind: 'putService', service: { id: again, spec: sim.get(web).spec } }]);
  sim.settle();
  t.is(sim.describeTasks(again), '1:web:1@a');
});

test('reaper: when a removed network is still in use, the reaper deletes it after its last task and service', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  sim.commit([{ kind: 'putNetwork', network: networkRow('back') }]);
  const web = sim.service('web', {
    task: { container: { image: 'web:1' }, networks: [{ target: 'net-back' }] },
  });
  sim.settle();
  const row = sim.view.networks.byName('back');
  if (row === undefined) return t.fail();
  sim.commit([{ kind: 'putNetwork', network: { ...row, pendingDelete: true } }]);
  sim.settle();
  t.truthy(sim.view.networks.get(row.id));
  sim.removeService(web);
  sim.settle();
  t.is(sim.view.networks.get(row.id), undefined);
});
