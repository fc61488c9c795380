import test from 'ava';
import { isMassChange } from '#manager/dispatcher/gathering.ts';
import { LEADER_LOOP_OPTS } from '#manager/leader/loop.ts';
import { workOf } from '#manager/leader/work.ts';
import type { Controller } from '#manager/orchestrator/controller.ts';
import type { Change, ChangeOf } from '#manager/store/changes.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { type Led, lead, quiet, service, WEB, web } from './leading.ts';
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

test('large cluster: a node is lost, its tasks of several large services are replaced in one entry', async (t) => {
  const led = await lead({ tasksMax: 50 }, [...NODES, ...SERVICES]);
  t.teardown(led.stop);
  await entriesAfter(led);
  t.is(
    await entriesAfter(led, { kind: 'setNodeStatus', nodeId: 'a' as NodeId, status: { state: 'down' } }),
    1,
  );
  t.is(led.opened.store.view().tasks.countByState().get(TaskState.Assigned), 404);
});

test('large cluster: the work of a service counts its steady slots only if controllers read them', async (t) => {
  const led = await lead({}, [...NODES, web(100)]);
  await entriesAfter(led);
  await led.stop();
  const workAfter = (change: Change): number => {
    const draft = led.opened.store.draft();
    draft.apply(change);
    return Math.floor(workOf(draft, WEB));
  };
  t.deepEqual(
    [web(101), web(99), web(100, 'web:2'), availability('drain')].map(workAfter),
    [4, 100, 100, 100],
  );
});

test('large cluster: many tasks wait for a node, each pass serves one service, and then the loop rests', async (t) => {
  const changedInPass: number[] = [];
  const last: Controller = {
    name: 'last',
    watches: [],
    plan(draft) {
      changedInPass.push(draft.tasks.drafted().length);
      return { changes: [] };
    },
  };
  const controllers = [...LEADER_LOOP_OPTS.controllers, last];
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

test('large cluster: many tasks wait for their release, each pass releases those of one service', async (t) => {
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

test('large cluster: a change is a mass change while 10,000 tasks are still to be created or removed', async (t) => {
  await using opened = await openTestStoreWith([web(5_000), service('db', 5_000), service('refused', 1e8)]);
  const draft = opened.store.draft();
  t.true(isMassChange(draft));
  draft.apply({ kind: 'createTask', serviceId: WEB, slot: 1, desired: TaskState.Running });
  t.false(isMassChange(draft));
  draft.apply({ kind: 'delete', table: 'service', id: WEB }, service('db', 9_999));
  t.true(isMassChange(draft));
});
