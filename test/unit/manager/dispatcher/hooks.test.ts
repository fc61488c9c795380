import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { nodeReady, placeTask, service } from '../../../support/store-changes.ts';
import { cluster, Listener } from './listener.ts';

const [OLD, NEW] = ['[{"command":["old"]}]', '[{"command":["new"]}]'];

function withPreStop(hooks: string | undefined, image = 'shop:1'): Change {
  const change = service('s1', [], image) as Change & { kind: 'putService' };
  const labels = hooks === undefined ? {} : { 'shoal.hook.pre-stop': hooks };
  return { ...change, service: { ...change.service, spec: { ...change.service.spec, labels } } };
}

function preStopOf(node: Listener, task: TaskId): string | undefined {
  node.next();
  return node.known.tasks.get(task)?.preStop;
}

test("pre_stop: a running task's node learns of added and removed hooks, but not of those for another image", async (t) => {
  await using at = await cluster(nodeReady('n1'), { kind: 'keepRevisions' }, withPreStop(undefined));
  const task = await placeTask(at, { service: 's1', slot: 1, node: 'n1' });
  const n1 = new Listener(at, 'n1');
  const seen = [preStopOf(n1, task)];
  for (const change of [
    withPreStop(NEW),
    withPreStop(undefined),
    withPreStop(OLD),
    withPreStop(NEW, 'shop:2'),
  ]) {
    await at.store.update({ changes: [change] });
    seen.push(preStopOf(n1, task));
  }
  t.deepEqual(seen, [undefined, NEW, '[]', OLD, OLD]);
});
