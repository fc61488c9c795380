import test from 'ava';
import { RECONCILE_OPTS } from '#manager/deployments/controllers.ts';
import type { Controller } from '#manager/orchestrator/controller.ts';
import type { Change, ChangeOf } from '#manager/store/changes.ts';
import { assert } from '#proto/base/assert.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';
import { type Led, lead, quiet, service } from './leading.ts';
import { nodeRow } from './rows.ts';

const NODES = Array.from({ length: 99 }, (_, at): Change => ({ kind: 'putNode', node: nodeRow(`n${at}`) }));
const SERVICES = ['web', 'db', 'cache', 'queue'].map((name) => service(name, 100));

function availability(value: 'active' | 'drain'): Change {
  return { kind: 'setNodeSpec', nodeId: 'a' as NodeId, spec: { role: 'worker', availability: value } };
}

/** Writes changes, and returns the number of log entries that the leader writes because of them. */
async function entriesAfter({ opened }: Led, ...changes: Change[]): Promise<number> {
  const version = await opened.store.update({ changes });
  for (let turns = 0; turns < 10; turns++) await quiet();
  return opened.store.view().version - version;
}

const LOSS: Change = { kind: 'setNodeStatus', nodeId: 'a' as NodeId, status: { state: 'down' } };

/** Adds services to a running cluster and loses node `a` while they start. Returns the passes until its tasks are replaced. */
async function passesToReplace(running: readonly Change[], starting: readonly Change[]): Promise<number> {
  const controllers = [...RECONCILE_OPTS.controllers];
  const led = await lead({ controllers }, [...NODES, ...running]);
  await entriesAfter(led);
  const { store } = led.opened;
  await store.update({ changes: starting });
  await settlePromises();
  await store.update({ changes: [LOSS] });
  const lost = store.view().tasks.byNode('a' as NodeId);
  assert(lost.length >= running.length, 'every running service has a task on the node');
  const hasSuccessor = ({ serviceId, slot, nodeId }: Task): boolean =>
    store
      .view()
      .tasks.lazyByService(serviceId)
      .some((other) => other.slot === slot && other.state === TaskState.Assigned && other.nodeId !== nodeId);
  const versions = new Set<number>();
  controllers.push({
    name: 'counting',
    plan({ version }) {
      if (!lost.every(hasSuccessor)) versions.add(version);
      return { changes: [] };
    },
  });
  for (let turns = 0; turns < 20 && !lost.every(hasSuccessor); turns++) await settlePromises();
  await led.stop();
  return lost.every(hasSuccessor) ? versions.size : Number.POSITIVE_INFINITY;
}

test('large cluster: when a node is lost while 1,000 services start 100,000 tasks, the next pass replaces its tasks', async (t) => {
  const starting = Array.from({ length: 1_000 }, (_, at) => service(`new-${at}`, 100));
  t.is(await passesToReplace(SERVICES, starting), 1);
});

test('large cluster: when a node is lost while its own services grow to 20,000 tasks, one pass for the node and one for each service replace its tasks', async (t) => {
  const growing = ['web', 'db', 'cache', 'queue'].map((name) => service(name, 20_000));
  t.is(await passesToReplace(SERVICES, growing), 1 + growing.length);
});

test('large cluster: when many tasks wait for a node, each pass serves one service, and then no pass follows', async (t) => {
  const changedInPass: number[] = [];
  const last: Controller = {
    name: 'last',
    plan(draft) {
      changedInPass.push(draft.tasks.drafted().length);
      return { changes: [] };
    },
  };
  const controllers = [...RECONCILE_OPTS.controllers, last];
  const led = await lead({ controllers, tasksMax: 150 }, [availability('drain'), ...SERVICES]);
  t.teardown(led.stop);
  await entriesAfter(led);
  const passes = changedInPass.length;
  await quiet();
  t.is(changedInPass.length, passes);
  await entriesAfter(led, availability('active'));
  t.is(led.opened.store.view().tasks.countByState().get(TaskState.Assigned), 400);
  t.is(Math.max(...changedInPass), 100);
});

test('large cluster: when many tasks wait for their release, each pass releases those of one service', async (t) => {
  const ports = [{ protocol: 'tcp', targetPort: 80, publishMode: 'ingress' }] as const;
  const published = SERVICES.map((change): Change => {
    const { id, spec } = (change as ChangeOf<'putService'>).service;
    return { kind: 'putService', service: { id, spec: { ...spec, endpoint: { ports } } } };
  });
  const led = await lead({ tasksMax: 150 }, published);
  t.teardown(led.stop);
  const { store } = led.opened;
  await entriesAfter(led);
  const status = { state: TaskState.Running, atMs: 1, message: 'started' };
  const tasks = [...store.view().tasks.all()];
  await entriesAfter(led, ...tasks.map(({ id }): Change => ({ kind: 'setTaskStatus', taskId: id, status })));
  const services = [...store.view().services.all()];
  await entriesAfter(led, ...services.map(({ id }): Change => ({ kind: 'delete', table: 'service', id })));
  const released: number[] = [];
  store.subscribe(({ events }) => void released.push(events.length));
  led.network.report('a', store.view().version);
  for (let turns = 0; turns < 10; turns++) await quiet();
  t.deepEqual(released, [100, 100, 100, 100]);
  t.true([...store.view().tasks.all()].every((task) => task.released));
});
