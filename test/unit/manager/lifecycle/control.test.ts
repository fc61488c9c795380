import test from 'ava';
import { rolloutView } from '#manager/api/revisions/revisions.ts';
import { Lifecycle } from '#manager/lifecycle/control.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { nextBackupAtMs } from '#manager/orchestrator/volumes/operations/backup-schedule.ts';
import { put } from '#manager/orchestrator/volumes/operations/operation.ts';
import type { Update } from '#manager/store/changes.ts';
import type { LifecycleVerb, LifecycleView } from '#proto/api/services.ts';
import { nullLog } from '#proto/base/log.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { operationOn } from '#test/support/volume-rows.ts';
import { ControlledStack } from '../deployments/history/controlled-stack.ts';
import { JOB } from '../orchestrator/updates/deployed-stack.ts';

const HOUR_MS = 3_600_000;
const THREE = { mode: { kind: 'replicated', replicas: 3 } } as const;
const NO_RESTART = { task: { container: { image: '' }, restart: { condition: 'none' } } } as const;

class Shop extends ControlledStack {
  constructor(web: Partial<ServiceSpec> = THREE) {
    super();
    this.fields['web'] = web;
    this.shoalDeploy('web:1');
  }

  async send(
    verb: LifecycleVerb,
    { runMs = 30_000, isForced = false, name = 'web' } = {},
  ): Promise<LifecycleView> {
    const { sim } = this;
    const update = async ({ changes }: Update): Promise<number> => {
      sim.commit(changes);
      return sim.view.version;
    };
    const reply = await new Lifecycle({
      store: { view: () => sim.view, draft: () => sim.draft(), update },
      clock: { wallMs: () => sim.nowMs, timer: () => () => undefined },
      images: { resolve: () => Promise.reject(new Error('no registry')) },
      log: nullLog,
    }).change(verb, `shop_${name}`, { isForced, signal: new AbortController().signal });
    sim.advance(runMs);
    return reply;
  }

  get tasksMade(): number {
    return this.service('web').tasksMade;
  }

  get result(): string | undefined {
    return rolloutView(this.sim.view, this.service('web'), new URLSearchParams(), this.sim).Result;
  }

  get problems(): string[] {
    return findProblems({ view: this.sim.view, nowMs: this.sim.nowMs }).map(({ summary }) => summary);
  }

  end(state: typeof TaskState.Failed | typeof TaskState.Complete): void {
    for (const task of this.sim.running(this.service('web').id)) this.sim.report(task, { state });
    this.sim.advance(1_000);
  }
}

function mounting(mount: Partial<Mount>): Partial<ServiceSpec> {
  return { task: { container: { image: '', mounts: [{ type: 'volume', target: '/data', ...mount }] } } };
}

const KINDS = {
  replicas: THREE,
  'a global service': { mode: { kind: 'global' } },
  'replicas with volumes': { ...THREE, ...mounting({ source: 'data-{{.Task.Slot}}' }) },
} as const;
for (const [kind, spec] of Object.entries(KINDS))
  test(`two stops of ${kind} raise no problem, and a start under a new leader brings all tasks back`, async (t) => {
    const shop = new Shop(spec);
    const [running, { problems, history }] = [shop.running('web'), shop];
    await shop.send('stop');
    await shop.send('stop', { runMs: HOUR_MS });
    t.deepEqual([shop.running('web'), shop.problems], [[], problems]);
    shop.sim.changeLeader();
    await shop.send('start');
    t.true(running.length > 1);
    t.deepEqual([shop.running('web'), shop.history], [running, history]);
  });

test('a stopped cron job begins no run, and a start repeats no missed one', async (t) => {
  const shop = new Shop({ ...JOB, labels: { 'shoal.schedule': '30 * * * *' } });
  await shop.send('stop', { runMs: 3 * HOUR_MS });
  await shop.send('start');
  t.is(shop.tasksMade, 0);
  shop.sim.advance(HOUR_MS);
  t.is(shop.tasksMade, 1);
});

test('an update of a stopped service takes effect at its start', async (t) => {
  const shop = new Shop({});
  await shop.send('stop');
  await shop.updateByHand('web:2');
  shop.sim.advance(HOUR_MS);
  t.deepEqual(shop.running('web'), []);
  await shop.send('start');
  t.deepEqual([shop.running('web'), shop.result], [['web:2'], 'succeeded']);
});

test('a rollback of a stopped service takes effect at its start', async (t) => {
  const shop = new Shop({});
  shop.shoalDeploy('web:2');
  await shop.send('stop');
  await shop.rollBack();
  t.deepEqual(shop.running('web'), []);
  await shop.send('start');
  t.deepEqual(shop.running('web'), ['web:1']);
});

test('a repeated restart replaces each task once, without canaries or a new deployment', async (t) => {
  const shop = new Shop({ ...THREE, labels: { 'shoal.update.canary': '1' } });
  const { history } = shop;
  await shop.send('restart', { runMs: 100 });
  await shop.send('restart');
  t.deepEqual([shop.tasksMade, shop.result, shop.history], [6, 'succeeded', history]);
});

test('a service that was stopped during a restart starts much later', async (t) => {
  const shop = new Shop();
  await shop.send('restart', { runMs: 100 });
  await shop.send('stop', { runMs: HOUR_MS });
  t.deepEqual(shop.problems, []);
  await shop.send('start');
  t.deepEqual([shop.running('web').length, shop.result], [3, 'succeeded']);
});

