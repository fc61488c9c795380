import test from 'ava';
import { taskWarningsOf } from '#manager/deployments/api/task-warnings.ts';
import { rollbackTargetOf } from '#manager/deployments/history/rollback-target.ts';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { explainService } from '#manager/orchestrator/explain/service.ts';
import type { Service } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, db, MINUTE_MS, ONCE, running, Stack } from './compose-stack.ts';
import { JOB, type Parts } from './simulated-stack.ts';

/* Steps and first starts that a rollback, a drain or a crash meets halfway. */

const NO_RESTART = { labels: { 'shoal.by-role': 'restart' } };

const seed = (parts: Parts, tag = 'long') => app(`seed:${tag}`, { after: 'db', ...parts });
const warningsOf = (sim: Stack) => taskWarningsOf(sim.view, sim.deployment()).join('\n');
const problemsOf = ({ view, nowMs }: Stack) => findProblems({ view, nowMs });

function failBeside(sim: Stack, ...services: ReturnType<typeof app>[]): void {
  sim.submit([db(1), ...services, app('web:1', ONCE)]);
  sim.settle();
  sim.crash('web');
}

for (const [kind, parts] of Object.entries({
  'restart "no"': ONCE,
  'a job': JOB,
})) {
  test(`rollback: a new step with ${kind} finishes, and has its new dependency until then`, (t) => {
    const sim = running(db(1));
    failBeside(sim, app('cache:1'), seed({ ...parts, after: 'db,cache' }));
    sim.advance(50_000);
    t.is(sim.images(), 'cache:1 db:1 seed:long');
    sim.actsAs.set('seed:long', 'ends');
    t.deepEqual([sim.finish(), sim.specs(), warningsOf(sim)], ['rolled-back', 'db:1', '']);
  });

  for (const ends of [true, false])
    test(`drain: a step with ${kind} ${ends ? 'finishes and runs once' : 'stays, however long it takes'}`, async (t) => {
      const sim = running(db(1));
      sim.submit([db(1), seed(parts)]);
      sim.settle();
      const { id, nodeId = '', serviceId } = sim.task('seed');
      sim.node(nodeId, { availability: 'drain' });
      sim.advance(50_000);
      const service = sim.view.services.get(serviceId) as Service;
      const { Tasks } = explainService(sim.view, await countedUsage(sim.view), service, sim.nowMs);
      t.like(Tasks, [{ ID: id, Finishing: true }]);
      if (ends) sim.actsAs.set('seed:long', 'ends');
      sim.advance(60 * MINUTE_MS);
      const states = sim.tasksOf('seed').map(({ status }) => status.state);
      t.deepEqual(states.sort(), ends ? [TaskState.Complete] : [TaskState.Running]);
    });
}

test("drain: neither a job with Swarm's lifecycle nor an old worker delays it", (t) => {
  for (const parts of [{ ...JOB, labels: { 'shoal.lifecycle': 'swarm' } }, NO_RESTART]) {
    const sim = running(db(1));
    sim.submit([db(1), seed(parts)]);
    sim.advance(2 * MINUTE_MS);
    const { nodeId = '' } = sim.task('seed');
    sim.node(nodeId, { availability: 'drain' });
    sim.settle();
    t.not(sim.task('seed').nodeId, nodeId);
  }
});

for (const [what, old, next, minutes] of [
  ['a new step', [], seed(ONCE), 10],
  ['a step that has ended before', [seed(NO_RESTART, 'ends')], seed(NO_RESTART), 10],
  ['a new worker', [], seed(NO_RESTART), 0],
  ['a changed worker', [seed(NO_RESTART, '1')], seed(NO_RESTART), 0],
  ['a server', [], seed({ ...ONCE, port: 80 }), 0],
] as const)
  test(`rollback: ${what} holds it for ${minutes} minutes at most`, (t) => {
    const sim = running(db(1), ...old);
    failBeside(sim, next);
    t.is(sim.finish(), 'rolled-back');
    t.is(Math.round(sim.seconds() / 60), minutes);
    t.is(/^shop_seed: deployment 2 stopped its task/.test(warningsOf(sim)), minutes > 0);
  });

