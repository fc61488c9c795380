import test from 'ava';
import { suspendingChanges } from '#manager/control/suspensions.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { judgeRollout } from '#manager/orchestrator/rollout/judge.ts';
import { volumeStartPolicy } from '#manager/orchestrator/rollout/policies.ts';
import { ServiceState } from '#manager/orchestrator/service-state.ts';
import { isLost } from '#manager/orchestrator/slots.ts';
import { put } from '#manager/orchestrator/volumes/operations/operation.ts';
import type { Service } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Verdict } from '#proto/types/verdict.ts';
import type { Replacement, VolumeData } from '#proto/types/volumes/volume.ts';
import { composed, database, job, StackWithData } from './stack-with-data.ts';

const FAILS_OVER = { 'shoal.volume.on-node-loss': 'standby', 'shoal.volume.standby': '10m' };
const NO_RESTART = { restart: { condition: 'none' } } as const;
const STEPS = {
  job: (image: string) => job(image, { after: 'db', task: NO_RESTART }),
  service: (image: string) =>
    composed(image, { after: 'db', labels: { 'shoal.run-once': 'true' }, task: NO_RESTART }),
};

/** The backup and the standby copy have the schema of version 1, and version 2 runs. */
function migrated(step = STEPS.job, labels: LabelMap = {}) {
  const version = (tag: number): ServiceSpec[] => [
    ...[database(labels), step(`migrate:${tag}`), composed('cache:1')],
    composed(`web:${tag}`, { after: 'migrate:completed' }),
  ];
  const sim = new StackWithData();
  for (const tag of [1, 2, 3]) sim.actsAs.set(`migrate:${tag}`, 'ends');
  sim.deploy(version(1));
  const backup = sim.backUp();
  sim.stalled = 'standby';
  sim.deploy(version(2));
  return { sim, backup, version };
}

/** The images of the tasks that run on nodes which are up. */
function imagesOf(sim: StackWithData): string {
  return [...sim.view.tasks.all()]
    .filter((task) => task.status.state === TaskState.Running && !isLost(task, sim.view.nodes))
    .map((task) => sim.imageOf(task))
    .sort()
    .join(' ');
}

/** What a client learns that has waited for a minute for a service to start with the restored volume. */
function verdictAfterMinute(sim: StackWithData, name: string): Verdict | undefined {
  const sinceMs = sim.nowMs;
  sim.advance(60_000);
  const state = new ServiceState(sim.view, sim.view.services.get(sim.idOf(name)) as Service);
  return judgeRollout(state, volumeStartPolicy(state, 'data', sinceMs), sim).verdict;
}

function dueProblemOf(sim: StackWithData): Problem | undefined {
  return findProblems(sim).find(({ kind }) => kind === 'job-due');
}

function changeData(sim: StackWithData, change: (data: VolumeData) => VolumeData): void {
  sim.commit([put({ ...sim.volume(), data: change(sim.volume().data as VolumeData) })]);
}

