import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { nodeReady, placeTask, service } from '../../../support/store-changes.ts';
import { cluster, Listener } from './listener.ts';

const HOST = { 'shoal.http.host': 'shop.test' };

function labelled(labels: LabelMap, image = 'shop:1'): Change {
  const change = service('s1', [], image) as Change & { kind: 'putService' };
  return { ...change, service: { ...change.service, spec: { ...change.service.spec, labels } } };
}

function portsOf(node: Listener, task: TaskId): readonly number[] | undefined {
  node.next();
  return node.known.tasks.get(task)?.routePorts?.map(({ port }) => port);
}

test("route ports: a task's node learns of new, changed and removed routes", async (t) => {
  await using at = await cluster(nodeReady('n1'), labelled({}));
  const task = await placeTask(at, { service: 's1', slot: 1, node: 'n1' });
  const n1 = new Listener(at, 'n1');
  t.is(portsOf(n1, task), undefined);
  await at.store.update({ changes: [labelled(HOST)] });
  t.deepEqual(portsOf(n1, task), [0]);
  await at.store.update({ changes: [labelled({ ...HOST, 'shoal.http.port': '3000' })] });
  t.deepEqual(portsOf(n1, task), [3000]);
  await at.store.update({ changes: [labelled({ ...HOST, 'shoal.http.redirect-to': 'https://new.test' })] });
  t.is(portsOf(n1, task), undefined);
});

test('route ports: an outdated task keeps the port that was last set for its image', async (t) => {
  await using at = await cluster(nodeReady('n1'), { kind: 'keepRevisions' }, labelled({}));
  const old = await placeTask(at, { service: 's1', slot: 1, node: 'n1' });
  const n1 = new Listener(at, 'n1');
  await at.store.update({ changes: [labelled({ ...HOST, 'shoal.http.port': '3000' })] });
  for (const port of ['4000', '4001'])
    await at.store.update({ changes: [labelled({ ...HOST, 'shoal.http.port': port }, 'shop:2')] });
  const updated = await placeTask(at, { service: 's1', slot: 2, node: 'n1' });
  t.deepEqual([portsOf(n1, old), portsOf(n1, updated)], [[3000], [4001]]);
});

test('route ports: an outdated task from before the route gets the current port', async (t) => {
  await using at = await cluster(nodeReady('n1'), labelled({}));
  const old = await placeTask(at, { service: 's1', slot: 1, node: 'n1' });
  const n1 = new Listener(at, 'n1');
  await at.store.update({ changes: [labelled({ ...HOST, 'shoal.http.port': '4000' }, 'shop:2')] });
  t.deepEqual(portsOf(n1, old), [4000]);
});
