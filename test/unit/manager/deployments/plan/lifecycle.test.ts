import test from 'ava';
import { balancedAs } from '#manager/dispatcher/plan/rows.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import { testSeeds } from '#test/support/seeds.ts';
import { pick } from '#test/support/sim/cluster/random-specs.ts';
import { sized } from '#test/support/suite.ts';
import { app, db, MINUTE_MS, ONCE, running, Stack } from './compose-stack.ts';
import { JOB, type Parts, spec } from './simulated-stack.ts';

/* Services that live by the rules of Compose. */

test('first start: an unhealthy one fails its deployment and runs on, and a later deployment waits for it', (t) => {
  const sim = new Stack();
  const stack = [db(1), app('web:1', { after: 'db:healthy' })];
  sim.actsAs.set('db:1', 'stuck');
  sim.submit(stack);
  sim.turnUnhealthy('db');
  t.is(sim.finish(), 'rolled-back');
  t.is(sim.status().failure?.message, 'task shop_db.1 is unhealthy in its first start: no response');
  t.deepEqual(sim.progress().kept, ['shop_db']);
  t.true(sim.rulesOf('db')?.isFirstStart);
  t.is(sim.deploy(stack), 'rolled-back');
  sim.submit(stack);
  sim.advance(5 * MINUTE_MS);
  sim.actsAs.clear();
  t.is(sim.finish(), 'succeeded');
  t.is(sim.tasksOf('db').length, 1);
});

test("first start: a neighbour's failure leaves it, its dependencies and the step that loads it", (t) => {
  const sim = new Stack();
  const seed = spec('seed:long', { ...JOB, after: 'db' });
  const stack = [app('cache:1'), db(1, { after: 'cache' }), seed, app('mail:1'), app('web:crash')];
  t.is(sim.deploy(stack), 'rolled-back');
  t.is(sim.images(), 'cache:1 db:1 seed:long');
  t.deepEqual(sim.progress().removedAgain, ['shop_mail', 'shop_web']);
});

for (const old of [[], [app('db:0')]])
  test(`first start: a neighbour's failure leaves the second try of a ${old[0] ? 'changed' : 'new'} database without a health check`, (t) => {
    const sim = running(app('cache:1'), ...old);
    sim.submit([app('cache:1'), db(1, { update: { maxFailureRatio: 1 } }), app('web:stuck')]);
    sim.settle();
    sim.crash('db');
    sim.advance(10_000);
    const { id } = sim.task('db');
    sim.finish();
    t.is(sim.status().failure?.service, 'shop_web');
    t.is(sim.task('db')?.id, id);
  });

test("first start: a database that crashes itself is removed, and so is one with Swarm's lifecycle", (t) => {
  const sim = new Stack();
  t.is(sim.deploy([db('crash'), spec('old:1', { volume: 'other' })]), 'rolled-back');
  t.is(sim.specs(), '');
});

for (const failureAction of ['pause', 'rollback'] as const)
  test(`first start: a changed service keeps its new volume, with the failure action ${failureAction}`, (t) => {
    const sim = running(db(1));
    t.is(sim.deploy([db('stuck', { volume: 'next', update: { failureAction } })]), 'failed');
    t.is(sim.imageOf(sim.task('db')), 'db:stuck');
    t.regex(sim.status().goingBackError ?? '', /may still be initialising a new volume/);
  });

test('first start: a changed service that listens has finished it, and is rolled back', (t) => {
  const sim = running(db(1, { port: 80 }), app('web:1'));
  sim.submit([db(2, { volume: 'next', port: 80 }), app('web:2')]);
  sim.settle();
  sim.report(sim.task('db'), { state: TaskState.Running, openPorts: ['80/tcp'] });
  sim.crash('web');
  t.is(sim.finish(), 'rolled-back');
  t.is(sim.images(), 'db:1 web:1');
});

test('first start: goes on if its node was down for so long that the deployment has failed', (t) => {
  const sim = new Stack();
  sim.submit([db('stuck')]);
  sim.settle();
  const { id, nodeId = '' } = sim.task('db');
  sim.nodeState(nodeId, 'down');
  t.is(sim.finish(), 'rolled-back');
  sim.nodeState(nodeId, 'ready');
  sim.settle();
  t.like(sim.tasksOf('db').filter(isActive), [{ id }]);
});