for (const [kind, step] of Object.entries(STEPS)) {
  test(`holds: after a restore, the services that await a ${kind} stop until a deployment has repeated it`, (t) => {
    const { sim, backup, version } = migrated(step);
    sim.restore(backup);
    sim.advance(3_600_000);
    t.is(imagesOf(sim), 'cache:1 db:1');
    t.like(dueProblemOf(sim), { level: 'error', next: 'shoal deploy shop' });
    t.like(
      findProblems(sim).find(({ subject }) => subject.name === 'shop_web'),
      { causedBy: dueProblemOf(sim)?.key },
    );
    t.is(sim.deploy(version(2)), 'succeeded', sim.progress().summary);
    t.deepEqual([imagesOf(sim), sim.runs()], ['cache:1 db:1 web:2', 'migrate:1 migrate:2 migrate:2']);
    t.is(dueProblemOf(sim), undefined);
  });

  test(`holds: a rollback to the code of the data starts the services without the ${kind}`, (t) => {
    const { sim, backup, version } = migrated(step);
    sim.restore(backup);
    t.is(sim.deploy(version(1), { restores: 1 }), 'succeeded', sim.progress().summary);
    t.deepEqual([imagesOf(sim), sim.runs()], ['cache:1 db:1 web:1', 'migrate:1 migrate:2']);
    sim.keepRunning('web', 1);
    sim.actsAs.set('migrate:2', 'crash');
    t.is(sim.deploy(version(2)), 'rolled-back');
  });

  test(`holds: after a failover, services start only when the ${kind} has ended, whoever leads`, (t) => {
    const { sim } = migrated(step, FAILS_OVER);
    sim.actsAs.set('migrate:2', 'long');
    sim.loseData();
    sim.changeLeader();
    sim.advance(60_000);
    t.is(imagesOf(sim), 'cache:1 db:1 migrate:2');
    sim.actsAs.set('migrate:2', 'ends');
    sim.advance(10_000);
    t.deepEqual([imagesOf(sim), dueProblemOf(sim)], ['cache:1 db:1 web:2', undefined]);
  });

  for (const way of ['deployment', 'rollback'])
    test(`holds: if the repeated ${kind} fails, status says so, and a ${way} ends the wait`, (t) => {
      const { sim, version } = migrated(step, FAILS_OVER);
      sim.actsAs.set('migrate:2', 'crash');
      sim.loseData();
      sim.advance(600_000);
      t.is(imagesOf(sim), 'cache:1 db:1');
      t.regex(dueProblemOf(sim)?.cause ?? '', /new run has failed.*stack rollback shop/);
      const result = way === 'rollback' ? sim.deploy(version(1), { restores: 1 }) : sim.deploy(version(3));
      t.is(result, 'succeeded', sim.progress().summary);
      t.is(imagesOf(sim), `cache:1 db:1 web:${way === 'rollback' ? 1 : 3}`);
    });

  test(`holds: services keep waiting after a deployment whose ${kind} has failed`, (t) => {
    const { sim, backup, version } = migrated(step);
    sim.restore(backup);
    sim.actsAs.set('migrate:3', 'crash');
    t.not(sim.deploy(version(3)), 'succeeded');
    t.deepEqual([imagesOf(sim), sim.due()], ['cache:1 db:1', ['migrate']]);
  });
}

test('holds: the older data is not served until the waiting services have stopped', (t) => {
  const { sim, backup } = migrated();
  const { outcome } = sim;
  sim.outcome = (task, spec, step) =>
    step === 'stop' && spec.container.image === 'web:2' ? 'hangs' : outcome(task, spec, step);
  sim.restore(backup);
  t.is(imagesOf(sim), 'cache:1 web:2');
  t.is(verdictAfterMinute(sim, 'db'), undefined);
  sim.advance(120_000);
  t.regex(imagesOf(sim), /db:1/, 'a task that never stops holds the database up for a limited time');
});

test('holds: they outlast the history of a job that fails again and again', (t) => {
  const { sim } = migrated((image) => job(image), FAILS_OVER);
  sim.actsAs.set('migrate:2', 'crash');
  sim.loseData();
  sim.advance(3_600_000);
  t.is(sim.tasksOf('migrate').filter(({ status }) => status.state === TaskState.Complete).length, 1);
  t.is(imagesOf(sim), 'cache:1 db:1');
});

test('holds: a rollback to a version whose run is lost too changes nothing', (t) => {
  const { sim, backup, version } = migrated();
  sim.deploy(version(3));
  sim.restore(backup);
  t.not(sim.deploy(version(2), { restores: 2 }), 'succeeded');
  t.regex(sim.status().failure?.message ?? '', /due in that version, too/);
  t.deepEqual(sim.status().changed, []);
});

