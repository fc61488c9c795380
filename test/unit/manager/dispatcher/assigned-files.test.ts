import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { nodeReady, placeTask, service, taskStatusIs } from '../../../support/store-changes.ts';
import { cluster, Listener } from './listener.ts';

test('files: a node has the secrets and configs of its tasks only while they run', async (t) => {
  const id = 'secret1' as SecretOrConfigId;
  const data = Uint8Array.of(1, 2, 3);
  const { service: given } = service('s1') as Change & { kind: 'putService' };
  const container = { image: 'i', secrets: [{ id, name: 'db' }] };
  await using at = await cluster(
    nodeReady('n1'),
    nodeReady('n2'),
    { kind: 'putSecret', secret: { id, spec: { name: 'db', data } } },
    { kind: 'putSecret', secret: { id: 'secret2' as SecretOrConfigId, spec: { name: 'other', data } } },
    { kind: 'putService', service: { ...given, spec: { ...given.spec, task: { container } } } },
  );
  const [n1, n2] = [new Listener(at, 'n1'), new Listener(at, 'n2')];
  const task = await placeTask(at, { service: 's1', slot: 1, node: 'n1' });
  await placeTask(at, { service: 's1', slot: 2, node: 'n1' });
  n1.next();
  n2.next();
  t.deepEqual([...n1.known.secretsAndConfigs.values()], [{ id, data, template: false }]);
  t.is(n2.known.secretsAndConfigs.size, 0);
  await at.store.update({ changes: [taskStatusIs(task, TaskState.Failed)] });
  n1.next();
  t.is(n1.known.secretsAndConfigs.size, 1);
  const [other] = [...at.store.view().tasks.all()].filter(({ status }) => status.state < TaskState.Running);
  await at.store.update({ changes: [taskStatusIs(other?.id ?? task, TaskState.Failed)] });
  n1.next();
  t.is(n1.known.secretsAndConfigs.size, 0);
});
