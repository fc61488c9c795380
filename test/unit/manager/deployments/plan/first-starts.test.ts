import test from 'ava';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { beginReset } from '#manager/orchestrator/volumes/operations/requests.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, db, MINUTE_MS, running, Stack } from './compose-stack.ts';
import { JOB } from './simulated-stack.ts';

/* First starts that end before they have finished. */

const FILLED = { writes: [{ target: '/data', wasEmpty: true }] } as const;
const CHECKED = { healthcheck: { test: ['CMD', 'true'] } } as const;

const exit = (exitCode: number) => ({ state: TaskState.Failed, container: { id: 'c', exitCode } }) as const;
const stateOf = (sim: Stack) => sim.view.volumes.get('data')?.firstStart?.state;
const problemsOf = ({ view, nowMs }: Stack) =>
  findProblems({ view, nowMs }).filter(({ kind }) => kind === 'unfinished-start');

function withContainer({ task, ...spec }: ServiceSpec, more: Partial<ServiceSpec['task']['container']>) {
  return { ...spec, task: { ...task, container: { ...task.container, ...more } } };
}

/** Returns a stack whose database has been importing for a while. Its next task would be ready at once. */
function importing(services: readonly ServiceSpec[] = [db(1)], forMs = 5_000): Stack {
  const sim = new Stack();
  sim.actsAs.set('db:1', 'stuck');
  sim.submit(services);
  sim.advance(forMs);
  return sim;
}

function submitKeeping(sim: Stack, service: ServiceSpec): void {
  sim.submit([service]);
  const status = { ...sim.status(), keptStarts: ['unfinished-start:db'] };
  sim.commit([{ kind: 'setDeploymentStatus', deploymentId: sim.deployment().id, status }]);
}

function deployKeeping(sim: Stack, service: ServiceSpec): string {
  submitKeeping(sim, service);
  return sim.finish();
}

function end(sim: Stack, status: Pick<TaskStatus, 'state'> & Partial<TaskStatus>, name = 'db'): void {
  sim.report(sim.task(name), status);
  sim.actsAs.delete(`${name}:1`);
}

for (const [state, status] of Object.entries({
  killed: exit(137),
  crashed: exit(1),
  'out-of-memory': { state: TaskState.Running, oomKill: { atMs: 1, count: 1 } },
}))
  test(`cut short (${state}): no deployment succeeds, and no task starts, until the data is accepted`, (t) => {
    const sim = importing();
    end(sim, { ...status, ...FILLED });
    for (const result of [() => sim.finish(), () => sim.deploy([db(1)])]) {
      t.deepEqual([result(), stateOf(sim), sim.images()], ['rolled-back', state, '']);
      t.regex(
        sim.status().failure?.message ?? '',
        /^volume data may be incomplete: .*"shoal volume reset data".*--accept unfinished-start:db$/,
      );
      sim.changeLeader();
    }
    t.like(problemsOf(sim), [{ level: 'error', subject: { name: 'data' } }]);
    t.is(deployKeeping(sim, db(1)), 'succeeded');
    t.deepEqual([stateOf(sim), sim.images(), problemsOf(sim)], ['finished', 'db:1', []]);
  });

test('cut short: after its deployment has failed, the successor waits and says why, until a reset', async (t) => {
  const sim = importing();
  sim.finish();
  end(sim, { ...exit(137), ...FILLED });
  sim.advance(60 * MINUTE_MS);
  t.is(sim.task('db').status.state, TaskState.Pending);
  t.regex(sim.task('db').status.error ?? '', /shop_db was killed in its first start/);
  t.is(problemsOf(sim).length, 1);
  const context = { nowMs: sim.nowMs, usage: await countedUsage(sim.view) };
  sim.commit(beginReset(sim.view, 'data', {}, context).changes);
  sim.advance(MINUTE_MS);
  t.deepEqual([sim.images(), problemsOf(sim)], ['db:1', []]);
  t.deepEqual([sim.deploy([db(1)]), stateOf(sim)], ['succeeded', 'finished']);
});

for (const accepts of [false, true])
  test(`cut short: a change that stops the task ${accepts ? 'succeeds if that is accepted' : 'fails'}`, (t) => {
    const sim = importing();
    sim.finish();
    const first = sim.task('db');
    sim.report(first, { ...first.status, ...FILLED });
    const result = accepts ? deployKeeping(sim, db(2)) : sim.deploy([db(2)]);
    t.deepEqual([result, sim.images()], accepts ? ['succeeded', 'db:2'] : ['failed', '']);
    t.true(sim.seconds() < 30);
  });