test('first start: a drain waits for its end', (t) => {
  const sim = new Stack();
  sim.actsAs.set('db:1', 'stuck');
  sim.deploy([db(1)]);
  const { id, nodeId = '' } = sim.task('db');
  sim.node(nodeId, { availability: 'drain' });
  sim.advance(30 * MINUTE_MS);
  t.is(sim.task('db').id, id);
  sim.actsAs.clear();
  sim.advance(MINUTE_MS);
  t.not(sim.task('db').nodeId, nodeId);
});

for (const [what, changed, image] of [
  ['a database that is starting', [db('stuck'), spec('migrate:1', { ...JOB, after: 'db' })], 'db:stuck'],
  ['a migration', [db(1), spec('migrate:long', { ...JOB, after: 'db' })], 'migrate:long'],
] as const)
  for (const end of ['its end', 'an abort', 'its deadline'])
    test(`rollback: the failed service returns at once, and ${what} at ${end}`, (t) => {
      const sim = running(db(1), spec('migrate:1', { ...JOB, after: 'db' }), app('web:1'));
      sim.submit([...changed, app('web:2')]);
      sim.settle();
      sim.crash('web');
      sim.advance(MINUTE_MS);
      sim.changeLeader();
      t.regex(sim.images(), /web:1/);
      t.is(sim.imageOf(sim.task(image.split(':')[0] ?? '')), image);
      if (end === 'its end') sim.actsAs.set(image, 'works');
      if (end === 'an abort') sim.abort();
      t.is(sim.finish(), 'rolled-back');
      t.is(sim.specs(), 'db:1 migrate:1 web:1');
      t.is(sim.seconds() >= 600, end === 'its deadline');
    });

test('rollback: an old version that crashes soon after each start has not come back', (t) => {
  const sim = running(db(1));
  sim.submit([db(2)]);
  for (let round = 0; round < 100 && sim.status().result === undefined; round++) {
    sim.advance(2_000);
    if (sim.images() !== '') sim.crash('db');
  }
  t.is(sim.status().result, 'failed');
  t.regex(sim.status().goingBackError ?? '', /^the earlier version of shop_db does not run/);
});

test('rollback: if only the new version reads the data, it is kept with its new dependency, and the others return', (t) => {
  const sim = running(db(1), app('web:1', { after: 'db' }));
  sim.submit([app('cache:1'), db(2, { after: 'cache' }), app('web:2', { after: 'db' }), app('step:1', ONCE)]);
  sim.settle();
  sim.actsAs.set('db:1', 'bad');
  sim.invariant = () => sim.actsAs.set('web:1', /db:2/.test(sim.specs()) ? 'works' : 'bad');
  sim.crash('step');
  t.is(sim.finish(), 'failed');
  t.is(sim.images(), 'cache:1 db:2 web:1');
  t.deepEqual(sim.progress().kept, ['shop_cache', 'shop_db']);
});

test('unhealthy writer: is a problem at once, gets traffic last, and lets no deployment succeed', (t) => {
  const sim = running(db(1));
  sim.submit([db(2)]);
  sim.turnUnhealthy('db');
  t.like(findProblems({ view: sim.view, nowMs: sim.nowMs }), [{ kind: 'unhealthy', level: 'error' }]);
  t.deepEqual(balancedAs(sim.task('db'), [...sim.view.nodes.all()][0]), { active: false, standby: true });
  sim.advance(4 * MINUTE_MS);
  t.is(sim.status().failure ?? sim.status().result, undefined);
  t.is(sim.finish(), 'rolled-back');
});

test('unhealthy writer: the limit follows data, restart policy and label', (t) => {
  const label = (value: string) => ({ labels: { 'shoal.health.replace-after': value } });
  const services = [
    db(1),
    db(1, label('0s')),
    db(1, label('never')),
    db(1, ONCE),
    app('db:1'),
    spec('db:1', { volume: 'data' }),
  ];
  t.deepEqual(
    services
      .map((service) => running(service).rulesOf('db'))
      .map((rules) => rules && (rules.unhealthyMsMax ?? 'never')),
    [300_000, 0, 'never', 'never', 0, undefined],
  );
});

