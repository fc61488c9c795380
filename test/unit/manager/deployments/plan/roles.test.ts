import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { roleOf } from '#manager/orchestrator/roles.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, db, MINUTE_MS, ONCE, running, type Stack } from './compose-stack.ts';
import { JOB } from './simulated-stack.ts';

const BY_ROLE = { labels: { 'shoal.by-role': 'restart,order' } };

const roleIn = (sim: Stack, name: string) => roleOf(sim.get(sim.idOf(name)));
const problemsOf = ({ view, nowMs }: Stack) =>
  findProblems({ view, nowMs })
    .map(({ summary, cause }) => `${summary}: ${cause}`)
    .join('\n');

function listen(sim: Stack, name: string): void {
  sim.report(sim.task(name), { state: TaskState.Running, hasListened: true });
  sim.settle();
}

function end(sim: Stack, name: string, state: TaskState): void {
  sim.report(sim.task(name), { state });
  sim.advance(MINUTE_MS);
}

test('a worker without restart stays ended after a crash, is a problem, and runs again with the next deployment', (t) => {
  const sim = running(app('queue:1', BY_ROLE));
  end(sim, 'queue', TaskState.Failed);
  t.deepEqual([sim.images(), sim.tasksOf('queue').length], ['', 1]);
  t.regex(problemsOf(sim), /shop_queue runs 0 of 1 tasks: .*"restart: always"/);
  t.deepEqual([sim.deploy([app('queue:1', BY_ROLE)]), sim.images()], ['succeeded', 'queue:1']);
});

for (const state of [TaskState.Failed, TaskState.Complete])
  test(`a service that has listened is restarted after state ${state}, also in a version that has not listened yet`, (t) => {
    const sim = running(app('api:1', BY_ROLE));
    listen(sim, 'api');
    for (let tag = 2; tag < 9; tag++) sim.deploy([app(`api:${tag}`, BY_ROLE)]);
    end(sim, 'api', state);
    t.deepEqual([roleIn(sim, 'api'), sim.images()], ['server', 'api:8']);
  });

for (const [role, meanwhile] of [
  ['worker', 'beat:stuck'],
  ['server', 'beat:1 beat:stuck'],
] as const)
  test(`while the new task of a ${role} starts, these run: ${meanwhile}`, (t) => {
    const sim = running(app('beat:1', BY_ROLE));
    if (role === 'server') listen(sim, 'beat');
    sim.submit([app('beat:stuck', BY_ROLE)]);
    sim.advance(MINUTE_MS);
    const alive = sim.tasksOf('beat').filter(({ status }) => status.state <= TaskState.Running);
    t.is(
      alive
        .map((task) => sim.imageOf(task))
        .sort()
        .join(' '),
      meanwhile,
    );
  });

test('a service that was done with 0 is a step, until a task has run for twice the deadline', (t) => {
  const sim = running(app('seed:ends', BY_ROLE));
  sim.advance(MINUTE_MS);
  t.deepEqual([roleIn(sim, 'seed'), problemsOf(sim), sim.tasksOf('seed').length], ['step', '', 1]);
  sim.deploy([app('seed:worker', BY_ROLE)]);
  t.is(roleIn(sim, 'seed'), 'step');
  sim.advance(21 * MINUTE_MS);
  t.is(roleIn(sim, 'seed'), 'worker');
});

test('exit code 0 is a problem for the only user of a volume and for a server, but not for a step that prepares one', (t) => {
  const sim = running(
    db(1, BY_ROLE),
    app('web:1', { ...ONCE, port: 80 }),
    app('chown:1', { ...BY_ROLE, volume: 'uploads' }),
    app('files:1', { volume: 'uploads' }),
  );
  for (const name of ['db', 'web', 'chown']) end(sim, name, TaskState.Complete);
  t.deepEqual(
    problemsOf(sim)
      .match(/shop_\w+ runs 0/g)
      ?.sort(),
    ['shop_db runs 0', 'shop_web runs 0'],
  );
});

test('a task whose preparation has failed is tried again, because its program has not run', (t) => {
  const sim = running(app('web:1'));
  const { outcome } = sim;
  let failures = 1;
  sim.outcome = (task, spec, step) =>
    step === 'prepare' && failures-- > 0 ? 'fails' : outcome(task, spec, step);
  t.deepEqual(
    [sim.deploy([app('web:1'), app('queue:1', BY_ROLE)]), sim.tasksOf('queue').length],
    ['succeeded', 2],
  );
});

for (const [kind, parts, tasks] of [
  ['a worker', BY_ROLE, 2],
  ['a step', ONCE, 1],
] as const)
  test(`after the loss of its node, ${kind} has had ${tasks} tasks`, (t) => {
    const sim = running(app('seed:long', parts));
    sim.nodeState(sim.task('seed').nodeId ?? '', 'down');
    sim.advance(48 * 60 * MINUTE_MS);
    t.is(sim.tasksOf('seed').length, tasks);
    t.is(/is not repeated/.test(problemsOf(sim)), tasks === 1);
    t.deepEqual([sim.deploy([app('seed:long', parts)]), sim.tasksOf('seed').length], ['succeeded', 2]);
  });

test('a job whose node is lost fails its deployment, and is not repeated', (t) => {
  const sim = running(app('web:1'));
  const started = new Set<string>();
  sim.invariant = () => {
    for (const { id } of sim.view.services.byName('shop_pay') ? sim.tasksOf('pay') : []) started.add(id);
  };
  sim.submit([app('web:1'), app('pay:long', JOB)]);
  sim.settle();
  sim.nodeState(sim.task('pay').nodeId ?? '', 'down');
  t.deepEqual([sim.finish(), started.size], ['rolled-back', 1]);
  t.regex(sim.status().failure?.message ?? '', /was lost with its node/);
});