test("cut short: an acceptance does not cover the deployment's own tasks", (t) => {
  const sim = new Stack();
  submitKeeping(sim, db('stuck'));
  sim.settle();
  end(sim, { ...exit(137), ...FILLED });
  t.deepEqual([sim.finish(), stateOf(sim)], ['rolled-back', 'killed']);
});

test('cut short: neither a running task without a health check nor a health check that passes early proves the end', (t) => {
  for (const service of [db(1), withContainer(db(1), CHECKED)]) {
    const sim = new Stack();
    sim.submit([service]);
    sim.advance(3_000);
    end(sim, { ...exit(137), ...FILLED });
    t.is(sim.finish(), 'rolled-back');
  }
});

test('cut short: a bind mount is remembered by its node, also when the service is gone', (t) => {
  const service = withContainer(app('db:1'), {
    mounts: [{ type: 'bind', source: '/srv/db', target: '/data' }],
  });
  const sim = importing([service]);
  end(sim, { ...exit(137), ...FILLED });
  t.deepEqual([sim.finish(), sim.specs(), sim.deploy([service])], ['rolled-back', '', 'rolled-back']);
  t.regex(sim.status().failure?.message ?? '', /^directory \/srv\/db on a may be incomplete.*empty it/);
  t.is(problemsOf(sim).length, 1);
  t.is(deployKeeping(sim, service), 'succeeded');
  t.false([...sim.view.nodes.all()].some(({ firstStarts }) => firstStarts));
});

test('cut short: by a server that restarts while the managers take it for down, or that is given up', (t) => {
  const statesAfter = (status: Parameters<typeof end>[1]) => {
    const sim = importing();
    const first = sim.task('db');
    sim.nodeState(first.nodeId ?? '', 'down');
    sim.advance(MINUTE_MS);
    sim.actsAs.clear();
    sim.report(first, status);
    sim.nodeState(first.nodeId ?? '', 'ready');
    return [sim.finish(), stateOf(sim), sim.images()];
  };
  t.deepEqual(statesAfter({ ...exit(137), ...FILLED }), ['rolled-back', 'killed', '']);
  t.deepEqual(statesAfter({ state: TaskState.Orphaned, container: { id: 'c' } }), [
    'rolled-back',
    'lost',
    '',
  ]);
});

test('cut short: a neighbour that is no dependency excuses no crash', (t) => {
  for (const other of [
    app('cache:1'),
    app('web:1', { after: 'db:healthy' }),
    app('web:bad'),
    app('slow:stuck'),
  ]) {
    const sim = importing([db(1), other], 4_000);
    end(sim, { ...exit(1), ...FILLED });
    t.deepEqual([sim.finish(), stateOf(sim)], ['rolled-back', 'crashed']);
  }
});

test('not cut short: an application crashes until its database is up, but must not be killed', (t) => {
  const resultAfter = (code: number) => {
    const sim = importing([db(1), app('web:1', { volume: 'uploads', after: 'db' })]);
    end(sim, { ...exit(1), ...FILLED }, 'web');
    sim.advance(6_000);
    end(sim, { ...exit(code), writes: [{ target: '/data', wasEmpty: false }] }, 'web');
    sim.actsAs.clear();
    return sim.finish();
  };
  t.deepEqual([1, 137].map(resultAfter), ['succeeded', 'rolled-back']);
});

test('not cut short: a task that has written nothing', (t) => {
  const sim = importing();
  end(sim, exit(137));
  t.deepEqual([sim.finish(), stateOf(sim)], ['succeeded', 'finished']);
});

test('not cut short: a task that has written to a directory with older files', (t) => {
  const sim = importing([
    withContainer(app('db:1'), { mounts: [{ type: 'bind', source: '/srv/db', target: '/data' }] }),
  ]);
  end(sim, { ...exit(137), writes: [{ target: '/data', wasEmpty: false }] });
  t.is(sim.finish(), 'succeeded');
});

for (const [how, state] of Object.entries({ stopped: TaskState.Shutdown, 'given up': TaskState.Orphaned }))
  test(`not cut short: new data, when the task with the former data on a lost node is ${how}`, async (t) => {
    const sim = new Stack();
    sim.deploy([db(1)]);
    const former = sim.task('db');
    sim.report(former, { ...former.status, ...FILLED });
    sim.nodeState(former.nodeId ?? '', 'down');
    sim.advance(MINUTE_MS);
    const context = { nowMs: sim.nowMs, usage: await countedUsage(sim.view) };
    sim.commit(beginReset(sim.view, 'data', {}, context).changes);
    sim.advance(MINUTE_MS);
    t.is(stateOf(sim), 'finished');
    sim.report(former, { ...former.status, ...FILLED, state });
    sim.advance(MINUTE_MS);
    t.deepEqual([stateOf(sim), sim.images(), problemsOf(sim)], ['finished', 'db:1', []]);
  });