test('ports: a new version must open those that its predecessor had open, also under another target', (t) => {
  const port = (publishedPort: number, targetPort: number) =>
    ({ protocol: 'tcp', publishMode: 'ingress', publishedPort, targetPort }) as const;
  const sim = running(app('web:1', { endpoint: { ports: [port(80, 3000), port(9229, 9229)] } }));
  sim.report(sim.task('web'), { state: TaskState.Running, openPorts: ['3000/tcp'] });
  sim.submit([app('web:stuck', { endpoint: { ports: [port(80, 8080), port(9229, 9229), port(443, 443)] } })]);
  sim.settle();
  t.deepEqual(sim.rulesOf('web')?.requiredPorts, ['8080/tcp']);
});

test('ports: an open one is required of the service that takes it over, also after a replacement', (t) => {
  for (const [openPorts, others] of [
    [['80/tcp'], []],
    [['80/tcp'], [app('old:2')]],
    [[], []],
  ] as const) {
    const sim = running(app('old:1', { port: 8103 }));
    sim.report(sim.task('old'), { state: TaskState.Running, openPorts });
    for (const replaces of [false, true]) {
      sim.submit([app('web:stuck', { port: 8103 }), ...others], { replaces });
      sim.advance(MINUTE_MS);
      t.deepEqual(sim.rulesOf('web')?.requiredPorts ?? [], [...openPorts]);
    }
    t.is(sim.finish(), 'rolled-back');
    t.is(sim.images(), 'old:1');
  }
});

test('ports: a new service that takes over an open one is tried again only after an early failure', (t) => {
  const resultOf = (port: number, failsAfterMs: number) => {
    const sim = running(app('old:1', { port: 8103 }));
    sim.report(sim.task('old'), { state: TaskState.Running, openPorts: ['80/tcp'] });
    sim.actsAs.set('web:1', 'stuck');
    sim.submit([app('web:1', { port })]);
    sim.advance(failsAfterMs);
    sim.report(sim.task('web'), { state: TaskState.Failed });
    sim.actsAs.clear();
    return sim.finish();
  };
  t.is(resultOf(8103, MINUTE_MS), 'rolled-back');
  t.is(resultOf(8103, 5_000), 'succeeded');
  t.is(resultOf(8104, MINUTE_MS), 'succeeded');
});

test('ports: none is required of a task whose sidecar waits for its health', (t) => {
  const required = ['vpn:healthy', 'vpn:started'].map((after) => {
    const sidecar = app('web:1', { after, labels: { 'shoal.join.service': 'shop_vpn' } });
    const sim = running(app('vpn:1', { port: 80 }), sidecar);
    sim.report(sim.task('vpn'), { state: TaskState.Running, openPorts: ['80/tcp'] });
    sim.submit([app('vpn:stuck', { port: 80 }), sidecar]);
    sim.settle();
    return sim.rulesOf('vpn')?.requiredPorts;
  });
  t.deepEqual(required, [undefined, ['80/tcp']]);
});

test('ports: none is required of a task whose sidecar has no replica', (t) => {
  const sidecar = (replicas: number) =>
    app('web:1', { after: 'vpn:started', replicas, labels: { 'shoal.join.service': 'shop_vpn' } });
  const sim = running(app('vpn:1', { port: 80 }), sidecar(1));
  sim.report(sim.task('vpn'), { state: TaskState.Running, openPorts: ['80/tcp'] });
  t.is(sim.deploy([app('vpn:1', { port: 80 }), sidecar(0)]), 'succeeded');
  sim.submit([app('vpn:stuck', { port: 80 }), sidecar(0)]);
  sim.settle();
  t.deepEqual(
    [sim.task('vpn').status.state, sim.rulesOf('vpn')?.requiredPorts],
    [TaskState.Starting, undefined],
  );
});

test('ports: a rollback requires only those that the old version had open', (t) => {
  const ports = [80, 9090].map(
    (port) => ({ protocol: 'tcp', publishMode: 'ingress', publishedPort: port, targetPort: port }) as const,
  );
  const sim = running(app('web:1', { endpoint: { ports } }));
  sim.report(sim.task('web'), { state: TaskState.Running, openPorts: ['80/tcp'] });
  sim.submit([app('web:2', { endpoint: { ports } }), app('mail:stuck', { after: 'web' })]);
  sim.advance(MINUTE_MS);
  sim.report(sim.task('web'), { state: TaskState.Running, openPorts: ['80/tcp', '9090/tcp'] });
  sim.actsAs.set('web:1', 'stuck');
  sim.abort();
  sim.advance(MINUTE_MS);
  t.deepEqual(sim.rulesOf('web')?.requiredPorts, ['80/tcp']);
});

