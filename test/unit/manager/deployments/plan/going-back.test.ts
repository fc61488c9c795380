import test from 'ava';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { FAULT_WORDS, TaskState } from '#proto/types/states.ts';
import { clusterRow } from '../../leader/rows.ts';
import { deployed, JOB, SimulatedStack, START_FIRST, spec } from './simulated-stack.ts';

for (const failureAction of ['pause', 'continue', 'rollback'] as const)
  test(`a bad version takes all services back without a gap, with the failure action ${failureAction}`, (t) => {
    const web = { replicas: 2, update: { order: 'start-first', failureAction } } as const;
    const sim = deployed(spec('web:1', web), spec('worker:1'), spec('old:1'));
    sim.keepRunning('web', 2);
    t.is(sim.deploy([spec('web:bad', web), spec('worker:2'), spec('cache:1')]), 'rolled-back');
    t.is(sim.images(), 'old:1 web:1 web:1 worker:1');
    t.is(sim.specs(), 'old:1 web:1 worker:1');
    t.like(sim.status().failure, { stage: 'updating', service: 'shop_web', task: { name: 'shop_web.1' } });
    t.deepEqual(sim.progress().wentBack, ['shop_web', 'shop_worker', 'shop_cache']);
    t.deepEqual(sim.progress().removedAgain, ['shop_cache']);
    t.true(sim.status().changed.every(({ before }) => before === undefined));
  });

test('a failed migration stops the deployment before its dependents, and the old one does not run again', (t) => {
  const stack = (tag: string) => [
    spec(`web:${tag}`, { after: 'migrate:completed' }),
    spec(`migrate:${tag}`, JOB),
  ];
  const sim = deployed(...stack('1'));
  sim.actsAs.set('migrate:2', 'crash');
  sim.invariant = () => t.regex(sim.specs(), /web:1/);
  t.is(sim.deploy(stack('2')), 'rolled-back');
  sim.advance(60_000);
  t.is(sim.specs(), 'migrate:1 web:1');
  t.deepEqual(
    sim
      .tasksOf('migrate')
      .filter(({ status }) => status.startedAtMs)
      .map((task) => sim.imageOf(task))
      .sort(),
    ['migrate:1', 'migrate:2'],
  );
  t.deepEqual(sim.progress().jobsRun, ['shop_migrate']);
  t.is(sim.deploy(stack('1')), 'succeeded');
  t.deepEqual(sim.progress().jobsRun, []);
});

test('a job is tried as often as its restart policy says', (t) => {
  const sim = new SimulatedStack();
  const restart = { condition: 'on-failure', maxAttempts: 4, delayNs: 10e9 } as const;
  t.is(sim.deploy([spec('migrate:crash', { ...JOB, task: { restart } })]), 'rolled-back');
  t.is(sim.seconds(), 40);
});

test('a version that crashes after its monitor time goes back start-first, and its new dependency goes last', (t) => {
  const web = { replicas: 2, update: { order: 'start-first', monitorNs: 1e9 } } as const;
  const sim = deployed(spec('web:1', web));
  sim.submit([spec('web:2', web), spec('cache:1')]);
  sim.advance(4_000);
  t.is(sim.images(), 'cache:1 web:2 web:2');
  const { id } = sim.crash('web');
  sim.invariant = () => t.regex(sim.images(), /^(cache:1 web|web:1 web:1$)/);
  t.is(sim.finish(), 'rolled-back');
  t.like(sim.status().failure, { stage: 'observing', task: { id, exitCode: 3 } });
  t.is(sim.images(), 'web:1 web:1');
});

test('failures within the tolerated ratio do not end a deployment', (t) => {
  const web = { replicas: 4, update: { maxFailureRatio: 0.25 } };
  const sim = deployed(spec('web:1', web));
  sim.submit([spec('web:2', web)]);
  sim.settle();
  sim.crash('web');
  t.is(sim.finish(), 'succeeded');
});

test('a new service that keeps failing is reported within 15 seconds, also without a task history', (t) => {
  for (const taskHistoryPerSlot of [5, 0]) {
    const sim = new SimulatedStack();
    const cluster = clusterRow();
    sim.commit([
      { kind: 'putCluster', cluster: { ...cluster, spec: { ...cluster.spec, taskHistoryPerSlot } } },
    ]);
    t.is(sim.deploy([spec('web:crash'), spec('db:1')]), 'rolled-back');
    t.true(sim.seconds() <= 15);
    t.is(sim.status().failure?.message, 'task shop_web.1 failed: exit code 1');
    t.is(sim.view.tasks.size + sim.view.services.size, 0);
  }
});

test('a new service fails with its first task that is unhealthy or may not be restarted', (t) => {
  for (const [condition, error, message, fault] of [
    ['any', `task: non-zero exit (143): ${FAULT_WORDS.unhealthy}: 503`, 'is unhealthy: 503', 'unhealthy'],
    ['none', 'exit 3', 'failed: exit 3', undefined],
  ] as const) {
    const sim = new SimulatedStack();
    sim.submit([spec('web:1', { task: { restart: { condition } } })]);
    sim.settle();
    sim.crash('web', error, fault);
    t.is(sim.finish(), 'rolled-back');
    t.is(sim.status().failure?.message, `task shop_web.1 ${message}`);
    t.is(sim.seconds(), 0);
  }
});

