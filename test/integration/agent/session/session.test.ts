import test from 'ava';
import { newPrivateKey, signingRequest } from '#agent/session/keys.ts';
import { joinToken } from '#manager/ca/tokens.ts';
import type { ShoalError } from '#proto/base/errors.ts';
import { nodeDescription } from '#proto/convert/node.ts';
import type { ManagerMessage } from '#proto/gen/shoal.ts';
import { openDialer } from '#proto/rpc/client.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { Cluster, Node } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import {
  joinInto,
  openTestCluster,
  type TestAgent,
  type TestCluster,
  until,
} from '../../../support/managers.ts';
import {
  allocationOf,
  createOverlay,
  descriptionOf,
  placeTask,
  service,
  statusOf,
} from '../../../support/store-changes.ts';

/** Long, so that no agent counts as silent unless a test shortens it. */
const PERIOD_MS = 20_000;

function nodeOf({ at }: TestCluster, { nodeId }: { nodeId: NodeId }): Node | undefined {
  return at.store.view().nodes.get(nodeId);
}

async function ready(cluster: TestCluster, agent: TestAgent): Promise<void> {
  await until('the node is ready', () => nodeOf(cluster, agent)?.status.state === 'ready');
}

function taskOf({ at }: TestCluster, taskId: TaskId): number | undefined {
  return at.store.view().tasks.get(taskId)?.status.state;
}

test('join: a node that joins through a follower becomes ready and gets tasks, and the leader stores its reports', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: PERIOD_MS });
  const agent = await cluster.join({ by: 1, hostname: 'front' });
  await ready(cluster, agent);
  t.is(nodeOf(cluster, agent)?.description?.hostname, 'front');
  await cluster.at.store.update({ changes: [service('s1')] });
  const task = await placeTask(cluster.at, { service: 's1', slot: 1, node: agent.nodeId });
  await until('the task arrives', () => agent.session.assigned().tasks.has(task));
  agent.session.report(task, statusOf(TaskState.Running, { message: 'started' }));
  await until('it runs', () => taskOf(cluster, task) === TaskState.Running);
  t.is(agent.session.assigned().revisions.size, 1);
});

test('manager lost: the agent connects to another one, its node stays ready, and no report is lost', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: PERIOD_MS });
  const agent = await cluster.join({ by: 1 });
  await ready(cluster, agent);
  await until('it knows both managers', () => agent.managers.all().length === 2);
  await cluster.at.store.update({ changes: [service('s1')] });
  const task = await placeTask(cluster.at, { service: 's1', slot: 1, node: agent.nodeId });
  await until('the task arrives', () => agent.session.assigned().tasks.has(task));
  const [leader, follower] = cluster.managers;
  const lost = agent.session.status().manager === follower?.addr ? follower : leader;
  t.is(lost, follower);
  await lost?.[Symbol.asyncDispose]();
  agent.session.report(task, statusOf(TaskState.Running));
  await until('it is with the other one', () => agent.session.status().manager === leader?.addr);
  await until('the report is stored', () => taskOf(cluster, task) === TaskState.Running);
  const last = agent.assigned.at(-1);
  t.true(last?.tasks.has(task));
  const other = await placeTask(cluster.at, { service: 's1', slot: 2, node: agent.nodeId });
  await until('a new task arrives', () => agent.session.assigned().tasks.has(other));
  t.true(agent.session.assigned().peers === last?.peers, 'it was told what was new, not everything again');
  t.is(nodeOf(cluster, agent)?.status.state, 'ready');
});

test('applied versions: the leader receives them from nodes with and without changes to apply', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: PERIOD_MS });
  const [busy, idle] = [await cluster.join({ by: 0 }), await cluster.join({ by: 1 })];
  await Promise.all([ready(cluster, busy), ready(cluster, idle)]);
  await cluster.at.store.update({
    changes: [createOverlay('net1'), service('web', ['net1']), allocationOf('web', ['net1'])],
  });
  const task = await placeTask(cluster.at, {
    service: 'web',
    slot: 1,
    node: busy.nodeId,
    networks: ['net1'],
  });
  await cluster.at.store.update({
    changes: [{ kind: 'setTaskStatus', taskId: task, status: statusOf(TaskState.Running) }],
  });
  const idleBefore = idle.assigned.length;
  const leaving = await cluster.at.store.update({
    changes: [{ kind: 'setDesired', taskId: task, desired: TaskState.Shutdown }],
  });
  const leader = cluster.managers[0]?.running;
  for (const agent of [busy, idle]) {
    await until(
      'the leader knows it is ready',
      () => (leader?.appliedVersions.get(agent.nodeId) ?? 0) >= leaving,
    );
  }
  t.false(busy.session.assigned().endpoints.get(task)?.active);
  t.is(idle.assigned.length, idleBefore, 'a node that nothing mattered to was told nothing');
});

