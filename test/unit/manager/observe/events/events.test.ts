import test from 'ava';
import { type ClusterEvent, ClusterEvents } from '#manager/observe/events/events.ts';
import type { Change } from '#manager/store/changes.ts';
import type { DeploymentStatus } from '#proto/types/deployment.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { createOverlay, nodeState, placeTask } from '#test/support/store-changes.ts';
import { ApiLab, node, web } from '../../api/lab.ts';

async function listening(...before: readonly Change[]): Promise<{
  lab: ApiLab;
  events: ClusterEvents;
  told: () => string[];
}> {
  const lab = await ApiLab.open();
  if (before.length > 0) await lab.write(...before);
  const all: ClusterEvent[] = [];
  const { store, clock } = lab.opened;
  const events = new ClusterEvents({ store, clock, tell: (event) => all.push(event) });
  await events.started;
  let seen = 0;
  const newEvents = (): string[] => {
    const unread = all.slice(seen);
    seen = all.length;
    return unread.map(({ type, action, attributes }) =>
      [type, action, ...Object.entries(attributes).map(([key, value]) => `${key}=${value}`)].join(' '),
    );
  };
  return { lab, events, told: newEvents };
}

test('events: services report creation, changes with old and new values, and removal', async (t) => {
  const { lab, told } = await listening();
  await using _ = lab;
  await lab.write(node('n1'));
  told();
  const id = (await lab.create(web())) as ServiceId;
  t.deepEqual(told(), ['service create name=web']);
  const { spec } = lab.view.services.get(id)!;
  const container = { ...spec.task.container, image: 'nginx:2' };
  const scaled = {
    ...spec,
    mode: { kind: 'replicated', replicas: 5 },
    task: { ...spec.task, container },
  } as const;
  await lab.write({ kind: 'putService', service: { id, spec: scaled } });
  t.deepEqual(told(), [
    'service update name=web image.old=nginx:1 image.new=nginx:2 replicas.old=1 replicas.new=5',
  ]);
  await lab.write({ kind: 'scaleService', serviceId: id, replicas: 7, reason: 'cpu 91%, target 70%' });
  t.deepEqual(told(), ['service update name=web replicas.old=5 replicas.new=7 reason=cpu 91%, target 70%']);
  const targetVersion = lab.view.services.get(id)!.specVersion;
  const update = { state: 'updating', startedAtMs: 1, message: '', targetVersion } as const;
  await lab.write({ kind: 'setUpdateStatus', serviceId: id, update });
  t.deepEqual(told(), ['service update name=web updatestate.new=updating']);
  await lab.write({ kind: 'putService', service: { id, spec } });
  t.false(told().join().includes('updatestate.new'), 'the next update has not begun');
  const task = await placeTask(lab.opened, { service: id, slot: 1, node: 'n1' });
  t.deepEqual(told(), [], 'tasks are not told of');
  await lab.control.services.remove('web');
  t.deepEqual(told(), ['service remove name=web']);
  await lab.write({ kind: 'delete', table: 'task', id: task }, { kind: 'delete', table: 'service', id });
  t.deepEqual(told(), [], 'that it is cleared away is no news');
});

test('events: nodes and networks are reported, predefined networks are not', async (t) => {
  const { lab, told } = await listening();
  await using _ = lab;
  await lab.write(node('n1', { hostname: 'one' }));
  await lab.write(nodeState('n1', 'down'));
  const row = lab.view.nodes.get('n1' as NodeId)!;
  const { version, createdAtMs, updatedAtMs, ...unstored } = row;
  t.true(version > 0 && createdAtMs <= updatedAtMs);
  await lab.write({
    kind: 'putNode',
    node: { ...unstored, spec: { ...row.spec, availability: 'drain', role: 'manager' } },
  });
  await lab.write({ kind: 'delete', table: 'node', id: 'n1' });
  const host = [...lab.view.networks.all()].find(({ spec }) => spec.name === 'host')!;
  await lab.write({ kind: 'putNetwork', network: { id: host.id, spec: host.spec } });
  await lab.networks.create({ Name: 'front' });
  await lab.networks.remove('front');
  t.deepEqual(told(), [
    'node create name=one',
    'node update name=one state.old=ready state.new=down',
    'node update name=one availability.old=active availability.new=drain role.old=worker role.new=manager',
    'node remove name=one',
    'network create name=front',
    'network remove name=front',
  ]);
});

test('events: none for earlier changes, and none after dispose', async (t) => {
  const { lab, events, told } = await listening(node('old'));
  await using _ = lab;
  t.deepEqual(told(), []);
  await lab.write(node('n1'));
  await events[Symbol.asyncDispose]();
  await lab.write(node('late'));
  t.is(told().length, 1);
});

test('events: a deployment reports its start and its result, and nothing in between', async (t) => {
  const { lab, told } = await listening();
  await using _ = lab;
  await lab.call('POST', '/shoal/stacks/shop/deployments', { Services: [web({ Name: 'shop_web' })] });
  const change = async (more: Partial<DeploymentStatus>): Promise<string[]> => {
    for (const { id, status } of lab.view.deployments.all())
      await lab.write({ kind: 'setDeploymentStatus', deploymentId: id, status: { ...status, ...more } });
    return told();
  };
  t.deepEqual(await change({ stage: 'fetching' }), ['stack deploy: started name=shop deployment=1']);
  t.deepEqual(await change({ stage: 'going-back', failure: { stage: 'fetching', message: 'no image' } }), []);
  t.deepEqual(await change({ result: 'rolled-back' }), [
    'stack deploy: rolled-back name=shop deployment=1 error=no image',
  ]);
});

test('events: each has the project of its object, also if the owner is removed with it', async (t) => {
  await using lab = await ApiLab.open();
  const told: string[] = [];
  const tell = ({ type, action, project }: ClusterEvent): void =>
    void told.push(`${type} ${action} ${project}`);
  await using events = new ClusterEvents({ ...lab.opened, tell });
  await events.started;
  const owner = { id: 'network/n', project: 'shop' };
  await lab.write(createOverlay('n'), { kind: 'putOwner', owner }, createOverlay('m'), node('n1'));
  await lab.write(
    { kind: 'delete', table: 'owner', id: owner.id },
    { kind: 'delete', table: 'network', id: 'n' },
  );
  t.deepEqual(told, [
    'network create shop',
    'network create default',
    'node create undefined',
    'network remove shop',
  ]);
});

test('events: a task that fails reports its node, exit code and lack of memory; one that is stopped does not', async (t) => {
  const { lab, told } = await listening(node('n1'));
  await using _ = lab;
  const id = await lab.create(web());
  const failing = await placeTask(lab.opened, { service: id, slot: 1, node: 'n1' });
  const stopped = await placeTask(lab.opened, { service: id, slot: 2, node: 'n1' });
  told();
  const error = 'task: non-zero exit (137): container was killed: out of memory';
  const status = {
    state: TaskState.Failed,
    atMs: 1,
    message: '',
    error,
    fault: 'out-of-memory' as const,
    container: { id: 'c', exitCode: 137 },
  };
  await lab.write({ kind: 'setDesired', taskId: stopped, desired: TaskState.Shutdown });
  for (const taskId of [failing, stopped]) await lab.write({ kind: 'setTaskStatus', taskId, status });
  await lab.write({ kind: 'setDesired', taskId: failing, desired: TaskState.Shutdown });
  t.deepEqual(told(), [
    `task fail name=web.1.${failing} service.id=${id} service.name=web node.id=n1 node.name=n1 exitCode=137 error=${error} oomKilled=true`,
  ]);
});