test('a failed restart keeps the other replicas, and can be repeated', async (t) => {
  const shop = new Shop();
  const { outcome } = shop.sim;
  shop.sim.outcome = (_task, _spec, step) => (step === 'start' ? 'fails' : 'works');
  await shop.send('restart');
  t.deepEqual([shop.running('web').length, shop.result], [2, 'failed']);
  shop.sim.outcome = outcome;
  await shop.send('restart');
  t.deepEqual([shop.running('web').length, shop.result], [3, 'succeeded']);
});

test('a start repeats a crashed task, and no command repeats a completed one', async (t) => {
  const shop = new Shop(NO_RESTART);
  shop.end(TaskState.Failed);
  await shop.send('start');
  t.deepEqual(shop.running('web'), ['web:1']);
  shop.end(TaskState.Complete);
  for (const verb of ['restart', 'stop', 'start'] as const) t.is((await shop.send(verb)).Action, 'none');
  t.regex(JSON.stringify(await shop.send('start')), /docker service update --force shop_web/);
  t.is(shop.tasksMade, 2);
});

test('a paused update is not continued by a restart, and a deployment is not disturbed', async (t) => {
  const shop = new Shop();
  await shop.updateByHand('web:bad');
  await t.throwsAsync(shop.send('restart', { isForced: true }), { message: /update is paused/ });
  shop.shoalDeploy('web:2', 100);
  await t.throwsAsync(shop.send('stop'), { message: /during deployment 3/ });
});

test('an anonymous volume is lost only by force', async (t) => {
  const shop = new Shop(mounting({}));
  await t.throwsAsync(shop.send('restart'), { message: /anonymous volume at \/data/ });
  await shop.send('stop', { isForced: true });
  t.deepEqual(shop.running('web'), []);
});

test('a database is not stopped in its first start', async (t) => {
  const shop = new Shop();
  shop.sim.outcome = (_task, _spec, step) => (step === 'start' ? 'hangs' : 'works');
  shop.write('db', 'db:1', { ...mounting({ source: 'data' }), labels: { 'shoal.lifecycle': 'compose' } });
  shop.sim.advance(1_000);
  for (const task of shop.sim.tasks(shop.service('db').id))
    shop.sim.report(task, { state: TaskState.Starting });
  await t.throwsAsync(shop.send('stop', { name: 'db' }), { message: /initialising/ });
});

const IN_WEB = { 'shoal.join.service': 'shop_web' };

test('a service is not stopped or restarted during a first start in its namespaces', async (t) => {
  const shop = new Shop();
  shop.sim.outcome = (_task, _spec, step) => (step === 'start' ? 'hangs' : 'works');
  const labels = { ...IN_WEB, 'shoal.lifecycle': 'compose' };
  shop.write('db', 'db:1', { ...mounting({ source: 'data' }), labels });
  shop.sim.advance(1_000);
  for (const task of shop.sim.tasks(shop.service('db').id))
    shop.sim.report(task, { state: TaskState.Starting });
  for (const verb of ['stop', 'restart'] as const)
    await t.throwsAsync(shop.send(verb), { message: /shop_db runs in its namespaces.*initialising/ });
  t.is(shop.service('db').tasksMade, 1);
});

test('an anonymous volume of a service in its namespaces is lost only by force, and the plan names that service', async (t) => {
  const shop = new Shop();
  shop.write('cache', 'cache:1', { ...mounting({}), labels: IN_WEB });
  shop.sim.advance(30_000);
  await t.throwsAsync(shop.send('restart'), { message: /shop_cache runs in its namespaces/ });
  const { Notes } = await shop.send('stop', { isForced: true });
  t.true(Notes.includes('service shop_cache runs in its namespaces, and is down until the start'));
  t.deepEqual(shop.running('cache'), []);
});

for (const kind of ['restore', 'backup'] as const)
  test(`a service is not stopped during a ${kind} by a command in its namespaces`, async (t) => {
    const shop = new Shop();
    const volume = { labels: { 'shoal.backup.command': 'dump' } };
    shop.write('db', 'db:1', { ...mounting({ source: 'data', volume }), labels: IN_WEB });
    shop.sim.advance(30_000);
    for (const row of shop.sim.view.volumes.all())
      shop.sim.commit([put({ ...row, operation: operationOn(row.data?.nodeId ?? '', { kind }) })]);
    const message = new RegExp(`shop_db runs in its namespaces.*a ${kind} of volume data is in progress`);
    await t.throwsAsync(shop.send('stop'), { message });
  });

test('a dump that is due during a stop is made five minutes after the start', async (t) => {
  const labels = { 'shoal.backup.command': 'dump', 'shoal.backup.schedule': '30 * * * *' };
  const shop = new Shop(mounting({ source: 'data', volume: { labels } }));
  const { sim } = shop;
  for (const row of sim.view.volumes.all())
    if (row.data) sim.commit([put({ ...row, data: { ...row.data, state: 'ready' } })]);
  sim.advance(1_000);
  await shop.send('stop', { runMs: 3 * HOUR_MS });
  await shop.send('start', { runMs: 60_000 });
  const volume = sim.view.volumes.get('data');
  t.deepEqual(volume?.outcomes, []);
  t.is(volume && nextBackupAtMs(sim.view, volume), sim.nowMs + 4 * 60_000);
});
