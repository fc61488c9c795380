import test from 'ava';
import { RECONCILE_OPTS } from '#manager/deployments/controllers.ts';
import { LeaderLoop } from '#manager/leader/loop.ts';
import type { Controller } from '#manager/orchestrator/controller.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeId, SecretOrConfigId, TaskId } from '#proto/types/ids.ts';
import { PREDEFINED_LABEL } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { lead, quiet, service, tasks, WEB, web } from './leading.ts';
import { clusterRow, nodeRow } from './rows.ts';

/** A controller that counts its runs and returns the plan of `plan`. */
function counting(plan: Controller['plan'] = () => ({ changes: [] })): Controller & { runs: number } {
  return {
    runs: 0,
    name: 'counting',
    plan(view, context) {
      this.runs++;
      return plan(view, context);
    },
  };
}

test('leader loop: when a service needs tasks, the loop creates, allocates and assigns them in one entry', async (t) => {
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

test('leader loop: when nothing has changed, the loop runs no controller until the next change', async (t) => {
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

test('leader loop: when several entries are applied at once, the loop reconciles them in one pass', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  const names = ['one', 'two', 'three', 'four'];
  await Promise.all(names.map((name) => led.opened.store.update({ changes: [service(name, 1)] })));
  await quiet();
  t.true(controller.runs - before <= 2, `${controller.runs - before} runs`);
  await led.stop();
});

test('leader loop: when a secret or config changed, the loop runs no controller', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  const config = { id: 'config' as SecretOrConfigId, spec: { name: 'config', data: new Uint8Array(1) } };
  await led.opened.store.update({ changes: [{ kind: 'putConfig', config }] });
  await quiet();
  t.is(controller.runs, before);
  await led.stop();
});

test('leader loop: a changed service is reconciled alone, a changed network with the whole cluster', async (t) => {
  const scopes: string[][] = [];
  const controller = counting((_view, { scope }) => {
    scopes.push([...scope.services, ...scope.nodes]);
    return { changes: [] };
  });
  const led = await lead({ controllers: [controller] });
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  const [network] = led.opened.store.view().networks.all();
  await led.opened.store.update({ changes: [{ kind: 'delete', table: 'network', id: network?.id ?? '' }] });
  await quiet();
  t.deepEqual(scopes, [[WEB, 'a'], [WEB], [WEB, 'a']]);
  await led.stop();
});

test('leader loop: when a controller asks for a requeue time, the loop runs the controllers then', async (t) => {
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

test('leader loop: when a pass over one service follows, the loop keeps the requeue time of a node', async (t) => {
  const controller = counting((_view, { nowMs, scope }) => {
    return { changes: [], ...(scope.nodes.size > 0 ? { requeueAtMs: nowMs + 5_000 } : {}) };
  });
  const led = await lead({ controllers: [controller] });
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  const before = controller.runs;
  await led.opened.clock.advance(5_000);
  t.is(controller.runs, before + 1);
  await led.stop();
});

test('leader loop: when nothing changes, the loop reconciles everything once per resync interval', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  await led.opened.clock.advance(180_000);
  t.is(controller.runs, before + 3);
  await led.stop();
});

test('leader loop: when a node has applied a newer data plane and no task waits for it, the loop runs no controller', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] });
  const before = controller.runs;
  led.network.report('a', 7);
  await quiet();
  t.is(controller.runs, before);
  await led.stop();
});

test('leader loop: records the duration of each pass', async (t) => {
  const controller = counting();
  const observed: string[] = [];
  const histogram = (name: string) => ({ observe: () => void observed.push(name) });
  const led = await lead({ controllers: [controller], metrics: { ...nullMetrics, histogram } });
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  t.is(controller.runs, 2);
  t.deepEqual(observed, ['shoal_reconcile_pass_seconds', 'shoal_reconcile_pass_seconds']);
  await led.stop();
});

