import test from 'ava';
import { PREDEFINED_LABEL } from '#manager/leader/bootstrap.ts';
import { LEADER_LOOP_OPTS, LeaderLoop } from '#manager/leader/loop.ts';
import type { Controller } from '#manager/orchestrator/controller.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { FakeVersions, lead, quiet, service, tasks, WEB, web } from './leading.ts';
import { clusterRow, nodeRow } from './rows.ts';

/** A controller that counts its runs and returns the plan of `plan`. */
function counting(plan: Controller['plan'] = () => ({ changes: [] })): Controller & { runs: number } {
  return {
    runs: 0,
    name: 'counting',
    watches: ['service'],
    plan(view, context) {
      this.runs++;
      return plan(view, context);
    },
  };
}

test('leader loop: a service needs tasks, creates, allocates and assigns them in one entry', async (t) => {
  const led = await lead();
  t.deepEqual(
    tasks(led).map(({ status, nodeId }) => [status.state, nodeId as string]),
    [
      [TaskState.Assigned, 'a'],
      [TaskState.Assigned, 'a'],
    ],
  );
  t.is(led.opened.log.entries.length, 2);
  await led.stop();
});

test('leader loop: nothing has changed, runs no controller until the next change', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  await quiet();
  t.is(controller.runs, before);
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  t.is(controller.runs, before + 1);
  await led.stop();
});

test('leader loop: several entries are applied at once, reconciles them in one pass', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  const names = ['one', 'two', 'three', 'four'];
  await Promise.all(names.map((name) => led.opened.store.update({ changes: [service(name, 1)] })));
  await quiet();
  t.true(controller.runs - before <= 2, `${controller.runs - before} runs`);
  await led.stop();
});

test('leader loop: a table changed that no controller watches, runs no controller', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  await led.opened.store.update({ changes: [{ kind: 'putNode', node: nodeRow('b') }] });
  await quiet();
  t.is(controller.runs, before);
  await led.stop();
});

test('leader loop: a service changed, the scope is that service; a network changed, the scope is everything', async (t) => {
  const scopes: ('all' | readonly string[])[] = [];
  const controller = counting((_view, { scope }) => {
    scopes.push(scope === 'all' ? scope : [...scope.services]);
    return { changes: [] };
  });
  const led = await lead({ controllers: [{ ...controller, watches: ['service', 'network'] }] });
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  const [network] = led.opened.store.view().networks.all();
  await led.opened.store.update({ changes: [{ kind: 'delete', table: 'network', id: network?.id ?? '' }] });
  await quiet();
  t.deepEqual(scopes, ['all', [WEB], 'all']);
  await led.stop();
});

test('leader loop: a controller asks for a requeue time, runs the controllers then', async (t) => {
  const controller = counting((_view, { nowMs }) => ({
    changes: [],
    requeueAtMs: Math.ceil((nowMs + 1) / 5_000) * 5_000,
  }));
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  await led.opened.clock.advance(15_000);
  t.is(controller.runs, before + 3);
  await led.stop();
});

test('leader loop: a pass over one service follows, keeps the requeue time of the pass over everything', async (t) => {
  const controller = counting((_view, { nowMs, scope }) => {
    return { changes: [], ...(scope === 'all' ? { requeueAtMs: nowMs + 5_000 } : {}) };
  });
  const led = await lead({ controllers: [controller] });
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  const before = controller.runs;
  await led.opened.clock.advance(5_000);
  t.is(controller.runs, before + 1);
  await led.stop();
});

test('leader loop: nothing changes, reconciles everything once per resync interval', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller], resyncEveryMs: 60_000 });
  const before = controller.runs;
  await led.opened.clock.advance(180_000);
  t.is(controller.runs, before + 3);
  await led.stop();
});

test('leader loop: a node has applied a newer data plane, runs the controllers', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  led.network.report('a', 7);
  await quiet();
  t.is(controller.runs, before + 1);
  await led.stop();
});

