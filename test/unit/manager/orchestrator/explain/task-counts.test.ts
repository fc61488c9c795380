import test from 'ava';
import { TaskState } from '#proto/types/states.ts';
import { placeTask, taskStatusIs } from '#test/support/store-changes.ts';
import { ApiLab, node, web } from '../../api/lab.ts';

type Json = Record<string, unknown>;

test('service status: counts running tasks on nodes that are up, and the desired ones', async (t) => {
  await using lab = await ApiLab.open();
  const id = await lab.create(web({ Mode: { Replicated: { Replicas: 3 } } }));
  await lab.write(node('up'), node('gone', { status: { state: 'down' } }));
  for (const [at, place] of ['up', 'gone', 'up'].entries()) {
    const task = await placeTask(lab.opened, { service: id, slot: at + 1, node: place });
    if (at < 2) await lab.write(taskStatusIs(task, TaskState.Running));
  }
  const [service] = (await lab.get('/services?status=true')).body as Json[];
  t.deepEqual(service?.['ServiceStatus'], { RunningTasks: 1, DesiredTasks: 3, CompletedTasks: 0 });
  t.false('ServiceStatus' in ((await lab.get('/services')).body as Json[])[0]!);
});

test('service status: a global service wants no tasks on nodes that are down', async (t) => {
  await using lab = await ApiLab.open();
  const id = await lab.create(web({ Mode: { Global: {} } }));
  await lab.write(node('up'), node('gone', { status: { state: 'down' } }));
  for (const place of ['up', 'gone']) {
    const task = await placeTask(lab.opened, { service: id, slot: 0, node: place });
    await lab.write(taskStatusIs(task, TaskState.Running));
  }
  const [service] = (await lab.get('/services?status=true')).body as Json[];
  t.deepEqual(service?.['ServiceStatus'], { RunningTasks: 1, DesiredTasks: 1, CompletedTasks: 0 });
});

test('service status: says when no task runs because all have completed', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('up'));
  const job = { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } };
  const once = { TaskTemplate: { ContainerSpec: { Image: 'web' }, RestartPolicy: { Condition: 'none' } } };
  for (const [Name, fields, state] of [
    ['done', job, TaskState.Complete],
    ['failed', job, TaskState.Failed],
    ['once', once, TaskState.Complete],
    ['restarts', {}, TaskState.Complete],
  ] as const) {
    const service = await lab.create(web({ Name, Mode: { Replicated: { Replicas: 1 } }, ...fields }));
    await lab.write(taskStatusIs(await placeTask(lab.opened, { service, slot: 1, node: 'up' }), state));
  }
  const services = (await lab.get('/services?status=true')).body as { Spec: Json; Idle?: string }[];
  t.deepEqual(Object.fromEntries(services.map(({ Spec, Idle }) => [Spec['Name'], Idle])), {
    done: 'completed',
    failed: undefined,
    once: 'completed',
    restarts: undefined,
  });
});
