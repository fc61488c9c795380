import test from 'ava';
import { listStacks } from '#manager/deployments/api/stack-list.ts';
import type { ImageFetch } from '#manager/orchestrator/controller.ts';
import { keptDeployments } from '#manager/orchestrator/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { deployed, JOB, SimulatedStack, START_FIRST, spec } from './simulated-stack.ts';

test('first deployment: creates all services, and ends after the time of observation', (t) => {
  const sim = new SimulatedStack();
  const nightly = spec('nightly:1', { ...JOB, labels: { 'shoal.schedule': '0 3 * * *' } });
  sim.submit([
    spec('web:1', { replicas: 2 }),
    spec('agent:1', { mode: { kind: 'global' } }),
    spec('off:1', { replicas: 0 }),
    nightly,
  ]);
  sim.settle();
  t.is(sim.status().stage, 'observing');
  t.deepEqual(sim.phases(), ['web done 2/2', 'agent done 2/2', 'off done 0/0', 'nightly done 0/0']);
  t.is(sim.finish(), 'succeeded');
  t.is(sim.seconds(), 5);
  t.is(sim.images(), 'agent:1 agent:1 web:1 web:1');
  t.deepEqual(sim.progress().jobsRun, []);
});

test('order: a service is written when its dependencies run their new specs; others do not wait', (t) => {
  const stack = (tag: number) => [
    spec(`web:${tag}`, { after: 'migrate:completed' }),
    spec(`migrate:${tag}`, { ...JOB, after: 'db:healthy' }),
    spec(`db:${tag}`),
    spec(`mail:${tag}`),
  ];
  const sim = deployed(...stack(1));
  sim.actsAs.set('db:2', 'stuck').set('migrate:2', 'long');
  sim.submit(stack(2));
  sim.settle();
  t.deepEqual(sim.phases(), ['web waiting 0/1', 'migrate waiting 0/1', 'db updating 0/1', 'mail done 1/1']);
  t.regex(sim.progress().summary, /^shop_db: task shop_db.1 is starting on/);
  t.is(sim.progress().services[0]?.detail, 'waits for shop_migrate to complete');
  sim.actsAs.delete('db:2');
  sim.settle();
  t.is(sim.specs(), 'db:2 mail:2 migrate:2 web:1');
  sim.actsAs.clear();
  t.is(sim.finish(), 'succeeded');
  t.is(sim.images(), 'db:2 mail:2 web:2');
  t.is(sim.seconds(), 5, 'the monitor times run side by side');
});

test('order: an unchanged service passes on what it depends on', (t) => {
  const api = spec('api:1', { after: 'db:healthy' });
  const sim = deployed(spec('web:1', { after: 'api' }), api, spec('db:1'));
  sim.submit([spec('web:2', { after: 'api' }), api, spec('db:stuck')]);
  sim.settle();
  t.is(sim.specs(), 'api:1 db:stuck web:1');
});

test('order: the condition started lets a new service start while its dependency is not healthy yet', (t) => {
  const sim = new SimulatedStack();
  sim.submit([spec('web:1', { after: 'db' }), spec('api:1', { after: 'db:healthy' }), spec('db:stuck')]);
  sim.settle();
  t.is(sim.images(), 'web:1');
  t.is(sim.specs(), 'db:stuck web:1');
});

test('order: dependents wait until canaries are promoted', (t) => {
  const labels = { 'shoal.update.canary': '1', 'shoal.update.canary.hold': '1m' };
  const stack = (tag: number) => [
    spec(`api:${tag}`, { replicas: 2, labels }),
    spec(`web:${tag}`, { after: 'api' }),
  ];
  const sim = deployed(...stack(1));
  sim.submit(stack(2));
  sim.advance(59_000);
  t.is(sim.images(), 'api:1 api:2 web:1');
  t.regex(sim.progress().summary, /shoal service promote shop_api/);
  t.is(sim.finish(), 'succeeded');
  t.is(sim.images(), 'api:2 api:2 web:2');
});

test('fetching: nothing changes until the images are there, and nothing at all if one is missing', (t) => {
  const sim = deployed(spec('web:1'));
  const fetched = (fetch?: ImageFetch): void => sim.observe({ imageFetches: { get: () => fetch } });
  fetched();
  sim.submit([spec('web:2')]);
  sim.advance(60_000);
  t.deepEqual([sim.specs(), ...sim.phases()], ['web:1', 'web fetching 0/1']);
  fetched({ state: 'failed', service: 'shop_web', message: 'a cannot fetch web:2' });
  t.is(sim.finish(), 'rolled-back');
  t.is(sim.progress().summary, 'failed: a cannot fetch web:2; no service was changed');
  fetched({ state: 'done' });
  t.is(sim.deploy([spec('web:2')]), 'succeeded');
});