test('leader loop: a controller throws, the others go on and it is run again later', async (t) => {
  let broken = true;
  const controller = counting(() => {
    if (broken) throw new Error('controller failure');
    return { changes: [] };
  });
  const led = await lead({ controllers: [controller, ...LEADER_LOOP_OPTS.controllers] });
  t.is(tasks(led).length, 2);
  const before = controller.runs;
  broken = false;
  await led.opened.clock.advance(5_000);
  t.true(controller.runs > before);
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  t.is(tasks(led).length, 3);
  await led.stop();
});

test('leader loop: a controller plans changes without end, stops after roundsMax and retries with backoff', async (t) => {
  let image = 0;
  const endless = counting(() => ({ changes: [web(1, `web:${++image}`)] }));
  const led = await lead({ controllers: [endless], roundsMax: 5 });
  const runs = endless.runs;
  await quiet();
  t.is(endless.runs, runs);
  await led.opened.clock.advance(5_000);
  t.true(endless.runs > runs);
  await led.stop();
});

test('leader loop: the manager stops leading, ends without another write and removes its subscriptions', async (t) => {
  const led = await lead();
  led.opened.log.hold();
  const written = led.opened.store.update({ changes: [web(9)] });
  await quiet();
  const stopped = led.stop();
  await led.opened.log.release();
  await Promise.all([written, stopped]);
  const entries = led.opened.log.entries.length;
  await led.opened.clock.advance(120_000);
  t.is(led.opened.log.entries.length, entries);
  t.is(tasks(led).length, 2);
  t.is(led.network.listeners, 0);
});

test('leader loop: the manager stops leading during a long plan, does not write the rest', async (t) => {
  let writes = 0;
  const led = await lead({}, [web(1_500)], async (_opened, leading) => {
    writes++;
    leading.abort(new Error('the manager stops leading'));
  });
  await led.stop();
  t.is(writes, 1);
});

test('leader loop: the read barrier fails, retries it before the first pass', async (t) => {
  const opened = await openTestStoreWith([
    { kind: 'putCluster', cluster: clusterRow() },
    { kind: 'putNode', node: nodeRow('a') },
    web(2),
  ]);
  opened.log.loseLeadership();
  const { store, clock } = opened;
  const modules = { store, network: new FakeVersions(), clock, random: seededRandom(1), log: nullLog };
  const leading = new AbortController();
  const ended = new LeaderLoop(LEADER_LOOP_OPTS, modules).run(leading.signal);
  await clock.advance(1_000);
  t.is(store.view().tasks.size, 0);
  opened.log.lead();
  await clock.advance(10_000);
  t.is(store.view().tasks.size, 2);
  leading.abort();
  await ended;
});

test('leader loop: a plan is too long for one entry, commits it in several', async (t) => {
  const led = await lead({}, [web(1_500)]);
  for (let turns = 0; turns < 20; turns++) await quiet();
  t.is(tasks(led).length, 1_500);
  t.true(tasks(led).every(({ status }) => status.state === TaskState.Assigned));
  t.is(new Set(tasks(led).map(({ version }) => version)).size, 6, 'each entry has 250 tasks');
  await led.stop();
});

test('leader loop: a stored service has more replicas than allowed, creates no tasks until it is scaled down', async (t) => {
  const led = await lead({}, [web(100_000_000), service('db', 2)]);
  t.is(tasks(led).length, 0);
  t.is(led.opened.store.view().tasks.size, 2, 'other services get their tasks');
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  t.is(tasks(led).length, 3);
  await led.stop();
});

