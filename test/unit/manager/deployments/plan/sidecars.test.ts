import test from 'ava';
import { taskWarningsOf } from '#manager/deployments/api/task-warnings.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, MINUTE_MS, running } from './compose-stack.ts';
import { JOB, type Parts } from './simulated-stack.ts';

/* Sidecars that may serve the published ports of their host. */

const host = (image: string, targetPort = 80, parts: Parts = {}) =>
  app(image, {
    endpoint: { ports: [{ protocol: 'tcp', publishMode: 'ingress', publishedPort: 8080, targetPort }] },
    update: { order: 'start-first' },
    ...parts,
  });
const sidecar = (image: string, parts: Parts = {}) =>
  app(image, {
    after: 'vpn:started',
    ...parts,
    labels: { 'shoal.join.service': 'shop_vpn', ...parts.labels },
  });

function serving(...services: ReturnType<typeof app>[]) {
  const sim = running(...services);
  sim.report(sim.task('vpn'), { state: TaskState.Running, openPorts: ['80/tcp'] });
  return sim;
}

test('a changed or renamed sidecar must open the ports that close with the old one', (t) => {
  for (const name of ['web', 'renamed']) {
    const sim = serving(host('vpn:1'), sidecar('web:1'));
    sim.submit([host('vpn:1'), sidecar(`${name}:stuck`)]);
    sim.settle();
    sim.report(sim.task('vpn'), { state: TaskState.Running, openPorts: [] });
    t.deepEqual(sim.rulesOf(name)?.requiredPorts, ['80/tcp']);
    t.is(sim.finish(), 'rolled-back');
    t.is(sim.images(), 'vpn:1 web:1');
  }
});

test('a sidecar that waits for the health of a new host must open the ports that were open', (t) => {
  for (const order of ['start-first', 'stop-first'] as const) {
    const late = sidecar('web:1', { after: 'vpn:healthy' });
    const sim = serving(host('vpn:1'), late);
    sim.actsAs.set('web:1', 'stuck');
    sim.submit([host('vpn:2', 80, { update: { order } }), late]);
    sim.advance(MINUTE_MS);
    t.is(sim.task('web').joinedTaskId, sim.task('vpn').id, order);
    t.deepEqual([sim.rulesOf('web')?.requiredPorts, sim.status().result], [['80/tcp'], undefined], order);
    const { id } = sim.task('vpn');
    sim.outcome = ({ joinedTaskId }, _spec, step) =>
      joinedTaskId === id && step === 'start' ? 'fails' : 'works';
    t.is(sim.finish(), 'rolled-back', order);
    t.is(sim.images(), 'vpn:1 web:1', order);
  }
});

test('no port is required of a sidecar that cannot open it, or beside one that is off', (t) => {
  const others = {
    job: [sidecar('web:stuck', JOB)],
    'own network': [sidecar('web:stuck', { labels: { 'shoal.join.namespaces': 'pid' } })],
    off: [sidecar('web:stuck'), sidecar('proxy:1', { replicas: 0 })],
  };
  for (const [name, services] of Object.entries(others)) {
    const sim = serving(host('vpn:1'), sidecar('old:1'));
    sim.submit([host('vpn:1'), ...services]);
    sim.advance(10_000);
    t.is(sim.imageOf(sim.task('web')), 'web:stuck', name);
    t.is(sim.rulesOf('web')?.requiredPorts, undefined, name);
  }
});

test("a sidecar's port is not required of the replicas that it does not join", (t) => {
  const sim = running(host('vpn:1', 80, { replicas: 2 }), sidecar('web:1'));
  const [first] = sim.tasksOf('vpn').filter(({ slot }) => slot === 1);
  sim.report(first as never, { state: TaskState.Running, openPorts: ['80/tcp'] });
  sim.submit([host('vpn:stuck', 80, { replicas: 2, update: { parallelism: 0 } }), sidecar('web:2')]);
  sim.advance(10_000);
  const starting = sim.tasksOf('vpn').filter(({ status }) => status.state === TaskState.Starting);
  const required = starting.map((task) => [task.slot, sim.rulesOfTask(task)?.requiredPorts]);
  t.deepEqual(required.sort(), [
    [1, ['80/tcp']],
    [2, undefined],
  ]);
});

test('a starting host gets its wanted sidecar at once, if that is new or a port has another target', (t) => {
  const joined = (targetPort: number, old: ReturnType<typeof app>[]) => {
    const sim = serving(host('vpn:1'), ...old);
    sim.submit([host('vpn:stuck', targetPort), sidecar('web:2')]);
    sim.advance(10_000);
    t.is(sim.task('web').joinedTaskId, sim.task('vpn').id);
    return sim.imageOf(sim.task('web'));
  };
  t.deepEqual(
    [joined(81, [sidecar('web:1')]), joined(80, []), joined(80, [sidecar('web:1')])],
    ['web:2', 'web:2', 'web:1'],
  );
});

test('a renamed sidecar is removed under its old name first', (t) => {
  const sim = serving(host('vpn:1'), sidecar('web:1'));
  const old = sim.task('web');
  sim.submit([host('vpn:1'), sidecar('renamed:1')]);
  t.is(sim.finish(), 'succeeded');
  t.deepEqual(
    sim.status().changed.map(({ name, action }) => `${action} ${name}`),
    ['remove shop_web', 'create shop_renamed'],
  );
  t.is(sim.task('renamed').joinedTaskId, old.joinedTaskId);
});

test('the removal of a sidecar warns of a port that has closed', (t) => {
  const sim = serving(host('vpn:1'), sidecar('web:1'));
  t.is(sim.deploy([host('vpn:1')]), 'succeeded');
  const warnings = () => taskWarningsOf(sim.view, sim.view.deployments.byStack('shop').at(-1) as never);
  t.deepEqual(warnings(), []);
  sim.report(sim.task('vpn'), { state: TaskState.Running, openPorts: [] });
  sim.advance(MINUTE_MS);
  t.regex(warnings().join(), /^shop_vpn: nothing listens on port 80\/tcp/);
});