test('a proxy may crash until its upstream has started, and then starts at once', (t) => {
  const sim = new Stack();
  sim.actsAs.set('db:1', 'stuck').set('proxy:1', 'bad');
  sim.submit([db(1), app('web:1', { after: 'db:healthy' }), app('proxy:1')]);
  sim.advance(3 * MINUTE_MS);
  sim.actsAs.clear();
  t.is(sim.finish(), 'succeeded');
  t.is(sim.seconds(), 185);
});

test('two new services that crash do not wait for each other', (t) => {
  const sim = new Stack();
  t.is(
    sim.deploy([app('web:bad'), app('worker:bad'), app('proxy:1', { after: 'web:healthy' })]),
    'rolled-back',
  );
  t.true(sim.seconds() <= 15);
});

test('a service that runs once is not started again if it exits with 0 after its deployment', (t) => {
  const sim = running(app('seed:1', { labels: { 'shoal.run-once': 'true' } }), app('worker:1'));
  for (const name of ['seed', 'worker']) sim.report(sim.task(name), { state: TaskState.Complete });
  sim.advance(MINUTE_MS);
  t.is(sim.images(), 'worker:1');
});

test('an update whose task exits with 0 is paused, unless the task before had completed too', (t) => {
  const stateAfterUpdate = (hadCompleted: boolean) => {
    const sim = running(app('seed:1', ONCE));
    if (hadCompleted) sim.report(sim.task('seed'), { state: TaskState.Complete });
    const { serviceId: id } = sim.tasksOf('seed')[0] as Task;
    sim.commit([{ kind: 'putService', service: { id, spec: app('seed:2', ONCE) } }]);
    sim.advance(1_000);
    sim.report(sim.task('seed'), { state: TaskState.Complete });
    sim.advance(MINUTE_MS);
    return sim.view.services.get(id)?.update?.state;
  };
  t.deepEqual([true, false].map(stateAfterUpdate), ['completed', 'paused']);
});

const FAILED_SEEDS = [7598745, 5264539];

test('first start: random failures, aborts, drains, absent nodes and new leaders never stop it, and all deployments end', (t) => {
  for (const seed of [...FAILED_SEEDS, ...testSeeds(sized({ short: 4, full: 30 }))]) {
    const random = seededRandom(seed);
    const sim = seed % 2 ? new Stack() : running(db(0, { volume: 'old' }), app('web:1'));
    const other = (name: string, parts?: Parts) =>
      app(`${name}:${pick(random, ['1', '2', 'bad', 'crash'])}`, {
        ...parts,
        ...pick(random, [{}, { after: 'db' }]),
      });
    const submit = () =>
      sim.submit([db(1), other('web'), other('job', JOB)], { replaces: random.next() < 0.4 });
    const events = [
      () => sim.view.deployments.unfinished.size < 3 && submit(),
      () => sim.status().result ?? sim.abort(),
      () => sim.task('db')?.id === id && sim.turnUnhealthy('db'),
      () => sim.nodeState(nodeId, pick(random, ['down', 'ready'] as const)),
      () => sim.changeLeader(),
      () => sim.node(pick(random, ['a', 'b']), { availability: pick(random, ['drain', 'active'] as const) }),
      () => sim.advance(randomInt(random, pick(random, [5_000, 15 * MINUTE_MS]))),
    ];
    sim.actsAs.set('db:1', 'stuck');
    sim.submit([db(1), app('web:1')]);
    sim.settle();
    const { id, nodeId = '' } = sim.task('db');
    for (let count = 0; count < 15; count++) {
      pick(random, events)();
      // The tasks of a slot are ordered by their time of creation, and a real write takes time.
      sim.advance(1);
      t.is(sim.view.tasks.get(id)?.desired, TaskState.Running, `seed ${seed}, event ${count}`);
    }
    sim.nodeState(nodeId, 'ready');
    sim.advance(120 * MINUTE_MS);
    t.deepEqual([sim.view.deployments.unfinished.size, sim.task('db').id], [0, id], `seed ${seed}`);
  }
});
