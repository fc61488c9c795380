import test from 'ava';
import { explanationLines } from '#deploy/cli/service/explain.ts';
import type { ServiceExplanation } from '#proto/api/services.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { placeTask, taskStatusIs } from '#test/support/store-changes.ts';
import { ApiLab, node, web } from './lab.ts';

const GIB = 1024 ** 3;

/** Creates `web` with a running task on each of these nodes and, with `waiting`, one that has no node. */
async function serviceOn(
  lab: ApiLab,
  nodes: readonly string[],
  memoryBytes: number,
  waiting = false,
): Promise<void> {
  const Resources = { Reservations: { MemoryBytes: memoryBytes } };
  const id = (await lab.create(
    web({
      TaskTemplate: { ContainerSpec: { Image: 'nginx:1' }, Resources },
      Mode: { Replicated: { Replicas: 3 } },
    }),
  )) as ServiceId;
  const slots = nodes.length + (waiting ? 1 : 0);
  for (let slot = 1; slot <= slots; slot++)
    await lab.write({ kind: 'createTask', serviceId: id, slot, desired: TaskState.Running });
  for (const task of lab.view.tasks.byService(id)) {
    await lab.write({ kind: 'allocateTask', taskId: task.id, networks: [] });
    const nodeId = nodes[task.slot - 1] as NodeId | undefined;
    if (nodeId === undefined) continue;
    await lab.write(
      { kind: 'assignTask', taskId: task.id, nodeId },
      { kind: 'setTaskStatus', taskId: task.id, status: { state: TaskState.Running, atMs: 1, message: '' } },
    );
  }
}

async function explain(lab: ApiLab): Promise<string[]> {
  const { status, body } = await lab.get('/shoal/services/web/explain');
  if (status !== 200) throw new Error(JSON.stringify(body));
  return explanationLines(body as ServiceExplanation);
}

test('explain: a waiting task names for each reason the nodes and the smallest change that helps', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('w1'), node('w2', { status: { state: 'down' } }));
  await serviceOn(lab, ['w1', 'local-manager'], 1.25 * GIB, true);
  t.deepEqual(await explain(lab), [
    'web.1 on w1 (running): fits, and no other node can take the task now',
    'web.2 on local-manager (running): fits, and no other node can take the task now',
    'web.3 has no node (pending): no node fits',
    '',
    'One more task of web: no node can run it',
    '  insufficient resources on 2 nodes: 1.25GiB of memory not free\n    would help: lower --reserve-memory to 768MiB or add a node',
    '  1 node not available for new tasks: down\n    would help: start w2',
  ]);
});

test('explain: names nodes with fewer tasks, to which running tasks do not move by themselves', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('w1'));
  await serviceOn(lab, ['w1', 'w1'], 0);
  const [first, , , room] = await explain(lab);
  t.is(
    first,
    'web.1 on w1 (running): fits; 2 of the tasks here, 0 on each other node that fits. Running tasks stay where they are: shoal service rebalance web spreads them again',
  );
  t.is(room, 'One more task of web: room on local-manager, w1');
});

test('explain: a task that does not run yet says what it waits for, and how the one before it ended', async (t) => {
  await using lab = await ApiLab.open();
  await serviceOn(lab, ['local-manager'], 0);
  const [failed] = lab.view.tasks.byService(lab.view.services.byName('web')?.id as ServiceId) as [Task];
  const error = 'task: non-zero exit (127)';
  const desired = TaskState.Ready;
  const startAfterMs = Date.UTC(2030, 0, 1);
  await lab.write(
    {
      kind: 'setTaskStatus',
      taskId: failed.id,
      status: { state: TaskState.Failed, atMs: 2, message: '', error },
    },
    { kind: 'setDesired', taskId: failed.id, desired: TaskState.Shutdown },
    { kind: 'createTask', serviceId: failed.serviceId, slot: 1, desired, startAfterMs, attempt: 1 },
  );
  const next = lab.view.tasks.byService(failed.serviceId).find(({ id }) => id !== failed.id) as Task;
  const reasonAt = async (state: TaskState): Promise<string | undefined> => {
    await lab.write({ kind: 'setTaskStatus', taskId: next.id, status: { state, atMs: 3, message: '' } });
    return (await explain(lab))[0];
  };
  await lab.write(
    { kind: 'allocateTask', taskId: next.id, networks: [] },
    { kind: 'assignTask', taskId: next.id, nodeId: 'local-manager' as NodeId },
  );
  t.is(
    await reasonAt(TaskState.Preparing),
    'web.1 on local-manager (preparing): its node prepares it, for example pulls the image',
  );
  t.is(
    await reasonAt(TaskState.Ready),
    `web.1 on local-manager (ready): ${error}; next try at 00:00:00 UTC, 2030-01-01`,
  );
  await lab.write({ kind: 'setDesired', taskId: next.id, desired: TaskState.Running });
  t.is(
    await reasonAt(TaskState.Starting),
    'web.1 on local-manager (starting): its container starts, or is not healthy yet',
  );
});

