import test from 'ava';
import { awaitedIteration, iterationOfTasks } from '#manager/orchestrator/schedules/iteration.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

const HOUR_MS = 3_600_000;
const MIDNIGHT_MS = Date.UTC(2026, 0, 1);

/** A cluster at midnight whose jobs complete at once. */
function cluster(...nodes: string[]): SimulatedCluster {
  const sim = new SimulatedCluster();
  sim.nowMs = MIDNIGHT_MS;
  for (const name of nodes) sim.node(name);
  completes(sim);
  return sim;
}

function completes(sim: SimulatedCluster): void {
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'completes' : 'works');
}

function keepsRunning(sim: SimulatedCluster): void {
  sim.outcome = () => 'works';
}

function job(sim: SimulatedCluster, labels: LabelMap = {}, totalCompletions = 1): ServiceId {
  return sim.service('backup', {
    mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions },
    labels: { 'shoal.schedule': '0 * * * *', ...labels },
  });
}

/** The runs of a job as `DUE START RESULT`, with times in hours after midnight. */
function runs(sim: SimulatedCluster, id: ServiceId): string[] {
  const hours = (ms: number): number => (ms - MIDNIGHT_MS) / HOUR_MS;
  return (sim.get(id).schedule?.runs ?? []).map(
    ({ dueMs, startedAtMs, result = 'runs' }) => `${hours(dueMs)} ${hours(startedAtMs)} ${result}`,
  );
}

function activeTasks(sim: SimulatedCluster, id: ServiceId): number {
  return sim.tasks(id).filter(({ status }) => status.state === TaskState.Running).length;
}

test('scheduled job: waits for its first time, then runs at each', (t) => {
  const sim = cluster('a');
  const id = job(sim, {}, 2);
  sim.advance(HOUR_MS - 1);
  t.deepEqual(sim.tasks(id), []);
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 completed']);
  t.is(sim.tasks(id).length, 2);
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 completed', '2 2 completed']);
});

test('scheduled global job: runs on every node', (t) => {
  const sim = cluster('a', 'b');
  const id = sim.service('clean', { mode: { kind: 'global-job' }, labels: { 'shoal.schedule': '@hourly' } });
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 completed']);
  t.deepEqual(
    sim
      .tasks(id)
      .map(({ nodeId }) => nodeId)
      .sort(),
    ['a', 'b'],
  );
});

test('scheduled job: while a run is in progress, later times are skipped', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  keepsRunning(sim);
  sim.advance(2.5 * HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 runs']);
  completes(sim);
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 completed', '3 3 completed']);
});

test('scheduled job: with concurrency=replace, the next run ends the one in progress', (t) => {
  const sim = cluster('a');
  const id = job(sim, { 'shoal.schedule.concurrency': 'replace' });
  keepsRunning(sim);
  sim.advance(2 * HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 replaced', '2 2 runs']);
  t.is(activeTasks(sim, id), 1);
});

test('scheduled job: a run that exceeds its deadline is stopped and has failed', (t) => {
  const sim = cluster('a');
  const id = job(sim, { 'shoal.schedule.deadline': '30m' });
  keepsRunning(sim);
  sim.advance(1.4 * HOUR_MS);
  t.is(activeTasks(sim, id), 1);
  sim.advance(0.2 * HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 failed']);
  t.is(activeTasks(sim, id), 0);
  t.is(sim.get(id).schedule?.runs[0]?.error, 'its deadline has passed');
});

test('scheduled job: a run fails when the restart policy allows no other task', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.template(id, { restart: { maxAttempts: 1, delayNs: 0 } });
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  sim.advance(1.5 * HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 failed']);
  t.is(sim.get(id).schedule?.runs[0]?.error, 'task: non-zero exit (1)');
  t.is(sim.tasks(id).length, 2);
});

test('scheduled job: of the times missed during an outage, one is made up', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.settle();
  sim.nowMs += 4.5 * HOUR_MS;
  sim.settle();
  t.deepEqual(runs(sim, id), ['1 4.5 completed']);
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 4.5 completed', '5 5 completed']);
});

test('scheduled job: a clock that is set back repeats no run', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.advance(2 * HOUR_MS);
  sim.nowMs -= 1.5 * HOUR_MS;
  sim.advance(1.5 * HOUR_MS);
  t.is(runs(sim, id).length, 2);
  sim.advance(HOUR_MS);
  t.is(runs(sim, id).length, 3);
});