test('jobs: an unchanged one runs only if it is marked so, or its last run has failed', (t) => {
  const jobs = [spec('seed:1', JOB), spec('check:1', { ...JOB, labels: { 'shoal.deploy.run': 'always' } })];
  const sim = deployed(...jobs);
  t.is(sim.deploy([...jobs, spec('web:1')]), 'succeeded');
  t.deepEqual(sim.progress().jobsRun, ['shop_check']);
  sim.actsAs.set('seed:1', 'crash');
  sim.commit([{ kind: 'putService', service: { id: sim.idOf('seed'), spec: spec('seed:1', JOB) } }]);
  t.is(sim.deploy(jobs), 'rolled-back');
  sim.actsAs.clear();
  t.is(sim.deploy(jobs), 'succeeded');
  t.deepEqual(sim.progress().jobsRun, ['shop_seed', 'shop_check']);
});

test('jobs: another label starts no run', (t) => {
  const sim = deployed(spec('seed:1', JOB));
  t.is(sim.deploy([spec('seed:1', { ...JOB, labels: { team: 'a' } })]), 'succeeded');
  t.is(sim.tasksOf('seed').length, 1);
  t.deepEqual(sim.unwritten(), []);
});

test('a task that exits with 0 has succeeded, unless its policy restarts it', async (t) => {
  const once = { replicas: 2, task: { restart: { condition: 'none' } } } as const;
  const sim = deployed(spec('init:ends', once));
  sim.actsAs.set('init:2', 'ends');
  t.is(sim.deploy([spec('init:2', once)]), 'succeeded');
  t.deepEqual(sim.unwritten(), []);
  t.like(await listStacks(sim.view), [{ RunningTasks: 0, DesiredTasks: 0 }]);
  t.is(sim.deploy([spec('other:ends')]), 'rolled-back');
  t.regex(sim.progress().summary, /exited with code 0.*restart: "no"/);
});

test('a new service may fail twice, and is then observed from its last start', (t) => {
  const sim = new SimulatedStack();
  sim.actsAs.set('web:1', 'crash');
  sim.submit([spec('web:1')]);
  sim.advance(6_000);
  t.regex(
    sim.progress().summary,
    /waits on . for its restart delay; the task before it ended with: task: non-zero exit/,
  );
  sim.actsAs.clear();
  t.is(sim.finish(), 'succeeded');
  t.true(sim.seconds() > 19 && sim.seconds() <= 20);
});

test('a new service may fail for half a minute while its new database creates its files', (t) => {
  const sim = new SimulatedStack();
  sim.actsAs.set('web:1', 'crash');
  sim.submit([spec('web:1', { after: 'db' }), spec('db:1')]);
  sim.advance(25_000);
  sim.actsAs.clear();
  t.is(sim.finish(), 'succeeded');
});

test('an unchanged service that is down is started again, whatever its restart policy says', (t) => {
  for (const restart of [{ condition: 'none' }, { delayNs: 3_600e9 }] as const) {
    const web = spec('web:1', { task: { restart } });
    const sim = deployed(web);
    sim.crash('web');
    t.is(sim.deploy([web]), 'succeeded');
    t.is(sim.images(), 'web:1');
    t.is(sim.seconds(), 5);
  }
});

test('an unchanged service that finds no node fails only a deployment that changes nothing else', (t) => {
  const pinned = spec('api:1', { task: { placement: { constraints: ['node.hostname==b'] } } });
  const sim = deployed(pinned, spec('web:1'));
  sim.nodeState('b', 'down');
  t.is(sim.deploy([pinned, spec('web:2')]), 'succeeded');
  t.is(sim.deploy([pinned, spec('web:2')]), 'rolled-back');
  t.regex(
    sim.progress().summary,
    /shop_api.. did not become ready in time: it cannot start: no suitable node/,
  );
});

test('a paused update of the same spec is resumed', (t) => {
  const sim = deployed(spec('web:1', { replicas: 3 }));
  sim.actsAs.set('web:2', 'bad');
  sim.commit([
    { kind: 'putService', service: { id: sim.idOf('web'), spec: spec('web:2', { replicas: 3 }) } },
  ]);
  sim.advance(60_000);
  t.is(sim.get(sim.idOf('web')).update?.state, 'paused');
  sim.actsAs.clear();
  t.is(sim.deploy([spec('web:2', { replicas: 3 })]), 'succeeded');
  t.is(sim.images(), 'web:2 web:2 web:2');
});