test('leader loop: when a controller throws, the others go on and it is run again later', async (t) => {
  let broken = true;
  const controller = counting(() => {
    if (broken) throw new Error('controller failure');
    return { changes: [] };
  });
  const led = await lead({ controllers: [controller, ...RECONCILE_OPTS.controllers] });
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

test('leader loop: when a controller plans changes without end, the loop ends the pass and retries with backoff', async (t) => {
  const endless = counting(() => ({
    changes: [{ kind: 'createTask', serviceId: WEB, slot: 1, desired: TaskState.Running }],
  }));
  const led = await lead({ controllers: [endless] });
  const runs = endless.runs;
  await quiet();
  t.is(endless.runs, runs);
  await led.opened.clock.advance(5_000);
  t.true(endless.runs > runs);
  await led.stop();
});

test('leader loop: when the manager stops leading, the loop ends without another write and removes its subscriptions', async (t) => {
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

test('leader loop: when the manager stops leading during a long plan, the loop does not write the rest', async (t) => {
  let writes = 0;
  const led = await lead({ changesMax: 1_500 }, [web(1_500)], async (_opened, leading) => {
    writes++;
    leading.abort(new Error('the manager stops leading'));
  });
  await led.stop();
  t.is(writes, 1);
});

test('leader loop: when the read barrier fails, the loop retries it before the first pass', async (t) => {
  const opened = await openTestStoreWith([
    { kind: 'putCluster', cluster: clusterRow() },
    { kind: 'putNode', node: nodeRow('a') },
    web(2),
  ]);
  opened.log.loseLeadership();
  const { store, clock } = opened;
  const modules = { store, inputs: [], clock, random: seededRandom(1), log: nullLog, metrics: nullMetrics };
  const leading = new AbortController();
  const ended = new LeaderLoop(RECONCILE_OPTS, modules).run(leading.signal);
  await clock.advance(1_000);
  t.is(store.view().tasks.size, 0);
  opened.log.lead();
  await clock.advance(10_000);
  t.is(store.view().tasks.size, 2);
  leading.abort();
  await ended;
});

test('leader loop: when a service needs more than changesMax tasks, each entry creates and assigns that many', async (t) => {
  const led = await lead({}, [web(1_500)]);
  for (let turns = 0; turns < 20; turns++) await quiet();
  t.is(tasks(led).length, 1_500);
  t.true(tasks(led).every(({ status }) => status.state === TaskState.Assigned));
  t.is(new Set(tasks(led).map(({ version }) => version)).size, 3);
  await led.stop();
});

test('leader loop: when a stored service has more replicas than allowed, the loop creates no tasks until it is scaled down', async (t) => {
  const led = await lead({}, [web(100_000_000), service('db', 2)]);
  t.is(tasks(led).length, 0);
  t.is(led.opened.store.view().tasks.size, 2, 'other services get their tasks');
  await led.opened.store.update({ changes: [web(3)] });
  await quiet();
  t.is(tasks(led).length, 3);
  await led.stop();
});

test('leader loop: when several passes are due, the loop lets the event loop run between them', async (t) => {
  let hasRun = true;
  const controller = counting(() => {
    t.true(hasRun);
    hasRun = false;
    setImmediate(() => {
      hasRun = true;
    });
    return { changes: [] };
  });
  const led = await lead({ controllers: [controller], tasksMax: 1 }, [web(2), service('db', 2)]);
  t.is(controller.runs, 3);
  await led.stop();
});

test('leader loop: when the cluster is too large for one pass, the loop reconciles it in several with the same result', async (t) => {
  const names = Array.from({ length: 12 }, (_, number) => `s${number}`);
  const sizes: number[] = [];
  const counter = counting((_view, { scope }) => {
    sizes.push(scope.services.size);
    return { changes: [] };
  });
  const controllers = [...RECONCILE_OPTS.controllers, counter];
  const made = names.map((name) => service(name, 3));
  const led = await lead({ controllers, tasksMax: 7, changesMax: 5 }, made);
  for (let turns = 0; turns < 20; turns++) await quiet();
  const { tasks: all } = led.opened.store.view();
  t.is(all.size, 36);
  t.is(all.countByState().get(TaskState.Assigned), 36);
  t.true(
    sizes.every((size) => size <= 2),
    `${sizes}`,
  );
  await led.opened.clock.advance(60_000);
  await led.opened.store.update({ changes: [service('s3', 1), { kind: 'delete', table: 'node', id: 'a' }] });
  for (let turns = 0; turns < 20; turns++) await quiet();
  t.is(all.size, 36);
  const now = led.opened.store.view().tasks;
  t.is(now.countByState().get(TaskState.Assigned), undefined);
  t.is(now.byNode('a' as NodeId).filter(({ status }) => status.state !== TaskState.Orphaned).length, 0);
  await led.stop();
});

test('leader loop: when only status details of a running task change, the loop runs no controller', async (t) => {
  const controller = counting();
  const led = await lead({ controllers: [controller] }, [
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

test('bootstrap: when a cluster is new, it has the ingress network and the predefined ones of Docker', async (t) => {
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
