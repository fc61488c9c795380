import test from 'ava';
import { changedRows } from '#manager/dispatcher/plan/touched.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { nodeReady, service } from '../../../../support/store-changes.ts';
import { cluster } from '../listener.ts';

for (const [what, attempt, isUrgent] of [
  ['the first task of a slot is paced', 0, false],
  ['the successor of a failed task is urgent, also while its service lacks tasks', 1, true],
] as const)
  test(`changed rows: ${what}`, async (t) => {
    await using at = await cluster(nodeReady('n1'), service('s1'));
    const [draft, serviceId] = [at.store.draft(), 's1' as ServiceId];
    draft.apply({ kind: 'createTask', serviceId, slot: 1, desired: TaskState.Running, attempt });
    const [{ id: taskId }] = [...draft.tasks.all()] as [Task];
    const events = draft.apply(
      { kind: 'allocateTask', taskId, networks: [] },
      { kind: 'assignTask', taskId, nodeId: 'n1' as NodeId },
    );
    t.deepEqual(changedRows({ version: draft.version, events }, draft), [
      { scope: { kind: 'node', id: 'n1' }, topic: 'tasks', id: taskId, isUrgent },
    ]);
  });