test('a task that finds no node fails after a minute, one that does not become healthy at its deadline', (t) => {
  const sim = new SimulatedStack();
  t.is(
    sim.deploy([spec('web:1', { task: { placement: { constraints: ['node.hostname==c'] } } })]),
    'rolled-back',
  );
  t.is(sim.seconds(), 60);
  t.is(sim.deploy([spec('web:stuck', { labels: { 'shoal.update.deadline': '30s' } })]), 'rolled-back');
  t.is(sim.seconds(), 30);
  t.regex(sim.progress().summary, /task shop_web.1 did not become ready in time: it is starting on/);
  const nowhere = {
    mode: { kind: 'global-job' },
    task: { placement: { constraints: ['node.hostname==c'] } },
  } as const;
  t.is(sim.deploy([spec('job:1', nowhere)]), 'rolled-back');
  t.is(sim.status().failure?.message, 'service shop_job finds no node that can run it');
});

test('log lines: a failed new service stays until they were read, or for 5 seconds', (t) => {
  const sim = new SimulatedStack();
  const once = spec('web:bad', { task: { restart: { condition: 'none' } } });
  sim.observe({ failureLogs: new Map() });
  sim.submit([once]);
  sim.advance(1_000);
  t.is(sim.specs(), 'web:bad');
  sim.observe({ failureLogs: new Map([[(sim.tasksOf('web')[0] as Task).id, ['no such table']]]) });
  t.is(sim.finish(), 'rolled-back');
  t.deepEqual([sim.seconds(), sim.status().failure?.logLines], [1, ['no such table']]);
  t.is(sim.deploy([once]), 'rolled-back');
  t.deepEqual([sim.seconds(), sim.status().failure?.logLines], [5, undefined]);
});

test('a renamed service that fails gives its port back to its predecessor, after its logs were read', (t) => {
  const sim = deployed(spec('web:1', { port: 80 }));
  sim.observe({ failureLogs: new Map() });
  sim.submit([spec('site:bad', { port: 80, task: { restart: { condition: 'none' } } })]);
  sim.advance(4_000);
  t.is(sim.specs(), 'site:bad');
  t.is(sim.finish(), 'rolled-back');
  t.is(sim.images(), 'web:1');
  t.is(sim.get(sim.idOf('web')).endpoint?.ports[0]?.publishedPort, 80);
});

for (const failureAction of ['pause', 'rollback'] as const) {
  const update = { failureAction, monitorNs: 60e9 };

  test(`a service gets its port back from a new one, with the failure action ${failureAction}`, (t) => {
    const sim = deployed(spec('web:1', { port: 80, update }));
    sim.submit([spec('web:2', { port: 81, update }), spec('api:1', { port: 80 })]);
    sim.advance(2_000);
    sim.invariant = () => t.false(sim.status().stage === 'going-back' && sim.specs().includes('api'));
    sim.crash('web');
    t.is(sim.finish(), 'rolled-back');
    t.is(sim.images(), 'web:1');
    t.is(sim.get(sim.idOf('web')).endpoint?.ports[0]?.publishedPort, 80);
  });

  test(`a new service leaves a volume before its old user runs, with the failure action ${failureAction}`, (t) => {
    const sim = deployed(spec('web:1', { volume: 'data', update }));
    sim.submit([spec('web:2', { update }), spec('db:1', { volume: 'data', after: 'web:healthy' })]);
    sim.advance(2_000);
    t.is(sim.images(), 'db:1 web:2');
    sim.invariant = () => t.not(sim.images(), 'db:1 web:1');
    sim.crash('web');
    t.is(sim.finish(), 'rolled-back');
    t.is(sim.images(), 'web:1');
  });
}

test('services that have exchanged their ports get them back', (t) => {
  const sim = deployed(spec('web:1', { port: 80, after: 'api' }), spec('api:1', { port: 81 }));
  t.is(sim.deploy([spec('web:2', { port: 81, after: 'api' }), spec('api:bad', { port: 80 })]), 'rolled-back');
  t.deepEqual(
    ['web', 'api'].map((name) => sim.get(sim.idOf(name)).endpoint?.ports[0]?.publishedPort),
    [80, 81],
  );
});

test('going back skips canaries, and outlasts a failure of an old task', (t) => {
  const web = { replicas: 3, labels: { 'shoal.update.canary': '1', 'shoal.update.canary.hold': '1m' } };
  const sim = deployed(spec('web:1', web));
  sim.submit([spec('web:2', web)], { observeMs: 600_000 });
  sim.advance(120_000);
  sim.actsAs.set('web:1', 'bad');
  sim.abort();
  sim.advance(1_000);
  t.is(sim.images(), 'web:2 web:2');
  sim.actsAs.clear();
  t.is(sim.finish(), 'aborted');
  t.is(sim.images(), 'web:1 web:1 web:1');
  t.true(sim.seconds() < 140);
});

