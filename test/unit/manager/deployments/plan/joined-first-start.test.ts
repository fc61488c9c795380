import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, db, MINUTE_MS, running, Stack } from './compose-stack.ts';
import type { Parts } from './simulated-stack.ts';

/* A first start in the namespaces of another service. */

const inside = (host: string, labels = {}): Parts => ({
  after: host,
  labels: { 'shoal.join.service': host, ...labels },
});
const JOINERS = {
  directly: [db(1, inside('vpn'))],
  'through another service': [app('proxy:1', inside('vpn')), db(1, inside('proxy'))],
};

/** Returns a stack whose deployment has failed, and whose `db` still imports. */
function importing(joiners = JOINERS.directly): Stack {
  const sim = running(app('vpn:1'));
  sim.actsAs.set('db:1', 'stuck');
  sim.deploy([app('vpn:1'), ...joiners]);
  return sim;
}

function crashOften(sim: Stack): void {
  for (let count = 0; count < 10; count++) {
    sim.crash('vpn');
    sim.advance(10 * MINUTE_MS);
  }
}

for (const [how, joiners] of Object.entries(JOINERS)) {
  test(`joined ${how}: it outlives the crashes of its host, and then joins the new one`, (t) => {
    const sim = importing(joiners);
    const { id } = sim.task('db');
    crashOften(sim);
    t.is(sim.task('db').id, id);
    sim.actsAs.clear();
    sim.advance(MINUTE_MS);
    t.is(typeof sim.view.tasks.get(id)?.status.startedAtMs, 'number');
    t.is(sim.task('db').joinedTaskId, sim.task(joiners.length > 1 ? 'proxy' : 'vpn').id);
    t.is(sim.tasksOf('vpn').length, 6);
  });

  test(`joined ${how}: a change of the crashed host replaces it, because it may need that change`, (t) => {
    const sim = importing(joiners);
    const { id } = sim.task('db');
    crashOften(sim);
    sim.submit([app('vpn:2'), ...joiners]);
    sim.advance(MINUTE_MS);
    t.not(sim.task('db').id, id);
  });

  test(`joined ${how}: the rollback of a deployment leaves its changed host`, (t) => {
    const sim = running(app('vpn:1'));
    sim.actsAs.set('db:1', 'stuck');
    t.is(sim.deploy([app('vpn:2'), ...joiners]), 'failed');
    t.is(sim.imageOf(sim.task('vpn')), 'vpn:2');
    t.regex(sim.status().goingBackError ?? '', /shop_db runs in its namespaces/);
    t.like(sim.tasksOf('db'), [{ desired: TaskState.Running }, undefined]);
  });
}

test('it outlives a new host that fails, and that the rollback removes', (t) => {
  const sim = new Stack();
  sim.actsAs.set('db:1', 'stuck');
  const stack = [app('vpn:1'), ...JOINERS.directly];
  sim.submit(stack);
  sim.settle();
  const { id } = sim.task('db');
  sim.actsAs.set('vpn:1', 'bad');
  sim.crash('vpn');
  t.is(sim.finish(), 'rolled-back');
  t.deepEqual([sim.specs(), sim.task('db').id], ['db:1', id]);
  sim.actsAs.clear();
  t.is(sim.deploy(stack), 'succeeded');
  t.is(typeof sim.view.tasks.get(id)?.status.startedAtMs, 'number');
  t.is(sim.task('db').joinedTaskId, sim.task('vpn').id);
});

test("the host's own update pauses instead of rolling back", (t) => {
  const sim = importing();
  const update = { failureAction: 'rollback', monitorNs: 300e9 } as const;
  sim.commit([{ kind: 'putService', service: { id: sim.idOf('vpn'), spec: app('vpn:2', { update }) } }]);
  sim.advance(MINUTE_MS);
  const { id } = sim.task('db');
  sim.crash('vpn');
  sim.advance(MINUTE_MS);
  t.regex(sim.get(sim.idOf('vpn')).update?.message ?? '', /not rolled back: task shop_db.1 may still/);
  t.is(sim.task('db').id, id);
});

test('status names the lost network and the way out', (t) => {
  const sim = importing();
  sim.report(sim.task('db'), { state: TaskState.Starting, container: { id: 'c', pid: 7 } });
  sim.turnUnhealthy('db');
  sim.crash('vpn');
  sim.advance(MINUTE_MS);
  const problem = findProblems({ view: sim.view, nowMs: sim.nowMs }).find(({ kind }) => kind === 'unhealthy');
  t.regex(problem?.cause ?? '', /only localhost.*"shoal restart shop_db --force"/);
});

test('a task that has missed its host, or shares its processes, is replaced with it', (t) => {
  const missed = importing();
  missed.report(missed.task('db'), { state: TaskState.Starting, error: 'waits', container: { id: 'c' } });
  const withPid = importing([db(1, inside('vpn', { 'shoal.join.namespaces': 'network,pid' }))]);
  for (const sim of [missed, withPid]) {
    sim.crash('vpn');
    sim.advance(MINUTE_MS);
    t.is(sim.task('db').joinedTaskId, sim.task('vpn').id);
  }
});

test('if it is unhealthy before its new host can be expected to answer, the deployment waits until its deadline', (t) => {
  const sim = new Stack();
  sim.submit([app('vpn:1'), db('stuck', inside('vpn'))]);
  sim.turnUnhealthy('db');
  t.is(sim.finish(), 'rolled-back');
  t.is(sim.seconds(), 600);
});