test('scheduled job: runs again after a clock was years ahead', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.settle();
  sim.nowMs += 5 * 365 * 24 * HOUR_MS;
  sim.settle();
  sim.nowMs = MIDNIGHT_MS + HOUR_MS / 2;
  sim.image(id, 'backup:2');
  sim.advance(HOUR_MS);
  t.is(runs(sim, id).at(-1), '1 1 completed');
});

test('scheduled job: an update affects the next run, not the one in progress', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  keepsRunning(sim);
  sim.advance(HOUR_MS);
  sim.image(id, 'backup:2');
  sim.advance(HOUR_MS / 2);
  t.deepEqual(
    sim.tasks(id).map((task) => sim.imageOf(task)),
    ['backup:1'],
  );
  completes(sim);
  sim.advance(HOUR_MS);
  t.deepEqual(
    sim.tasks(id).map((task) => sim.imageOf(task)),
    ['backup:1', 'backup:2'],
  );
  t.deepEqual(runs(sim, id), ['1 1 completed', '2 2 completed']);
});

test('scheduled job: a new number of completions also applies to the run in progress', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  keepsRunning(sim);
  sim.advance(HOUR_MS);
  const mode = { kind: 'replicated-job', maxConcurrent: 2, totalCompletions: 2 } as const;
  sim.commit([{ kind: 'putService', service: { id, spec: { ...sim.get(id).spec, mode } } }]);
  sim.settle();
  t.is(activeTasks(sim, id), 2);
  t.deepEqual(runs(sim, id), ['1 1 runs']);
});

test('scheduled job: a forced update runs it at once', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.advance(HOUR_MS / 4);
  sim.template(id, { forceUpdate: 1 });
  sim.settle();
  t.deepEqual(runs(sim, id), ['0.25 0.25 completed']);
  sim.commit([{ kind: 'rollBackService', serviceId: id }]);
  sim.settle();
  t.is(runs(sim, id).length, 1);
  sim.template(id, { forceUpdate: 1 });
  sim.settle();
  t.is(runs(sim, id).length, 2);
});

test('scheduled job: a forced update replaces a run that fails again and again, and waits for one that works', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.outcome = (_task, { container: { image } }, step) =>
    step === 'run' && image === 'backup:1' ? 'fails' : 'works';
  sim.advance(1.5 * HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 runs']);
  sim.image(id, 'backup:2');
  sim.template(id, { forceUpdate: 1 });
  sim.settle();
  t.deepEqual(runs(sim, id), ['1 1 replaced', '1.5 1.5 runs']);
  sim.template(id, { forceUpdate: 2 });
  sim.settle();
  t.is(runs(sim, id).length, 2);
  t.is(activeTasks(sim, id), 1);
});

test('scheduled job: after an update, the next scheduled run replaces one that found no node', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  const placement = (node: string): void =>
    sim.template(id, { placement: { constraints: [`node.hostname==${node}`] } });
  placement('b');
  sim.advance(1.5 * HOUR_MS);
  placement('a');
  sim.settle();
  t.deepEqual(runs(sim, id), ['1 1 runs']);
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 replaced', '2 2 completed']);
});

test('scheduled job: a run in progress keeps its nodes when the placement changes', (t) => {
  const sim = cluster('a', 'b');
  const id = job(sim);
  const placement = (node: string): void =>
    sim.template(id, { placement: { constraints: [`node.hostname==${node}`] } });
  placement('a');
  keepsRunning(sim);
  sim.advance(1.5 * HOUR_MS);
  placement('b');
  sim.settle();
  t.deepEqual(
    sim.tasks(id).map(({ nodeId, status }) => [nodeId, status.state]),
    [['a', TaskState.Running]],
  );
});

test('scheduled global job: a forced update replaces a run that has no node', (t) => {
  const sim = cluster('a');
  const id = sim.service('clean', { mode: { kind: 'global-job' }, labels: { 'shoal.schedule': '@hourly' } });
  sim.template(id, { placement: { constraints: ['node.hostname==b'] } });
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['1 1 runs']);
  sim.template(id, { placement: {}, forceUpdate: 1 });
  sim.settle();
  t.deepEqual(runs(sim, id), ['1 1 replaced', '1 1 completed']);
});

