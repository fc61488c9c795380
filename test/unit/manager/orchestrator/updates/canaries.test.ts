import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import type { LabelMap, UpdateConfig } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

const MINUTE_MS = 60_000;

function cluster(labels: LabelMap, update: UpdateConfig = {}): { sim: SimulatedCluster; web: ServiceId } {
  const sim = new SimulatedCluster();
  for (const name of ['a', 'b', 'c']) sim.node(name);
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 10 }, labels, update });
  sim.settle();
  return { sim, web };
}

function updated(sim: SimulatedCluster, web: ServiceId): number {
  return sim.running(web).filter((task) => sim.imageOf(task) === 'web:2').length;
}

test('canaries: when they are healthy for the hold time, the others are replaced', (t) => {
  const { sim, web } = cluster({ 'shoal.update.canary': '20%', 'shoal.update.canary.hold': '10m' });
  sim.image(web, 'web:2');
  sim.advance(MINUTE_MS);
  t.is(updated(sim, web), 2);
  t.regex(sim.get(web).update?.message ?? '', /^update in progress: 2 of 10 tasks are canaries; /);
  sim.advance(8 * MINUTE_MS);
  t.is(updated(sim, web), 2);
  sim.advance(2 * MINUTE_MS);
  t.is(updated(sim, web), 10);
  t.is(sim.get(web).update?.state, 'completed');
});

test('canaries: when one fails late within the hold time, the leader rolls the update back whatever its settings are', (t) => {
  const labels = { 'shoal.update.canary': '1', 'shoal.update.canary.hold': '10m' };
  const { sim, web } = cluster(labels, { failureAction: 'continue', maxFailureRatio: 1 });
  sim.image(web, 'web:2');
  sim.advance(5 * MINUTE_MS);
  t.is(updated(sim, web), 1);
  sim.outcome = (_task, spec, at) => (at === 'run' && spec.container.image === 'web:2' ? 'fails' : 'works');
  sim.advance(MINUTE_MS);
  t.is(sim.get(web).update?.state, 'rollback_completed');
  t.is(updated(sim, web), 0);
  t.is(sim.running(web).length, 10);
});

test('canaries: when a user promotes them, the others are replaced at once', (t) => {
  const { sim, web } = cluster({ 'shoal.update.canary': '1', 'shoal.update.canary.hold': '168h' });
  sim.image(web, 'web:2');
  sim.advance(MINUTE_MS);
  const status = sim.get(web).update ?? t.fail();
  sim.commit([{ kind: 'setUpdateStatus', serviceId: web, update: { ...status, promoted: true } }]);
  sim.advance(MINUTE_MS);
  t.is(updated(sim, web), 10);
  t.is(sim.get(web).update?.state, 'completed');
  sim.image(web, 'web:3');
  sim.advance(MINUTE_MS);
  t.is(updated(sim, web), 9, 'the next update has canaries again');
});

test('canaries: when they are as many as the service has tasks, the update ends after the hold time', (t) => {
  const { sim, web } = cluster({ 'shoal.update.canary': '50', 'shoal.update.canary.hold': '5m' });
  sim.image(web, 'web:2');
  sim.advance(4 * MINUTE_MS);
  t.is(updated(sim, web), 10);
  t.is(sim.get(web).update?.state, 'updating');
  sim.advance(2 * MINUTE_MS);
  t.is(sim.get(web).update?.state, 'completed');
});

test('canaries: tasks that fail, move or are added meanwhile keep the old spec', (t) => {
  const { sim, web } = cluster({ 'shoal.update.canary': '1', 'shoal.update.canary.hold': '1h' });
  sim.image(web, 'web:2');
  sim.advance(MINUTE_MS);
  const old = sim.running(web).find((task) => sim.imageOf(task) === 'web:1') ?? t.fail();
  sim.report(old, { state: TaskState.Failed });
  sim.advance(MINUTE_MS);
  sim.node('b', { availability: 'drain' });
  sim.advance(MINUTE_MS);
  sim.nodeState('c', 'down');
  sim.scale(web, 12);
  sim.advance(10 * MINUTE_MS);
  t.is(sim.running(web).length, 12);
  t.true(sim.running(web).every(({ nodeId }) => nodeId === 'a'));
  t.is(updated(sim, web), 1);
  sim.advance(60 * MINUTE_MS);
  t.is(updated(sim, web), 12);
  t.is(sim.get(web).update?.state, 'completed');
});

test('canaries: when the new spec has another placement, the other tasks stay on their nodes', (t) => {
  const { sim, web } = cluster({ 'shoal.update.canary': '1', 'shoal.update.canary.hold': '1h' });
  sim.image(web, 'web:2');
  sim.template(web, { placement: { constraints: ['node.hostname == c'] } });
  sim.advance(MINUTE_MS);
  t.is(updated(sim, web), 1);
  t.is(sim.tasks(web).length, 11, 'only the canary replaced a task');
  t.regex(sim.get(web).update?.message ?? '', /: 1 of 10 tasks are canaries;/);
  sim.advance(60 * MINUTE_MS);
  t.true(sim.running(web).every(({ nodeId }) => nodeId === 'c'));
});

test('canaries: when new tasks of the old spec fail again and again, the canary runs all the same', (t) => {
  const { sim, web } = cluster({ 'shoal.update.canary': '1', 'shoal.update.canary.hold': '2m' });
  sim.outcome = (_task, spec, at) => (at === 'start' && spec.container.image === 'web:1' ? 'fails' : 'works');
  sim.scale(web, 12);
  sim.reconcile();
  sim.image(web, 'web:2');
  sim.advance(MINUTE_MS);
  t.is(updated(sim, web), 1);
  sim.advance(2 * MINUTE_MS);
  t.is(updated(sim, web), 12);
});

test('canaries: when one fails after the service was scaled, all tasks go back to the old image', (t) => {
  const { sim, web } = cluster({ 'shoal.update.canary': '1' });
  sim.image(web, 'web:2');
  sim.advance(MINUTE_MS);
  sim.scale(web, 12);
  sim.advance(MINUTE_MS);
  sim.outcome = (_task, spec, at) => (at === 'run' && spec.container.image === 'web:2' ? 'fails' : 'works');
  sim.advance(MINUTE_MS);
  t.is(sim.get(web).update?.state, 'rollback_completed');
  t.is(sim.running(web).length, 12);
  t.is(updated(sim, web), 0);
});