test('scaling during a deployment does not end it, and an autoscaled service keeps its tasks', (t) => {
  const labels = { 'shoal.autoscale.max': '9', 'shoal.autoscale.connections': '10/s' };
  const sim = deployed(spec('web:1', { labels }));
  const scale = (replicas: number): void =>
    sim.commit([{ kind: 'scaleService', serviceId: sim.idOf('web'), replicas, reason: 'load' }]);
  scale(2);
  sim.submit([spec('web:2', { labels })]);
  sim.settle();
  t.is(sim.images(), 'web:2 web:2');
  scale(3);
  sim.settle();
  sim.crash('web');
  t.is(sim.finish(), 'rolled-back');
  t.is(sim.images(), 'web:1 web:1 web:1');
});

test('a node that is lost in the middle fails nothing', (t) => {
  const stack = (tag: number) => [
    spec(`web:${tag}`, { replicas: 4 }),
    spec(`agent:${tag}`, { mode: { kind: 'global' } }),
  ];
  const sim = deployed(...stack(1));
  sim.submit(stack(2));
  for (let steps = 0; steps < 6; steps++) sim.reconcile() && sim.agentsStep();
  sim.nodeState('b', 'down');
  t.is(sim.finish(), 'succeeded');
  t.deepEqual(sim.phases(), ['web done 4/4', 'agent done 1/1']);
});

test('a global service waits for a node that has not reported to a new leader', (t) => {
  const agent = (tag: number) => spec(`agent:${tag}`, { mode: { kind: 'global' } });
  const sim = deployed(agent(1));
  sim.nodeState('b', 'unknown');
  sim.submit([agent(2)]);
  sim.advance(10_000);
  t.deepEqual(sim.phases(), ['agent updating 1/2']);
  sim.nodeState('b', 'ready');
  t.is(sim.finish(), 'succeeded');
  t.is(sim.images(), 'agent:2 agent:2');
});

test('removal: services that have left go after the observation, unless others are kept', (t) => {
  const sim = deployed(spec('web:1'), spec('old:1'));
  t.is(sim.deploy([spec('web:2')], { keepsOthers: true }), 'succeeded');
  sim.submit([spec('web:3')]);
  sim.advance(4_000);
  t.is(sim.images(), 'old:1 web:3');
  t.is(sim.finish(), 'succeeded');
  t.is(sim.images(), 'web:3');
  t.deepEqual(sim.phases(), ['web done 1/1', 'old removed 0/0']);
});

test('ports: two services can exchange them, also if one depends on the other', (t) => {
  for (const after of ['', 'api:healthy']) {
    const sim = deployed(spec('web:1', { port: 80, after }), spec('api:1', { port: 81 }));
    t.is(sim.deploy([spec('web:2', { port: 81, after }), spec('api:2', { port: 80 })]), 'succeeded');
    t.deepEqual(
      ['web', 'api'].map((name) => sim.get(sim.idOf(name)).endpoint?.ports[0]?.publishedPort),
      [81, 80],
    );
  }
});

test('a renamed service takes over the volume of its predecessor, and never runs beside it', (t) => {
  const volume = 'shop_data';
  const sim = new SimulatedStack();
  const bind = { volume, labels: {}, mode: { kind: 'global' } } as const;
  t.is(sim.deploy([spec('db:1', bind)]), 'succeeded');
  sim.invariant = () => t.false(sim.specs() === 'db:1 postgres:1');
  t.is(sim.deploy([spec('postgres:1', bind)]), 'succeeded');
  t.is(sim.images(), 'postgres:1 postgres:1');
});

test('queue: a second deployment waits for the first, and goes back to it', (t) => {
  const sim = deployed(spec('web:1'));
  const first = sim.submit([spec('web:2')]);
  sim.submit([spec('web:bad')]);
  sim.settle();
  t.is(sim.progress().summary, `waits for deployment ${first} to end`);
  t.is(sim.finish(), 'rolled-back');
  t.is(sim.status(first).result, 'succeeded');
  t.is(sim.images(), 'web:2');
});

test('queue: a replacing deployment keeps the tasks that its predecessor has started for it', (t) => {
  const sim = deployed(spec('web:1', START_FIRST), spec('api:1'));
  const first = sim.submit([spec('web:stuck', START_FIRST), spec('api:2'), spec('new:1')]);
  sim.settle();
  const tasks = sim.running(sim.idOf('api'));
  t.is(sim.deploy([spec('web:3', START_FIRST), spec('api:2')], { replaces: true }), 'succeeded');
  t.is(sim.status(first).result, 'replaced');
  t.like(sim.progress(first).services[0], { name: 'shop_web', phase: 'replaced' });
  t.is(sim.images(), 'api:2 web:3');
  t.deepEqual(sim.running(sim.idOf('api')), tasks);
});

test('restore: all services change at once, and no job runs', (t) => {
  const stack = (tag: number) => [
    spec(`web:${tag}`, { after: 'migrate:completed' }),
    spec(`migrate:${tag}`, JOB),
  ];
  const sim = deployed(...stack(2));
  t.is(sim.deploy(stack(1), { restores: 1 }), 'succeeded');
  t.is(sim.specs(), 'migrate:1 web:1');
  t.is(sim.tasksOf('migrate').length, 1);
});