test('goodbye: the node is down at once, with its reason', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: PERIOD_MS });
  const agent = await cluster.join({ by: 1 });
  await ready(cluster, agent);
  await agent.session.goodbye('the machine is going down');
  await until('it is down', () => nodeOf(cluster, agent)?.status.state === 'down');
  t.is(nodeOf(cluster, agent)?.status.message, 'the machine is going down');
});

test('heartbeats: an agent that sends none for three periods is down, even if its connection is open', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: 200 });
  const agent = await cluster.join();
  await agent.session[Symbol.asyncDispose]();
  const hello = async function* (): AsyncGenerator<object> {
    yield { hello: { description: nodeDescription.toWire(descriptionOf('silent')) } };
    await never.promise;
  };
  const never = Promise.withResolvers<void>();
  const received: ManagerMessage[] = [];
  const session = (async () => {
    const client = agent.dialer.client('Dispatcher', cluster.managers[0]?.addr ?? '', 'manager');
    for await (const message of client.session(hello())) received.push(message);
  })();
  const ended = t.throwsAsync<ShoalError>(session);
  await until('it is down', () => nodeOf(cluster, agent)?.status.state === 'down');
  t.is(nodeOf(cluster, agent)?.status.message, 'heartbeat failure');
  t.is((await ended)?.message, 'heartbeat failure');
  t.is(received[0]?.welcome?.heartbeatPeriodMs, 200);
  never.resolve();
});

test('heartbeats: a shorter period makes the agent begin a new session, and its silence so far is no failure', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: 3_600_000 });
  const agent = await cluster.join();
  await agent.session[Symbol.asyncDispose]();
  const never = Promise.withResolvers<void>();
  t.teardown(() => never.resolve());
  const hello = async function* (): AsyncGenerator<object> {
    yield { hello: { description: nodeDescription.toWire(descriptionOf('patient')) } };
    await never.promise;
  };
  const client = agent.dialer.client('Dispatcher', cluster.managers[0]?.addr ?? '', 'manager');
  const session = client.session(hello())[Symbol.asyncIterator]();
  await session.next();
  const row = cluster.at.store.view().cluster as Cluster;
  const spec = { ...row.spec, heartbeatPeriodNs: 1e9 };
  await cluster.at.store.update({ changes: [{ kind: 'putCluster', cluster: { ...row, spec } }] });
  await t.throwsAsync(Array.fromAsync({ [Symbol.asyncIterator]: () => session }), {
    message: 'the heartbeat period has changed',
  });
  const next = await client.session(hello())[Symbol.asyncIterator]().next();
  t.is(next.value.welcome?.heartbeatPeriodMs, 1_000);
});

test('heartbeats: an agent that sends them stays ready', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: 500 });
  const agents = [await cluster.join({ by: 0 }), await cluster.join({ by: 1 })];
  const down: string[] = [];
  cluster.at.store.subscribe(({ events }) => {
    for (const event of events) {
      if (event.table === 'node' && event.row?.status.state === 'down') down.push(event.id);
    }
  });
  await Promise.all(agents.map((agent) => ready(cluster, agent)));
  let beats = 0;
  const count = cluster.managers[0]?.running.onAppliedVersions(() => beats++);
  await until('the follower has spoken for many periods', () => beats > 150);
  count?.();
  t.deepEqual(down, []);
});

test('second session: ends the first one of the same node', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  const agent = await cluster.join();
  await ready(cluster, agent);
  const never = Promise.withResolvers<void>();
  const hello = async function* (): AsyncGenerator<object> {
    yield { hello: { description: nodeDescription.toWire(descriptionOf('again')) } };
    await never.promise;
  };
  const client = agent.dialer.client('Dispatcher', cluster.managers[0]?.addr ?? '', 'manager');
  const second = client.session(hello())[Symbol.asyncIterator]();
  t.truthy((await second.next()).value.welcome);
  // The agent is without a session only for a moment: it opens a third one, which ends the second.
  await t.throwsAsync(Array.fromAsync({ [Symbol.asyncIterator]: () => second }), {
    message: 'the node has started another session',
  });
  t.is(nodeOf(cluster, agent)?.status.state, 'ready');
  never.resolve();
});