test('scheduled job: from the update until its run has ended, clients see the same number of the run', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  const created = awaitedIteration(sim.get(id));
  sim.advance(HOUR_MS);
  t.is(awaitedIteration(sim.get(id)), created, 'the first run');
  sim.advance(HOUR_MS);
  t.not(awaitedIteration(sim.get(id)), created, 'the second run of the same spec');
  sim.template(id, { forceUpdate: 1 });
  const forced = awaitedIteration(sim.get(id));
  sim.settle();
  t.is(awaitedIteration(sim.get(id)), forced, 'a forced run');
  t.deepEqual(runs(sim, id), ['1 1 completed', '2 2 completed', '2 2 completed']);
});

/** The images of the completed tasks that a client counts while it waits for an iteration. */
function completedIn(sim: SimulatedCluster, id: ServiceId, iteration: number): unknown[] {
  return sim
    .tasks(id)
    .filter(({ status }) => status.state === TaskState.Complete)
    .filter(({ specVersion }) => iterationOfTasks(sim.get(id), specVersion) === iteration)
    .map(({ specVersion }) => sim.view.revision(id, specVersion)?.task.container.image);
}

for (const [second, forceUpdate] of [
  ['an update', 1],
  ['another forced update', 2],
] as const)
  test(`scheduled job: after ${second} before a forced run starts, the run has the number that the client has read`, (t) => {
    const sim = cluster('a');
    const id = job(sim, { 'shoal.schedule.deadline': '10m' });
    keepsRunning(sim);
    sim.advance(HOUR_MS);
    sim.template(id, { forceUpdate: 1 });
    sim.settle();
    const awaited = awaitedIteration(sim.get(id));
    sim.template(id, { forceUpdate, container: { image: 'second' } });
    sim.settle();
    t.is(awaitedIteration(sim.get(id)), awaited);
    t.deepEqual(completedIn(sim, id, awaited), []);
    sim.outcome = (_task, { container }, step) =>
      step === 'run' && container.image === 'second' ? 'completes' : 'works';
    sim.advance(HOUR_MS / 2);
    t.deepEqual(completedIn(sim, id, awaited), ['second']);
    t.is(awaitedIteration(sim.get(id)), awaited);
  });

test('scheduled job: after an update before its first run, the run has the number that the client has read', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  const awaited = awaitedIteration(sim.get(id));
  sim.settle();
  sim.template(id, { container: { image: 'second' } });
  sim.advance(HOUR_MS);
  t.deepEqual(completedIn(sim, id, awaited), ['second']);
});

test('scheduled job: an update without a change starts no run and keeps the version of the spec', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.settle();
  const { specVersion } = sim.get(id);
  job(sim);
  sim.settle();
  t.is(sim.get(id).specVersion, specVersion);
  t.deepEqual(runs(sim, id), []);
});

test('scheduled job: no run while suspended, and none is made up afterwards', (t) => {
  const sim = cluster('a');
  const id = job(sim, { 'shoal.schedule.suspend': 'true' });
  sim.advance(3.5 * HOUR_MS);
  t.deepEqual(runs(sim, id), []);
  job(sim);
  sim.advance(HOUR_MS);
  t.deepEqual(runs(sim, id), ['4 4 completed']);
});

test('scheduled job: with the schedule never, only a forced update starts a run', (t) => {
  const sim = cluster('a');
  const id = job(sim, { 'shoal.schedule': 'never' });
  sim.advance(48 * HOUR_MS);
  job(sim, { 'shoal.schedule': 'never', changed: 'true' });
  sim.settle();
  t.deepEqual(sim.tasks(id), []);
  const { spec } = sim.get(id);
  sim.service('backup', { ...spec, task: { ...spec.task, forceUpdate: 1 } });
  sim.advance(48 * HOUR_MS);
  t.deepEqual(runs(sim, id), ['48 48 completed']);
});

test('scheduled job: keeps the last 20 runs, and revisions only of tasks', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.advance(30 * HOUR_MS);
  t.is(runs(sim, id).length, 20);
  const versions = new Set(sim.tasks(id).map(({ specVersion }) => specVersion));
  t.true(versions.size > 1 && versions.size < 10);
  const [oldest] = sim.get(id).schedule?.runs ?? [];
  t.is(sim.view.revision(id, oldest?.specVersion ?? 0), undefined);
});

test('job: runs at once when its schedule is removed', (t) => {
  const sim = cluster('a');
  const id = job(sim);
  sim.settle();
  t.is(sim.tasks(id).length, 0);
  sim.service('backup', { labels: {} });
  sim.settle();
  t.is(sim.tasks(id).length, 1);
  t.is(sim.get(id).schedule, undefined);
});