test('finished: an open port ends a first start at once', (t) => {
  const sim = importing();
  end(sim, { state: TaskState.Running, hasListened: true });
  sim.settle();
  t.deepEqual([sim.status().result, stateOf(sim)], [undefined, 'finished']);
});

test('finished: later crashes, changes and moves begin no first start, whatever the history has', (t) => {
  const sim = running(db(1));
  end(sim, { ...exit(137), ...FILLED });
  t.is(sim.deploy([db(2)]), 'succeeded');
  const { nodeId = '' } = sim.task('db');
  sim.actsAs.set('db:2', 'stuck');
  sim.node(nodeId, { availability: 'drain' });
  sim.advance(MINUTE_MS);
  t.not(sim.task('db').nodeId, nodeId);
  t.deepEqual([stateOf(sim), sim.rulesOf('db')?.isFirstStart], ['finished', undefined]);
});

test('finished: not by a job that prepares the volume, nor by a neighbour that shares it', (t) => {
  const sim = importing([
    app('perm:1', { ...JOB, volume: 'data' }),
    db(1, { after: 'perm:completed' }),
    app('backup:1', { volume: 'data', after: 'db' }),
  ]);
  sim.report(sim.task('backup'), { state: TaskState.Running, hasListened: true });
  sim.settle();
  end(sim, { ...exit(137), writes: [{ target: '/data', wasEmpty: false }] });
  t.deepEqual([sim.finish(), stateOf(sim)], ['rolled-back', 'killed']);
});

for (const [kind, parts, state] of [
  ['a job that exits with 0', JOB, TaskState.Complete],
  ['a service that keeps running', {}, TaskState.Running],
] as const)
  test(`out of memory: a killed process of ${kind} fails only the deployment that has started it`, (t) => {
    const sim = running(app('web:1'));
    const oomKill = { atMs: sim.nowMs, count: 1 };
    sim.report(sim.task('web'), { state: TaskState.Running, oomKill });
    sim.submit([app('web:1', { replicas: 2 }), app('seed:long', parts)]);
    sim.settle();
    sim.report(sim.task('seed'), { state, oomKill });
    t.is(sim.finish(), 'rolled-back');
    t.regex(sim.status().failure?.message ?? '', /^task shop_seed.1 ran out of memory/);
    t.is(sim.deploy([app('web:1', { replicas: 2 }), app('seed:1', parts)]), 'succeeded');
  });

for (const [first, next, state] of [
  [false, true, 'killed'],
  [true, true, 'finished'],
  [false, false, 'finished'],
] as const)
  test(`no health check: a kill after the deployment leaves the start ${state} if the tasks listen: ${first}, ${next}`, (t) => {
    const sim = running(db(1));
    if (first) sim.report(sim.task('db'), { state: TaskState.Running, hasListened: true });
    sim.settle();
    t.is(sim.rulesOf('db')?.isFirstStart, first ? undefined : true, 'its node reports the writes');
    end(sim, { ...exit(137), ...FILLED });
    sim.advance(MINUTE_MS);
    if (next) sim.report(sim.task('db'), { state: TaskState.Running, hasListened: true });
    sim.settle();
    t.deepEqual([stateOf(sim), problemsOf(sim).length], [state, state === 'killed' ? 1 : 0]);
    t.is(sim.deploy([db(1)]) === 'succeeded', state === 'finished');
    t.deepEqual([deployKeeping(sim, db(1)), stateOf(sim)], ['succeeded', 'finished']);
  });

for (const listener of [0, 1])
  test(`no health check: replica ${listener + 1} listens, so the end of the other cuts nothing short`, (t) => {
    const sim = running(db(1, { replicas: 2, labels: { 'shoal.volume.shared': 'true' } }));
    const tasks = sim.tasksOf('db');
    sim.report(tasks[listener]!, { state: TaskState.Running, hasListened: true });
    sim.settle();
    sim.report(tasks[1 - listener]!, { ...exit(137), ...FILLED });
    sim.advance(MINUTE_MS);
    t.deepEqual([stateOf(sim), problemsOf(sim)], ['finished', []]);
  });