test('explain: a global service with a task on every node has room on none', async (t) => {
  await using lab = await ApiLab.open();
  const serviceId = (await lab.create(web({ Mode: { Global: {} } }))) as ServiceId;
  const nodeId = 'local-manager' as NodeId;
  await lab.write({ kind: 'createTask', serviceId, slot: 0, nodeId, desired: TaskState.Running });
  const [task] = lab.view.tasks.byService(serviceId) as [Task];
  await lab.write(
    { kind: 'allocateTask', taskId: task.id, networks: [] },
    { kind: 'assignTask', taskId: task.id, nodeId },
    { kind: 'setTaskStatus', taskId: task.id, status: { state: TaskState.Running, atMs: 1, message: '' } },
  );
  t.deepEqual(await explain(lab), [
    'web.local-manager on local-manager (running): a global service has a task on each node that fits',
    '',
    'One more task of web: every node has one',
  ]);
});

test('explain: a constraint that cannot be read, as an older release may have stored it, is the reason', async (t) => {
  await using lab = await ApiLab.open();
  const task = { container: { image: 'nginx:1' }, placement: { constraints: ['node.role'] } };
  const spec = { name: 'web', mode: { kind: 'replicated', replicas: 1 }, task } as const;
  await lab.write({ kind: 'putService', service: { id: 'service-web' as ServiceId, spec } });
  const [, , room, reason] = await explain(lab);
  t.is(room, 'One more task of web: no node can run it');
  t.regex(
    reason ?? '',
    /constraint expected one operator.*\n {4}would help: correct it with docker service update/,
  );
});

test('rebalance: is requested, explained until the tasks are spread, and refused for a service that fills nodes', async (t) => {
  await using lab = await ApiLab.open();
  await serviceOn(lab, ['local-manager'], 0);
  t.is((await lab.call('POST', '/shoal/services/web/rebalance')).status, 200);
  const { body } = await lab.get('/shoal/services/web/explain');
  t.true((body as ServiceExplanation).Rebalancing);
  await lab.create(web({ Name: 'batch', Labels: { 'shoal.placement.strategy': 'binpack' } }));
  t.deepEqual(await lab.call('POST', '/shoal/services/batch/rebalance'), {
    status: 400,
    body: {
      message: 'service batch: its label shoal.placement.strategy=binpack fills one node after the other',
    },
  });
});

test('explain: an unknown service is not found', async (t) => {
  await using lab = await ApiLab.open();
  t.deepEqual(await lab.get('/shoal/services/web/explain'), {
    status: 404,
    body: { message: 'service web not found' },
  });
});

test('explain: a newer task has failed to replace a running one, the running one stands for the slot', async (t) => {
  await using lab = await ApiLab.open();
  await serviceOn(lab, ['local-manager'], 0);
  const { id, spec } = lab.view.services.byName('web') ?? t.fail();
  await lab.write({
    kind: 'putService',
    service: { id, spec: { ...spec, task: { ...spec.task, forceUpdate: 1 } } },
  });
  const newer = await placeTask(lab.opened, { service: id, slot: 1, node: 'local-manager' });
  t.regex(
    (await explain(lab))[0] ?? '',
    /\(assigned\): its node prepares it.*; task \w+ runs until it is replaced$/,
  );
  await lab.write(taskStatusIs(newer, TaskState.Failed));
  t.regex((await explain(lab))[0] ?? '', /\(running\): runs an earlier spec: /);
  await lab.write({ kind: 'rollBackService', serviceId: id });
  t.regex((await explain(lab))[0] ?? '', /\(running\): fits/);
});

test('explain: a task has ended and the restart policy asks for another, does not blame the policy', async (t) => {
  await using lab = await ApiLab.open();
  await serviceOn(lab, ['local-manager'], 0);
  const [task] = [...lab.view.tasks.all()] as [Task];
  await lab.write(taskStatusIs(task.id, TaskState.Failed));
  t.regex((await explain(lab))[0] ?? '', /\(failed\): .*; no other task has been created yet$/);
});

for (const [state, reason] of [
  ['unknown', 'its node has not reported: this is the last known state'],
  ['down', 'its node is down: this is the last known state'],
] as const)
  test(`explain, ls and ps: the node of a running task is ${state}, the task does not count as running`, async (t) => {
    await using lab = await ApiLab.open();
    await lab.write(node('w1'));
    await serviceOn(lab, ['w1', 'local-manager'], 0);
    await lab.write({ kind: 'setNodeStatus', nodeId: 'w1' as NodeId, status: { state } });
    t.is((await explain(lab))[0], `web.1 on w1 (running): ${reason}`);
    t.like((await lab.get('/services?status=true')).body, [{ ServiceStatus: { RunningTasks: 1 } }]);
    const tasks = (await lab.get('/tasks')).body as { NodeID: string; Status: { Err?: string } }[];
    t.deepEqual(
      tasks.flatMap(({ NodeID, Status }) => (Status.Err ? [[NodeID, Status.Err]] : [])),
      [['w1', reason]],
    );
  });