test('if the old version no longer runs, the result is failed, with both causes', (t) => {
  const sim = deployed(spec('web:1'), spec('worker:1'));
  sim.actsAs.set('web:1', 'bad');
  t.is(sim.deploy([spec('web:crash'), spec('worker:2')]), 'failed');
  t.true(sim.seconds() <= 15);
  t.is(sim.images(), 'worker:1');
  t.regex(
    sim.progress().summary,
    /^failed: task shop_web.1 failed.*not as it was before: the earlier version of shop_web does not run: task/,
  );
  t.deepEqual(sim.progress().wentBack, ['shop_worker']);
  t.is(sim.deploy([spec('web:3'), spec('worker:1')]), 'succeeded');
});

test('a service goes back to its last spec that ran well, not to that of a paused update', (t) => {
  const sim = deployed(spec('web:1', { replicas: 2 }));
  sim.commit([
    { kind: 'putService', service: { id: sim.idOf('web'), spec: spec('web:bad', { replicas: 2 }) } },
  ]);
  sim.advance(10_000);
  t.is(sim.deploy([spec('web:crash', { replicas: 2 })]), 'rolled-back');
  t.is(sim.images(), 'web:1 web:1');
});

test('a deployment that has replaced another goes back to the state before both', (t) => {
  const sim = deployed(spec('web:1'), spec('api:1'));
  sim.submit([spec('web:2'), spec('api:2'), spec('new:1')]);
  t.is(sim.deploy([spec('web:bad'), spec('api:2')], { replaces: true }), 'rolled-back');
  t.is(sim.images(), 'api:1 web:1');
});

test('abort: stops a running job; a waiting deployment ends at once and alone', (t) => {
  const sim = deployed(spec('migrate:1', JOB));
  const first = sim.submit([spec('migrate:long', JOB), spec('seed:long', JOB)]);
  sim.submit([spec('web:1')]);
  sim.abort();
  t.is(sim.finish(), 'aborted');
  t.is(sim.images(), 'migrate:long seed:long');
  sim.abort(first);
  sim.settle();
  t.deepEqual([sim.status(first).result, sim.specs(), sim.images()], ['aborted', 'migrate:1', '']);
});

test('a service that a user changes meanwhile stays as the user wants it; the others go back', (t) => {
  const sim = deployed(spec('web:1'), spec('api:1'));
  sim.submit([spec('web:2'), spec('api:2')]);
  sim.settle();
  sim.commit([{ kind: 'putService', service: { id: sim.idOf('web'), spec: spec('web:9') } }]);
  t.is(sim.finish(), 'failed');
  t.is(
    sim.status().failure?.message,
    'service shop_web was changed by another request during the deployment',
  );
  t.is(sim.images(), 'api:1 web:9');
});

test('services that a user removes meanwhile are not created again, whether their turn has come or not', (t) => {
  for (const names of [['db'], ['web'], ['db', 'web']]) {
    const sim = deployed(spec('db:1'), spec('web:1', { after: 'db' }));
    sim.submit([spec('db:stuck'), spec('web:2', { after: 'db' })]);
    sim.settle();
    for (const name of names) sim.removeService(sim.idOf(name));
    t.is(sim.finish(), 'failed');
    t.is(sim.specs(), ['db', 'web'].flatMap((name) => (names.includes(name) ? [] : `${name}:1`)).join(' '));
  }
});

test('a port that another service has taken, or a removed secret, ends the deployment before the write', (t) => {
  const sim = deployed(spec('web:1', START_FIRST));
  sim.service('other', { endpoint: spec('other:1', { port: 80 }).endpoint ?? {} });
  t.is(sim.deploy([spec('web:2', { port: 80 })]), 'rolled-back');
  t.is(sim.status().failure?.message, 'service shop_web: service other has taken its port 80');
  const secrets = [{ id: 'gone' as SecretOrConfigId, name: 'key' }];
  t.is(sim.deploy([spec('web:2', { task: { container: { image: 'web:2', secrets } } })]), 'rolled-back');
  t.is(sim.status().failure?.message, 'service shop_web: its secret key was removed');
  t.deepEqual(
    sim.tasksOf('web').map(({ status }) => status.state),
    [TaskState.Running],
  );
});

test('a rollback keeps the replicas that a user has set during the deployment', (t) => {
  const sim = deployed(spec('web:1'), spec('api:1'));
  sim.submit([spec('web:2'), spec('api:2', { replicas: 2 })], { observeMs: 60_000 });
  sim.advance(1_000);
  sim.commit([
    { kind: 'putService', service: { id: sim.idOf('web'), spec: spec('web:2', { replicas: 3 }) } },
  ]);
  sim.abort();
  t.deepEqual([sim.finish(), sim.images()], ['aborted', 'api:1 web:1 web:1 web:1']);
});
