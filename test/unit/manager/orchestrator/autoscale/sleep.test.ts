import test from 'ava';
import { describeSleep } from '#manager/orchestrator/autoscale/idleness.ts';
import { readinessOf } from '#manager/orchestrator/rollout/readiness.ts';
import { ServiceState } from '#manager/orchestrator/service-state.ts';
import { shownUpdateOf } from '#manager/orchestrator/updates/shown-status.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceRequests } from '#proto/types/ingress/measured-requests.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { RoutedCluster } from '../../leader/routed-cluster.ts';

const IDLE = { 'shoal.autoscale.idle': '1m' };
const IDLE_MS = 60_000;
/** The idle time, and the periods of measurements before and after it. */
const ASLEEP_AFTER_MS = IDLE_MS + 10_000;

function start(labels: LabelMap = {}, spec: Partial<ServiceSpec> = {}) {
  const cluster = new RoutedCluster();
  const web = cluster.service('web', { ...IDLE, ...labels }, spec);
  const { sim } = cluster;
  return { cluster, sim, web, isAsleep: () => sim.get(web).asleep === true };
}

function sleeping(labels: LabelMap = {}, spec: Partial<ServiceSpec> = {}): ReturnType<typeof start> {
  const started = start(labels, spec);
  started.cluster.pass(ASLEEP_AFTER_MS);
  return started;
}

function open(serviceId: ServiceId): ServiceRequests[] {
  return [{ serviceId, open: 1, tasks: [] }];
}

test('sleep: an idle service stops with its spec unchanged, and a request starts all its replicas at once', (t) => {
  const { cluster, sim, web, isAsleep } = start({}, { mode: { kind: 'replicated', replicas: 2 } });
  const { spec, specVersion } = sim.get(web);
  cluster.pass(IDLE_MS);
  t.false(isAsleep());
  cluster.pass(10_000);
  t.true(isAsleep());
  t.deepEqual(
    sim.tasks(web).map(({ status }) => status.state),
    [TaskState.Shutdown, TaskState.Shutdown],
  );
  t.like(sim.get(web), { spec, specVersion });
  t.true(readinessOf(new ServiceState(sim.view, sim.get(web))).isUp);
  t.regex(shownUpdateOf(sim.view, sim.get(web))?.message ?? '', /asleep/);
  cluster.hold(web);
  t.is(sim.running(web).length, 2);
  cluster.pass(IDLE_MS);
  t.false(isAsleep());
});

test('sleep: no request wakes a stopped service', (t) => {
  const { cluster, sim, web } = sleeping();
  sim.commit([{ kind: 'setStopped', serviceId: web, on: true }]);
  cluster.hold(web);
  t.is(sim.running(web).length, 0);
  sim.commit([{ kind: 'setStopped', serviceId: web, on: false }]);
  cluster.pass(5_000);
  t.is(sim.running(web).length, 1);
});

test('sleep: an open request on one node keeps a service awake, and the idle time counts from its end', (t) => {
  const { cluster, web, isAsleep } = start();
  cluster.traffic = (node) => (node === 'b' ? open(web) : []);
  cluster.pass(3 * IDLE_MS);
  cluster.traffic = () => [];
  cluster.pass(IDLE_MS - 5_000);
  t.false(isAsleep());
  cluster.pass(5_000);
  t.true(isAsleep());
});

test('sleep: a node without measurements keeps a service awake, unless it is no ingress node', (t) => {
  const { cluster, sim, web, isAsleep } = start();
  cluster.traffic = (node) => (node === 'b' ? undefined : []);
  cluster.pass(3 * IDLE_MS);
  t.is(
    describeSleep(sim.view, sim.get(web), cluster.history),
    'web stays awake: ingress node b does not report its requests',
  );
  sim.node('a', { labels: { edge: '' } });
  const { cluster: row } = sim.view;
  if (row === undefined) return t.fail();
  const spec = { ...row.spec, labels: { 'shoal.ingress.nodes': 'edge' } };
  sim.commit([{ kind: 'putCluster', cluster: { ...row, spec } }]);
  t.false(isAsleep());
  cluster.pass(5_000);
  t.true(isAsleep());
});

test('sleep: a service stays awake during an update, while that is paused, and while a task does not run', (t) => {
  for (const outcome of ['hangs', 'fails'] as const) {
    const { cluster, sim, web, isAsleep } = start();
    sim.outcome = (_task, { container }, step) =>
      container.image === 'web:2' && step === 'start' ? outcome : 'works';
    sim.image(web, 'web:2');
    cluster.pass(2 * IDLE_MS);
    t.false(isAsleep(), outcome);
  }
  const { cluster, sim, web, isAsleep } = start();
  sim.outcome = (_task, _spec, step) => (step === 'start' ? 'hangs' : 'works');
  sim.scale(web, 2);
  cluster.pass(2 * IDLE_MS);
  t.false(isAsleep());
});

test('wake: the new task does not wait for a task that is still stopping, unless they share files', (t) => {
  const mounts = [{ type: 'bind', source: '/data', target: '/data' }] as const;
  for (const [container, running] of [
    [{ image: 'web:1' }, 1],
    [{ image: 'web:1', mounts }, 0],
  ] as const) {
    const { cluster, sim, web } = start({}, { task: { container } });
    sim.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
    cluster.pass(ASLEEP_AFTER_MS);
    cluster.hold(web);
    t.is(sim.running(web).length, running);
    sim.outcome = () => 'works';
    sim.settle();
    t.is(sim.running(web).length, 1);
  }
});

