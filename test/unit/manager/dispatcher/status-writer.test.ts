import test from 'ava';
import { endpointInfo } from '#manager/dispatcher/plan/rows.ts';
import { StatusWriter } from '#manager/dispatcher/status-writer.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStore } from '../../../support/local-log.ts';
import {
  allocationOf,
  descriptionOf,
  nodeReady,
  placeTask,
  service,
  statusOf,
} from '../../../support/store-changes.ts';

test('status writer: a node reports a task that the view of a slow leader does not have yet, its status is stored', async (t) => {
  await using at = openTestStore();
  const { clock, store } = at;
  const empty = store.view();
  await store.update({ changes: [nodeReady('n1'), service('s1')] });
  const task = await placeTask(at, { service: 's1', slot: 1, node: 'n1' });
  let isBehind = true;
  const slow = {
    view: () => (isBehind ? empty : store.view()),
    update: store.update.bind(store),
    readBarrier: async () => {
      isBehind = false;
    },
  };
  const writer = new StatusWriter({ store: slow, clock, metrics: nullMetrics });
  writer.addStatus('n1' as NodeId, task, statusOf(TaskState.Failed));
  await writer.flushed();
  t.is(store.view().tasks.get(task)?.status.state, TaskState.Failed);
});

test('status writer: a task that passed its traffic check before its node was down gets connections only after a new report', async (t) => {
  await using at = openTestStore();
  const { clock, store } = at;
  const node = 'n1' as NodeId;
  await store.update({ changes: [nodeReady(node), service('s1'), allocationOf('s1', [], true)] });
  const task = await placeTask(at, { service: 's1', slot: 1, node });
  const writer = new StatusWriter({ store, clock, metrics: nullMetrics });
  const getsConnections = async () => {
    await writer.flushed();
    const row = store.view().tasks.get(task);
    return row && endpointInfo(store.view(), row)?.active;
  };
  const passing = statusOf(TaskState.Running, { passesTraffic: true });
  writer.addNode(node, { state: 'ready', description: descriptionOf(node) });
  writer.addStatus(node, task, passing);
  t.true(await getsConnections());
  writer.addNode(node, { state: 'down' });
  t.false(await getsConnections());
  writer.addNode(node, { state: 'ready' });
  t.false(await getsConnections());
  writer.addStatus(node, task, passing);
  t.true(await getsConnections());
});