test('leader loop: more than tasksMax tasks of a service must be read, lets the event loop run between controllers', async (t) => {
  let turns = 0;
  let turnsOfPlan = 0;
  const first = counting(() => {
    turnsOfPlan = turns;
    return { changes: [] };
  });
  const longest: number[] = [];
  const last = counting(() => {
    longest.push(turns - turnsOfPlan);
    return { changes: [] };
  });
  const controllers = [first, ...LEADER_LOOP_OPTS.controllers, last];
  const led = await lead({ controllers, tasksMax: 50 }, [web(60)]);
  const count = (): void => {
    turns++;
    if (turns < 1_000) setImmediate(count);
  };
  count();
  await led.opened.store.update({ changes: [web(59)] });
  for (let waits = 0; waits < 30; waits++) await quiet();
  t.is(tasks(led).filter(({ desired }) => desired === TaskState.Running).length, 59);
  t.true(Math.max(...longest) >= LEADER_LOOP_OPTS.controllers.length, `${longest}`);
  await led.stop();
});

test('leader loop: the cluster is too large for one pass, reconciles it in parts with the same result', async (t) => {
  const names = Array.from({ length: 12 }, (_, number) => `s${number}`);
  const sizes: number[] = [];
  const counter = counting((_view, { scope }) => {
    sizes.push(scope === 'all' ? -1 : scope.services.size);
    return { changes: [] };
  });
  const controllers = [...LEADER_LOOP_OPTS.controllers, counter];
  const made = names.map((name) => service(name, 3));
  const led = await lead({ controllers, tasksMax: 7, nodesMax: 1, changesMax: 5 }, made);
  for (let turns = 0; turns < 20; turns++) await quiet();
  const { tasks: all } = led.opened.store.view();
  t.is(all.size, 36);
  t.is(all.countByState().get(TaskState.Assigned), 36);
  t.true(
    sizes.every((size) => size >= 0 && size <= 7),
    `${sizes}`,
  );
  await led.opened.clock.advance(LEADER_LOOP_OPTS.resyncEveryMs);
  await led.opened.store.update({ changes: [service('s3', 1), { kind: 'delete', table: 'node', id: 'a' }] });
  for (let turns = 0; turns < 20; turns++) await quiet();
  t.is(all.size, 36);
  const now = led.opened.store.view().tasks;
  t.is(now.unsettled(TaskState.Assigned).length, 0);
  t.is(now.byNode('a' as NodeId).filter(({ status }) => status.state !== TaskState.Orphaned).length, 0);
  await led.stop();
});

test('leader loop: only status details of a running task change, runs no controller', async (t) => {
  const controller = Object.assign(counting(), { watches: ['task'] });
  const led = await lead({ controllers: [controller as Controller] }, [
    web(1),
    { kind: 'createTask', serviceId: WEB, slot: 1, desired: TaskState.Running },
  ]);
  const [task] = tasks(led);
  const report = async (state: TaskState, pid: number): Promise<void> => {
    const status = { state, atMs: pid, message: 'started', container: { id: 'c', pid } };
    const taskId = task?.id as TaskId;
    await led.opened.store.update({ changes: [{ kind: 'setTaskStatus', taskId, status }] });
    await quiet();
  };
  let runs = 0;
  const newRuns = (): number => controller.runs - runs;
  await report(TaskState.Running, 1);
  runs = controller.runs;
  await report(TaskState.Running, 2);
  t.is(newRuns(), 0);
  await report(TaskState.Failed, 3);
  t.true(newRuns() > 0);
  await led.stop();
});

test('bootstrap: a cluster is new, has the ingress network and the predefined ones of Docker', async (t) => {
  const led = await lead();
  const networks = [...led.opened.store.view().networks.all()];
  const about = networks.map(({ spec, vni, ipam }) => [spec.name, spec.driver, vni, ipam?.[0]?.subnet]);
  t.deepEqual(about.sort(), [
    ['bridge', 'bridge', undefined, undefined],
    ['host', 'host', undefined, undefined],
    ['ingress', 'overlay', 4097, '10.0.0.0/24'],
    ['none', 'null', undefined, undefined],
  ]);
  t.deepEqual(
    networks
      .filter(({ spec }) => spec.labels?.[PREDEFINED_LABEL] === 'true')
      .map(({ spec }) => spec.name)
      .sort(),
    ['bridge', 'host', 'none'],
  );
  await led.stop();
});
