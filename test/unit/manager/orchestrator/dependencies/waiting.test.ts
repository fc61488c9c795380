import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceMode } from '#proto/types/specs.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

const JOB: ServiceMode = { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 2 };

function cluster(): SimulatedCluster {
  const sim = new SimulatedCluster();
  sim.node('a');
  sim.node('b');
  return sim;
}

function dependent(sim: SimulatedCluster, dependsOn: string, mode?: ServiceMode): ServiceId {
  return sim.service('web', { labels: { 'shoal.depends-on': dependsOn }, ...(mode && { mode }) });
}

/** The reason with which all tasks of a service wait; empty if they run. */
function reason(sim: SimulatedCluster, id: ServiceId): string {
  sim.settle();
  return [...new Set(sim.tasks(id).map(({ status }) => status.error ?? ''))].join();
}

test('depends-on: waits until the other service exists and every replica is healthy', (t) => {
  const sim = cluster();
  const web = dependent(sim, 'db:healthy');
  t.is(reason(sim, web), 'waits for service db, which does not exist');
  const starting = new Set<string>();
  sim.outcome = (task, _spec, step) => (step === 'start' && starting.has(task.serviceId) ? 'hangs' : 'works');
  starting.add('service-db');
  sim.service('db', { mode: { kind: 'replicated', replicas: 2 } });
  t.is(reason(sim, web), 'waits for service db to be healthy');
  starting.clear();
  t.is(reason(sim, web), '');
  t.is(sim.running(web).length, 1);
});

test('depends-on: the condition started does not wait for health', (t) => {
  const sim = cluster();
  sim.outcome = (task, _spec, step) =>
    step === 'start' && task.serviceId === 'service-db' ? 'hangs' : 'works';
  const web = dependent(sim, 'db');
  sim.service('db', { mode: { kind: 'global' } });
  t.is(reason(sim, web), '');
  t.is(sim.running(web).length, 1);
});

test('depends-on: the condition completed waits for all completions of a job', (t) => {
  const sim = cluster();
  let outcome: 'works' | 'completes' = 'works';
  sim.outcome = (task, _spec, step) =>
    step === 'run' && task.serviceId === 'service-migrate' ? outcome : 'works';
  sim.service('migrate', { mode: JOB });
  const web = dependent(sim, 'migrate:completed');
  t.is(reason(sim, web), 'waits for service migrate to complete');
  outcome = 'completes';
  t.is(reason(sim, web), '');
  t.is(sim.running(web).length, 1);
});

test('depends-on: when the other service fails later, tasks are kept, replaced and added', (t) => {
  const sim = cluster();
  const db = sim.service('db');
  const web = dependent(sim, 'db:healthy');
  sim.settle();
  sim.removeService(db);
  sim.settle();
  t.is(sim.running(web).length, 1);
  sim.scale(web, 3);
  sim.nodeState('a', 'down');
  sim.settle();
  t.is(sim.running(web).length, 3);
});

test('depends-on: each run of a job waits', (t) => {
  const sim = cluster();
  sim.outcome = (task, _spec, step) =>
    step === 'run' && task.serviceId === 'service-web' ? 'completes' : 'works';
  const db = sim.service('db');
  const web = dependent(sim, 'db:healthy', JOB);
  t.is(reason(sim, web), '');
  sim.removeService(db);
  sim.settle();
  dependent(sim, 'db:healthy', JOB);
  t.is(reason(sim, web), ',waits for service db, which does not exist');
});

test('depends-on: tasks of a global service still wait when one of their nodes is removed', (t) => {
  const sim = cluster();
  const web = dependent(sim, 'db:healthy', { kind: 'global' });
  sim.settle();
  sim.removeNode('b');
  t.regex(reason(sim, web), /waits for service db, which does not exist$/);
  t.is(sim.running(web).length, 0);
});

test('depends-on: when the node of the other service has not reported, its task does not count as healthy', (t) => {
  const sim = cluster();
  const db = sim.service('db');
  sim.settle();
  const nodeId = sim.running(db)[0]?.nodeId ?? t.fail();
  sim.nodeState(nodeId, 'unknown');
  const web = dependent(sim, 'db:healthy');
  t.is(reason(sim, web), 'waits for service db to be healthy');
  sim.nodeState(nodeId, 'ready');
  t.is(reason(sim, web), '');
});