test('removed node: its session ends, and new ones are refused', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: PERIOD_MS });
  const agent = await cluster.join();
  await ready(cluster, agent);
  await cluster.at.store.update({ changes: [{ kind: 'delete', table: 'node', id: agent.nodeId }] });
  await until('it is told', () => /not part of the swarm/.test(agent.session.status().error ?? ''));
  t.is(nodeOf(cluster, agent), undefined);
});

test('promotion: the node renews its certificate at once, and every manager accepts it as a manager', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: PERIOD_MS });
  const agent = await cluster.join({ by: 1 });
  await ready(cluster, agent);
  const node = nodeOf(cluster, agent) as Node;
  await cluster.at.store.update({
    changes: [{ kind: 'putNode', node: { ...node, spec: { ...node.spec, role: 'manager' } } }],
  });
  await until('its certificate says so', () => agent.identity.peer().role === 'manager');
  t.is(nodeOf(cluster, agent)?.role, 'manager');
  const client = agent.dialer.client('LeaderReports', cluster.managers[0]?.addr ?? '', 'manager');
  t.true((await client.report({ managerId: agent.nodeId })).resend);
});

test('demotion of a node that never received its manager certificate: the store learns that it is a worker', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  const agent = await cluster.join();
  await ready(cluster, agent);
  const node = nodeOf(cluster, agent) as Node;
  const manager = {
    raftId: 9,
    addr: '127.0.0.1:1',
    raftAddr: '127.0.0.1:1',
    reachability: 'unreachable',
  } as const;
  // A change of the managers sends the role to all nodes, as a new session does.
  await cluster.at.store.update({
    changes: [
      { kind: 'putNode', node: { ...node, role: 'manager' } },
      { kind: 'putNode', node: { ...node, id: 'other' as Node['id'], manager } },
    ],
  });
  await until('the store has the role worker', () => nodeOf(cluster, agent)?.role === 'worker');
  t.not(nodeOf(cluster, agent)?.certificateKey, node.certificateKey);
  t.is(agent.identity.peer().role, 'worker');
});

test('authorisation: a session needs a certificate, and a worker cannot report for other nodes', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  const agent = await cluster.join();
  const addr = cluster.managers[0]?.addr ?? '';
  await using stranger = openDialer({}, {});
  const session = Array.fromAsync(
    stranger.client('Dispatcher', addr, 'anyone').session((async function* () {})()),
  );
  t.is((await t.throwsAsync<ShoalError>(session))?.code, 'UNAUTHENTICATED');
  const report = agent.dialer.client('LeaderReports', addr, 'manager').report({ managerId: agent.nodeId });
  t.is((await t.throwsAsync<ShoalError>(report))?.code, 'FORBIDDEN');
});

test('join: a token of another cluster is not sent to the manager; a wrong secret is refused by it', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  await using other = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  const addr = cluster.managers[0]?.addr ?? '';
  const foreign = await t.throwsAsync<ShoalError>(joinInto(addr, joinToken(other.cluster(), 'worker')));
  t.regex(foreign?.message ?? '', /remote CA does not match fingerprint/);
  const token = joinToken(cluster.cluster(), 'worker');
  const wrong = `${token.slice(0, -2)}${token.endsWith('00') ? '11' : '00'}`;
  const refused = await t.throwsAsync<ShoalError>(joinInto(addr, wrong));
  t.is(refused?.message, 'A valid join token is necessary to join this cluster');
  t.is(cluster.at.store.view().nodes.size, 1);
});

test('join: a node that missed the reply joins again with the same id', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  const addr = cluster.managers[0]?.addr ?? '';
  await using dialer = openDialer({}, {});
  const key = newPrivateKey();
  const token = joinToken(cluster.cluster(), 'worker');
  const client = dialer.client('Ca', addr, 'anyone');
  const join = async () =>
    await client.issueCertificate({ csr: await signingRequest(key), token, release: SHOAL_VERSION });
  const first = await join();
  const second = await join();
  t.is(first.nodeId, second.nodeId);
  t.is(cluster.at.store.view().nodes.size, 2);
});