test('wake: a task that fails while it is stopped is not restarted, and does not delay the next request', (t) => {
  const { cluster, sim, web } = start();
  sim.outcome = (_task, _spec, step) => (step === 'stop' ? 'fails' : 'works');
  cluster.pass(2 * IDLE_MS);
  t.deepEqual(
    sim.tasks(web).map(({ status }) => status.state),
    [TaskState.Failed],
  );
  cluster.hold(web);
  t.is(sim.running(web).length, 1);
});

test('wake: a new spec is an update, which runs its tasks, and goes back if they fail', (t) => {
  const { cluster, sim, web } = sleeping({}, { update: { failureAction: 'rollback' } });
  sim.outcome = (_task, { container }, step) =>
    container.image === 'web:bad' && step === 'start' ? 'fails' : 'works';
  sim.image(web, 'web:bad');
  cluster.pass(20_000);
  t.is(sim.get(web).update?.state, 'rollback_completed');
  t.regex(sim.describeTasks(web), /^1:web:1@/);
  cluster.pass(2 * IDLE_MS);
  t.true(sim.get(web).asleep);
  sim.image(web, 'web:2');
  t.false(readinessOf(new ServiceState(sim.view, sim.get(web))).isUp);
  cluster.pass(20_000);
  t.is(sim.get(web).update?.state, 'completed');
  t.regex(sim.describeTasks(web), /^1:web:2@/);
});

test('wake: writing the same spec or removing the label starts the service, and removing the service ends it', (t) => {
  for (const change of [{}, { labels: {} }]) {
    const { sim, web } = sleeping();
    sim.service('web', change);
    sim.settle();
    t.is(sim.running(web).length, 1);
  }
  const { sim, web } = sleeping();
  sim.removeService(web);
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
});

test('wake: a service that a user has scaled to 0 starts only if it has the label', (t) => {
  const { cluster, sim, web } = start();
  const plain = cluster.service('plain', {});
  for (const id of [web, plain]) sim.scale(id, 0);
  cluster.pass(5_000);
  t.is(sim.running(web).length, 0);
  for (const id of [web, plain]) cluster.hold(id);
  t.deepEqual([sim.running(web).length, sim.running(plain).length], [1, 0]);
});

test('wake: an autoscaled service starts with its smallest number of tasks', (t) => {
  const labels = {
    'shoal.autoscale.min': '2',
    'shoal.autoscale.max': '9',
    'shoal.autoscale.requests': '50/s',
  };
  const { cluster, sim, web } = sleeping(labels, { mode: { kind: 'replicated', replicas: 5 } });
  cluster.hold(web);
  t.deepEqual(
    sim.running(web).map(({ slot }) => slot),
    [1, 2],
  );
});

test('sleep: requests that a service authenticates wake it and keep it awake', (t) => {
  const { cluster, sim, web, isAsleep } = sleeping();
  const shop = cluster.service('shop', { 'shoal.http.forward-auth': 'web/check' });
  cluster.hold(shop);
  t.is(sim.running(web).length, 1);
  cluster.traffic = () => open(shop);
  cluster.pass(2 * IDLE_MS);
  t.false(isAsleep());
});

test('sleep: a service that depends on a sleeping one starts', (t) => {
  const { cluster, sim } = sleeping();
  const front = cluster.service('front', { 'shoal.depends-on': 'web:healthy' });
  t.is(sim.running(front).length, 1);
});

test('sleep: in any history, a service sleeps only after the idle time under one leader, and a request wakes it', async (t) => {
  const kinds = ['request', 'lost', 'leader', 'update', 'wait', 'wait'] as const;
  const step = fc.tuple(fc.constantFrom(...kinds), fc.integer({ min: 1, max: 5 }));
  const numRuns = sized({ short: 3, full: 20 });
  let sleeps = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 20 }), (steps) => {
      const { cluster, sim, web, isAsleep } = start({ 'shoal.autoscale.idle': '15s' });
      let disturbedMs = sim.nowMs;
      let wasAsleep = false;
      sim.invariant = () => {
        if (isAsleep() && !wasAsleep) {
          sleeps++;
          t.true(sim.nowMs - disturbedMs >= 15_000);
        }
        wasAsleep = isAsleep();
      };
      for (const [index, [kind, periods]] of steps.entries()) {
        if (kind === 'leader') cluster.changeLeader();
        if (kind === 'update') sim.image(web, `web:${index + 2}`);
        if (kind === 'request' && isAsleep()) cluster.hold(web);
        if (kind === 'request') t.is(sim.running(web).length, 1);
        if (kind === 'leader' || kind === 'update') disturbedMs = sim.nowMs;
        if (kind === 'request' || kind === 'lost') {
          cluster.traffic = (node) => (node === 'a' ? [] : kind === 'lost' ? undefined : open(web));
          cluster.pass(5_000);
          disturbedMs = sim.nowMs;
          cluster.traffic = () => [];
        }
        cluster.pass(periods * 5_000 - 5_000);
        sim.settle();
      }
      cluster.pass(40_000);
      t.true(isAsleep());
    }),
    { numRuns },
  );
  t.true(sleeps > numRuns);
});