test('a transition with more than 500 changes is one pass', (t) => {
  const sim = new SimulatedStack();
  const services = Array.from({ length: 260 }, (_, index) => spec(`s${index}:1`, { replicas: 0 }));
  sim.invariant = (view) =>
    t.is([...view.services.all()].length, view.deployments.first()?.status.changed.length ?? 0);
  t.is(sim.deploy(services), 'succeeded');
  t.is(sim.view.services.size, 260);
});

test('a step of the clock neither shortens nor lengthens the observation', (t) => {
  for (const byMs of [3_600_000, -3_600_000]) {
    const sim = deployed(spec('web:1'));
    sim.submit([spec('web:2')], { observeMs: 20_000 });
    sim.advance(10_000);
    sim.commit([{ kind: 'shiftTimes', byMs, afterMs: 0 }]);
    sim.nowMs += byMs;
    sim.advance(9_000);
    t.is(sim.status().result, undefined);
    sim.advance(1_000);
    t.is(sim.status().result, 'succeeded');
    t.is(sim.tasksOf('web').filter(({ status }) => status.state === TaskState.Running).length, 1);
  }
});

test('a node whose clock is behind does not shorten the observation of a restarted task', (t) => {
  const sim = new SimulatedStack();
  sim.actsAs.set('web:1', 'crash');
  sim.submit([spec('web:1')]);
  sim.advance(6_000);
  sim.actsAs.clear();
  sim.advance(11_000);
  for (const task of sim.running(sim.idOf('web')))
    sim.report(task, { ...task.status, message: 'started just now' });
  sim.advance(4_999);
  t.is(sim.status().result, undefined);
  sim.advance(1);
  t.is(sim.status().result, 'succeeded');
});

test('history: keeps 20 deployments and the last good ones; all go a day after the stack', (t) => {
  const sim = deployed(spec('web:1', { replicas: 0 }));
  const taken = spec('web:2', { mode: { kind: 'global' } });
  for (let count = 0; count < 22; count++) t.is(sim.deploy([taken]), 'rolled-back');
  const numbers = (): number[] => sim.view.deployments.byStack('shop').map(({ number }) => number);
  t.deepEqual(numbers(), [1, ...Array.from({ length: 20 }, (_, index) => index + 4)]);
  t.deepEqual(
    keptDeployments(sim.view, 'shop').map(({ number }) => number),
    [1],
  );
  sim.removeService(sim.idOf('web'));
  sim.advance(23 * 3_600_000);
  t.is(numbers().length, 20);
  sim.advance(3_600_000);
  t.deepEqual(numbers(), []);
});

test('a sleeping service: sleeps on if it is unchanged; a new version must run, or goes back', (t) => {
  const labels = { 'shoal.http.host': 'web.test', 'shoal.autoscale.idle': '1m' };
  for (const replicas of [0, 1]) {
    const stack = (web: string, mail: string) => [
      spec(web, { labels, replicas }),
      spec(mail, { after: 'web:healthy' }),
    ];
    const sim = deployed(...stack('web:1', 'mail:1'));
    const serviceId = sim.idOf('web');
    const fallAsleep = (): void => {
      const stops = sim
        .running(serviceId)
        .map(({ id: taskId }) => ({ kind: 'setDesired', taskId, desired: TaskState.Shutdown }) as const);
      sim.commit([{ kind: 'setAsleep', serviceId, on: true }, ...stops]);
      sim.settle();
    };
    fallAsleep();
    t.deepEqual(sim.unwritten(), []);
    t.is(sim.deploy(stack('web:1', 'mail:2')), 'succeeded');
    t.is(sim.images(), 'mail:2');
    t.is(sim.deploy(stack('web:bad', 'mail:2')), 'rolled-back');
    t.is(sim.specs(), 'mail:2 web:1');
    fallAsleep();
    t.is(sim.deploy(stack('web:2', 'mail:2')), 'succeeded');
    t.is(sim.images(), 'mail:2 web:2');
  }
});

test('a change of routes: the deployment waits for the ingress nodes, but a late one does not undo it', (t) => {
  const web = (host: string) => spec('web:1', { labels: { 'shoal.http.host': host } });
  for (const isLate of [false, true]) {
    const sim = deployed(web('a.test'));
    const result = () => sim.view.deployments.byStack('shop').at(-1)?.status.result;
    for (const { id } of sim.view.nodes.all()) sim.silentNodes.add(id);
    sim.submit([web('b.test')]);
    sim.advance(30_000);
    t.is(result(), undefined);
    if (!isLate) sim.silentNodes.clear();
    sim.advance(isLate ? 30_000 : 0);
    t.is(result(), 'succeeded');
  }
});