for (const failureAction of ['pause', 'rollback'] as const) {
  const update = { failureAction };

  test(`a writer that was stopped in its start is named, also when it succeeds later (${failureAction})`, (t) => {
    const sim = running(db(1));
    for (const result of ['rolled-back', 'succeeded']) {
      t.is(sim.deploy([db('stuck', { update })]), result);
      t.regex(warningsOf(sim), /^shop_db: deployment 2 stopped its task before it was ever healthy/);
      sim.actsAs.set('db:stuck', 'works');
    }
    sim.deploy([db(3)]);
    t.is(warningsOf(sim), '');
  });

  for (const old of [[], [db(0, { volume: 'old' })]])
    test(`a late first start of a ${old[0] ? 'changed' : 'new'} service becomes a good deployment (${failureAction})`, (t) => {
      const sim = running(...old);
      const stack = [db('stuck', { update })];
      sim.deploy(stack);
      const { id } = sim.task('db');
      sim.actsAs.set('db:stuck', 'works');
      sim.advance(MINUTE_MS);
      t.deepEqual(sim.unwritten(), ['shop_db']);
      t.is(sim.deploy(stack), 'succeeded');
      t.deepEqual([sim.task('db').id, sim.unwritten(), problemsOf(sim), warningsOf(sim)], [id, [], [], '']);
      t.deepEqual([sim.deploy([db('bad', { update })]), sim.images()], ['rolled-back', 'db:stuck']);
      sim.deploy([db(2)]);
      t.is(rollbackTargetOf(sim.view, 'shop').number, 3);
    });
}

test('after a failure, a finished job is not shown as running, nor a first start as done', (t) => {
  const sim = new Stack();
  sim.deploy([
    app('perm:1', JOB),
    db('stuck', { after: 'perm:completed' }),
    app('web:crash', { ...ONCE, after: 'db' }),
  ]);
  t.deepEqual(sim.progress().kept, ['shop_db']);
  t.deepEqual(sim.phases().slice(0, 2), ['perm done 1/1', 'db waiting 0/1']);
});

test('drain: a database moves only when the migration that uses it has ended', (t) => {
  const sim = running(db(1));
  sim.submit([db(1), seed(JOB)]);
  sim.settle();
  const { id, nodeId = '' } = sim.task('db');
  sim.node(nodeId, { availability: 'drain' });
  sim.advance(MINUTE_MS);
  t.is(sim.task('db').id, id);
  sim.actsAs.set('seed:long', 'ends');
  sim.advance(10_000);
  t.not(sim.task('db').nodeId, nodeId);
});

function stopAll(sim: Stack, ...names: string[]): void {
  sim.commit(names.map((name) => ({ kind: 'setStopped', serviceId: sim.idOf(name), on: true })));
  sim.advance(MINUTE_MS);
}

test('stopped services stay so through deployments and rollbacks, and start in the version of the last one', (t) => {
  const version = (tag: number | string, other = tag) => [
    db(1),
    app(`web:${tag}`, { after: 'db:healthy' }),
    app(`other:${other}`),
  ];
  const sim = running(...version(1));
  stopAll(sim, 'web', 'db');
  sim.invariant = () => t.notRegex(sim.images(), /web|db/);
  t.is(sim.deploy(version(2)), 'succeeded');
  t.deepEqual(sim.unwritten(), []);
  t.is(sim.deploy(version(3, 'crash')), 'rolled-back');
  t.is(sim.deploy(version(1), { restores: 1 }), 'succeeded');
  t.is(sim.deploy(version(4)), 'succeeded');
  sim.invariant = () => undefined;
  sim.commit(['db', 'web'].map((name) => ({ kind: 'setStopped', serviceId: sim.idOf(name), on: false })));
  sim.advance(MINUTE_MS);
  t.is(sim.images(), 'db:1 other:4 web:4');
});

test('a service is updated without its stopped dependency, and one that is down for it holds nothing up', (t) => {
  const sidecar = app('sidecar:1', { labels: { 'shoal.join.service': 'mail' } });
  const version = (tag: number) => [
    app(`mail:${tag}`),
    sidecar,
    app(`web:${tag}`, { after: 'mail:healthy' }),
  ];
  const sim = running(...version(1));
  stopAll(sim, 'mail');
  t.deepEqual([sim.deploy(version(2)), sim.images()], ['succeeded', 'web:2']);
});

for (const [until, release] of Object.entries<(sim: Stack) => unknown>({
  'it ends': (sim) => sim.actsAs.set('seed:long', 'ends'),
  'its deployment is aborted': (sim) => sim.abort(2),
  'its deadline': (sim) => sim.advance(9 * MINUTE_MS),
}))
  for (const [kind, more] of Object.entries({ '--replace': {}, 'shoal rollback': { restores: 1 } }))
    test(`${kind}: waits for a running migration until ${until}`, (t) => {
      const web = (tag: number) => app(`web:${tag}`, { after: 'seed:completed' });
      const old = [db(1), seed(JOB, '1'), web(1)];
      const sim = running(...old);
      const { id } = sim.task('web');
      sim.submit([db(1), seed(JOB), web(2)]);
      sim.settle();
      sim.submit(old, { replaces: true, ...more });
      sim.advance(MINUTE_MS);
      t.is(sim.images(), 'db:1 seed:long web:1');
      release(sim);
      sim.advance(MINUTE_MS);
      t.deepEqual([sim.status().result, sim.images(), sim.task('web').id], ['succeeded', 'db:1 web:1', id]);
    });