test('holds: a service that shares its volume with the job waits, also through another step', (t) => {
  const version = (tag: number): ServiceSpec[] => [
    ...[database(), job(`migrate:${tag}`), job('seed:1', { after: 'migrate:completed' })],
    composed('web:1', { after: 'seed:completed', volume: 'data' }),
  ];
  const sim = new StackWithData(...version(1));
  const backup = sim.backUp();
  sim.deploy(version(2));
  sim.restore(backup);
  t.is(imagesOf(sim), 'db:1');
  t.like(verdictAfterMinute(sim, 'web'), { result: 'succeeded', slots: 0 });
  t.is(sim.deploy(version(2)), 'succeeded', sim.progress().summary);
  t.is(imagesOf(sim), 'db:1 web:1');
});

test('holds: a guessed database stops no service', (t) => {
  const { sim, backup } = migrated((image) => job(image, {}));
  sim.restore(backup);
  t.deepEqual([imagesOf(sim), sim.due()], ['cache:1 db:1 web:2', ['migrate']]);
});

test('holds: a restore by an earlier release stops no service', (t) => {
  const { sim } = migrated();
  const replacement: Replacement = { kind: 'restore', operationId: 1, atMs: sim.nowMs + 1, asOfMs: 1 };
  changeData(sim, (data) => ({ ...data, replacement }));
  sim.advance(60_000);
  t.deepEqual([imagesOf(sim), sim.due()], ['cache:1 db:1 web:2', ['migrate']]);
});

test('holds: restored managers repeat the job by themselves if the restored volume lacks its run', (t) => {
  const { sim, backup } = migrated();
  sim.commit(suspendingChanges(sim.view, sim.nowMs));
  sim.restore(backup);
  sim.advance(10_000);
  t.deepEqual([imagesOf(sim), sim.runs()], ['cache:1 db:1 web:2', 'migrate:1 migrate:2 migrate:2']);
});

test('holds: restored managers repeat the job if a node has a generation that they do not know', (t) => {
  const { sim } = migrated();
  sim.advance(1_000);
  sim.actsAs.set('migrate:2', 'long');
  const { nodeId, stamp } = sim.volume().data as Required<VolumeData>;
  const folder = { stamp: { ...stamp, generation: stamp.generation + 1 } };
  sim.commit([put({ ...sim.volume(), copies: [{ nodeId, asides: [], folder }] })]);
  sim.advance(10_000);
  t.is(imagesOf(sim), 'cache:1 db:1 migrate:2');
  t.regex(dueProblemOf(sim)?.cause ?? '', /managers were restored/);
  sim.actsAs.set('migrate:2', 'ends');
  sim.advance(10_000);
  t.is(imagesOf(sim), 'cache:1 db:1 web:2');
});

test('holds: a deployment goes on if a failover loses its run while the new version is observed', (t) => {
  const { sim, version } = migrated(STEPS.job, FAILS_OVER);
  sim.submit(version(3), { observeMs: 120_000 });
  sim.advance(5_000);
  sim.actsAs.set('migrate:3', 'long');
  sim.loseData();
  sim.advance(60_000);
  t.is(imagesOf(sim), 'cache:1 db:1 migrate:3');
  sim.actsAs.set('migrate:3', 'ends');
  t.is(sim.finish(), 'succeeded', sim.progress().summary);
  t.is(imagesOf(sim), 'cache:1 db:1 web:3');
});

test('holds: a deployment of other services repeats the job that a failover loses meanwhile', (t) => {
  const { sim, version } = migrated(STEPS.job, FAILS_OVER);
  sim.submit([...version(2).slice(0, -1), ...version(3).slice(-1)], { observeMs: 120_000 });
  sim.advance(5_000);
  sim.loseData();
  t.is(sim.finish(), 'succeeded', sim.progress().summary);
  t.deepEqual([imagesOf(sim), sim.runs()], ['cache:1 db:1 web:3', 'migrate:1 migrate:2 migrate:2']);
});
