import test from 'ava';
import { LeaderReports } from '#manager/dispatcher/leader-reports.ts';
import { LivenessClock } from '#manager/dispatcher/liveness-clock.ts';
import type { ManagerReport, NodeReport } from '#manager/dispatcher/manager-report.ts';
import { reportFromWire, reportToWire } from '#manager/dispatcher/manager-report.ts';
import type { Change } from '#manager/store/changes.ts';
import type { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { encodeLoads } from '#proto/convert/load.ts';
import { encodeRequests } from '#proto/convert/measured-requests.ts';
import type { NodeReports } from '#proto/gen/shoal.ts';
import { decode, encode } from '#proto/rpc/codec.ts';
import type { CallInfo } from '#proto/rpc/types.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStore, type TestStore } from '../../../support/local-log.ts';
import { descriptionOf, nodeReady, placeTask, service, statusOf } from '../../../support/store-changes.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

const PERIOD_MS = 5_000;
const id = (name: string): NodeId => name as NodeId;

interface Leader extends AsyncDisposable {
  readonly at: TestStore;
  readonly reports: LeaderReports;
  hear(manager: string, ...nodes: NodeReport[]): Promise<void>;
  /** Advances the clock while these managers keep reporting. */
  pass(ms: number, ...managers: string[]): Promise<void>;
  state(node: string): string | undefined;
  taskState(taskId: TaskId): number | undefined;
}

function leader(...changes: Change[]): Promise<Leader> {
  return leaderOn(openTestStore(), ...changes);
}

async function leaderOn(at: TestStore, ...changes: Change[]): Promise<Leader> {
  if (changes.length > 0) await at.store.update({ changes });
  const stack = new AsyncDisposableStack();
  stack.use(at);
  const livenessClock = stack.use(new LivenessClock(at.clock));
  const reports = stack.use(
    new LeaderReports({
      store: at.store,
      consensus: at.log,
      periodMs: () => PERIOD_MS,
      livenessClock,
      clock: at.clock,
      log: nullLog,
      metrics: nullMetrics,
    }),
  );
  const hear = async (managerId: string, ...nodes: NodeReport[]): Promise<void> => {
    await reports.receive({ managerId: id(managerId), process: 1, appliedVersion: 0, nodes });
  };
  return {
    at,
    reports,
    hear,
    async pass(ms, ...managers) {
      for (let leftMs = ms; leftMs > 0; leftMs -= 1_000) {
        await at.clock.advance(Math.min(leftMs, 1_000));
        for (const manager of managers) await hear(manager);
      }
    },
    state: (node) => at.store.view().nodes.get(id(node))?.status.state,
    taskState: (taskId) => at.store.view().tasks.get(taskId)?.status.state,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

function alive(node: string, ...reports: [TaskId, TaskStatus][]): NodeReport {
  return {
    nodeId: id(node),
    alive: true,
    silentMs: 0,
    addr: '10.0.0.7',
    description: descriptionOf(node),
    reports,
  };
}

function gone(node: string, more: Partial<NodeReport> = {}): NodeReport {
  return { nodeId: id(node), alive: false, silentMs: 0, addr: '', reports: [], ...more };
}

/** A node that has joined and was not reported yet. */
function joined(node: string): Change {
  return {
    kind: 'putNode',
    node: {
      id: id(node),
      spec: { role: 'worker', availability: 'active' },
      role: 'worker',
      status: { state: 'unknown' },
    },
  };
}

test('nodes: ready after the first report, with the reported description', async (t) => {
  await using at = await leader(joined('n1'));
  await at.hear('m1', alive('n1'));
  const node = at.at.store.view().nodes.get(id('n1'));
  t.is(node?.status.state, 'ready');
  t.is(node?.status.addr, '10.0.0.7');
  t.deepEqual(node?.description, descriptionOf('n1'));
});

test('nodes: a repeated report without changes writes nothing', async (t) => {
  await using at = await leader(joined('n1'));
  await at.hear('m1', alive('n1'));
  const { version } = at.at.store.view();
  await at.hear('m1', alive('n1'));
  await at.pass(3_000, 'm1');
  t.is(at.at.store.view().version, version);
});

test('nodes: down three periods after the last message, and ready again after reconnecting', async (t) => {
  await using at = await leader(joined('n1'), joined('n2'));
  await at.hear('m1', alive('n1'), alive('n2'));
  await at.hear('m1', gone('n1', { silentMs: 2_000 }));
  await at.pass(3 * PERIOD_MS - 3_000, 'm1');
  t.is(at.state('n1'), 'ready');
  await at.pass(2_000, 'm1');
  t.is(at.state('n1'), 'down');
  t.is(at.at.store.view().nodes.get(id('n1'))?.status.message, 'heartbeat failure');
  t.is(at.state('n2'), 'ready');
  await at.hear('m2', alive('n1'));
  t.is(at.state('n1'), 'ready');
  t.is(at.at.store.view().nodes.get(id('n1'))?.status.message, undefined);
});

test('nodes: after a goodbye, down at once with the given reason', async (t) => {
  await using at = await leader(joined('n1'));
  await at.hear('m1', alive('n1'));
  await at.hear('m1', gone('n1', { gone: 'the machine is going down' }));
  t.is(at.state('n1'), 'down');
  t.is(at.at.store.view().nodes.get(id('n1'))?.status.message, 'the machine is going down');
});

test('nodes: none is declared down because the leader itself was blocked', async (t) => {
  const clock = new VirtualClock();
  await using at = await leaderOn(openTestStore({ clock }), joined('n1'), joined('n2'));
  await at.hear('m1', alive('n1'), alive('n2'));
  await at.hear('m1', gone('n1'));
  await clock.stall(60_000);
  await at.pass(3 * PERIOD_MS - 2_000, 'm1');
  t.deepEqual([at.state('n1'), at.state('n2')], ['ready', 'ready']);
  await at.pass(2_000, 'm1');
  t.deepEqual([at.state('n1'), at.state('n2')], ['down', 'ready']);
});

test('nodes: a failed write of a node state is repeated', async (t) => {
  await using at = await leader(joined('n1'));
  await at.hear('m1', alive('n1'));
  at.at.log.drop(3);
  await at.hear('m1', gone('n1', { gone: 'bye' })).catch(() => undefined);
  await at.pass(3_000, 'm1');
  t.is(at.state('n1'), 'down');
});

test('new leader: nodes that no manager reports are unknown, then down after twice the grace period', async (t) => {
  await using at = await leader(nodeReady('n1'), nodeReady('n2'), nodeReady('n3'));
  await at.hear('m1', alive('n2'), alive('n3'));
  await at.pass(PERIOD_MS, 'm1');
  t.deepEqual([at.state('n1'), at.state('n2')], ['unknown', 'ready']);
  await at.pass(5 * PERIOD_MS - 1_000, 'm1');
  t.is(at.state('n1'), 'unknown');
  await at.pass(2_000, 'm1');
  t.deepEqual([at.state('n1'), at.state('n2')], ['down', 'ready']);
});

test('lost leadership: reports are refused and no node changes its state', async (t) => {
  await using at = await leader(nodeReady('n1'));
  await at.hear('m1', alive('n1'));
  at.at.log.loseLeadership();
  const error = await t.throwsAsync<ShoalError>(at.hear('m1', alive('n1')));
  t.is(error?.code, 'UNAVAILABLE');
  await at.pass(20 * PERIOD_MS);
  t.is(at.reports.appliedVersions.size, 0);
  at.at.log.lead();
  t.is(at.state('n1'), 'ready');
  await at.pass(PERIOD_MS + 1_000);
  t.is(at.state('n1'), 'unknown');
});

test('managers: an unknown manager is asked to report all its nodes', async (t) => {
  await using at = await leader();
  const news = { managerId: id('m1'), process: 1, appliedVersion: 0, nodes: [] };
  t.true((await at.reports.receive(news)).resend);
  t.false((await at.reports.receive(news)).resend);
  await at.pass(PERIOD_MS + 1_000);
  t.true((await at.reports.receive(news)).resend);
});

test('managers: a report in the name of another manager is refused', async (t) => {
  await using at = await leader();
  const call = { peer: { nodeId: id('m2'), role: 'manager' } } as CallInfo;
  const error = await t.throwsAsync<ShoalError>(
    at.reports.report(
      {
        managerId: 'm1',
        process: 1,
        settledVersion: 0,
        nodes: [],
        loads: [],
        requests: [],
        wakeServiceIds: [],
      },
      call,
    ),
  );
  t.is(error?.code, 'FORBIDDEN');
});

async function withTask(): Promise<{ at: Leader; task: TaskId }> {
  const at = await leader(nodeReady('n1'), nodeReady('n2'), service('s1'));
  return { at, task: await placeTask(at.at, { service: 's1', slot: 1, node: 'n1' }) };
}

test('tasks: a reported status is in the store when the report is answered', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  await at.hear('m1', alive('n1', [task, statusOf(TaskState.Running, { message: 'started' })]));
  t.is(at.at.store.view().tasks.get(task)?.status.message, 'started');
});

test('tasks: an earlier state is ignored, an equal one updates the message', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  await at.hear('m1', alive('n1', [task, statusOf(TaskState.Running)]));
  await at.hear('m1', alive('n1', [task, statusOf(TaskState.Starting)]));
  t.is(at.taskState(task), TaskState.Running);
  await at.hear('m1', alive('n1', [task, statusOf(TaskState.Running, { message: 'healthy' })]));
  t.is(at.at.store.view().tasks.get(task)?.status.message, 'healthy');
});

test('tasks: a node can only set agent states of tasks assigned to it', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  await at.hear('m1', alive('n2', [task, statusOf(TaskState.Failed)]));
  t.is(at.taskState(task), TaskState.Assigned);
  await at.hear('m1', alive('n1', [task, statusOf(TaskState.Orphaned)]));
  t.is(at.taskState(task), TaskState.Assigned);
  await at.hear('m1', alive('n1', ['nosuchtask' as TaskId, statusOf(TaskState.Running)]));
  t.is(at.at.store.view().tasks.size, 1);
});

test('tasks: reports during a write are merged into the next one', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  const other = await placeTask(at.at, { service: 's1', slot: 2, node: 'n2' });
  await at.hear('m1', alive('n1'), alive('n2'));
  const entries = at.at.log.entries.length;
  at.at.log.hold();
  const told = [at.hear('m1', alive('n1', [task, statusOf(TaskState.Accepted)]))];
  await Promise.resolve();
  for (const state of [TaskState.Preparing, TaskState.Starting, TaskState.Running]) {
    told.push(at.hear('m1', alive('n1', [task, statusOf(state)])));
    told.push(at.hear('m2', alive('n2', [other, statusOf(state)])));
  }
  await at.at.log.release();
  await Promise.all(told);
  t.deepEqual([at.taskState(task), at.taskState(other)], [TaskState.Running, TaskState.Running]);
  t.true(at.at.log.entries.length - entries <= 3, `${at.at.log.entries.length - entries} entries`);
});

test('tasks: a report that cannot be stored fails, and can be sent again', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  await at.hear('m1', alive('n1'));
  at.at.log.drop();
  await t.throwsAsync(at.hear('m1', alive('n1', [task, statusOf(TaskState.Running)])));
  t.is(at.taskState(task), TaskState.Assigned);
  await at.hear('m1', alive('n1', [task, statusOf(TaskState.Running)]));
  t.is(at.taskState(task), TaskState.Running);
});

test('applied versions: stored per node, with a notification of each change', async (t) => {
  await using at = await leader(nodeReady('n1'), nodeReady('n2'));
  let told = 0;
  const stop = at.reports.onAppliedVersions(() => told++);
  const news = (settledVersion: number, ...nodes: NodeReport[]): Promise<unknown> =>
    at.reports.receive({ managerId: id('m1'), process: 1, appliedVersion: settledVersion, nodes });
  await news(7, alive('n1'), { ...alive('n2'), appliedVersion: 4 });
  t.deepEqual(
    [...at.reports.appliedVersions],
    [
      [id('n1'), 7],
      [id('n2'), 4],
    ],
  );
  t.is(told, 1);
  await at.at.store.update({ changes: [{ kind: 'delete', table: 'node', id: 'n1' }] });
  t.false(at.reports.appliedVersions.has(id('n1')));
  stop();
});

test('applied versions: the version of a restarted manager does not count for its former nodes', async (t) => {
  await using at = await leader(nodeReady('n1'), nodeReady('n2'));
  await at.reports.receive({ managerId: id('m1'), process: 1, appliedVersion: 7, nodes: [alive('n1')] });
  await at.reports.receive({ managerId: id('m2'), process: 1, appliedVersion: 7, nodes: [alive('n2')] });
  await at.reports.receive({ managerId: id('m1'), process: 2, appliedVersion: 9, nodes: [] });
  t.deepEqual([...at.reports.appliedVersions], [[id('n2'), 7]]);
});

test('manager report: unchanged after encoding and decoding', (t) => {
  const news: ManagerReport = {
    managerId: id('m1'),
    process: 4_294_967_295,
    appliedVersion: 12,
    nodes: [
      {
        ...alive('n1', ['t1' as TaskId, statusOf(TaskState.Failed, { error: 'exit 1' })]),
        appliedVersion: 0,
      },
      gone('n2', { gone: '', silentMs: 900 }),
    ],
    loads: [],
    requests: [[id('n1'), Buffer.from([8, 1])]],
    wakes: ['web' as ServiceId],
  };
  const wire = decode('NodeReports', encode('NodeReports', reportToWire(news))) as NodeReports;
  t.deepEqual(reportFromWire(wire), news);
});

test('loads: those of a node are known for 30 seconds, until a new leader is elected or the node is removed', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  const { loads } = at.reports;
  const running = { id: task, nodeId: id('n1') };
  const measured = { taskId: task, nanoCpus: 7e8, memoryBytes: 1e6 };
  const report = { managerId: id('m1'), process: 1, appliedVersion: 0, nodes: [] };
  const receive = (): Promise<unknown> =>
    at.reports.receive(received({ ...report, loads: [[id('n1'), encodeLoads([measured])]] }));
  await receive();
  t.deepEqual(loads.of(running), measured);
  t.is(loads.of({ ...running, nodeId: id('n2') }), undefined);
  t.is(loads.nanoCpusOf(id('n1')), 7e8);
  t.false(loads.isComplete, 'other nodes may not have reported yet');
  await at.pass(31_000, 'm1');
  t.true(loads.isComplete);
  t.is(loads.of(running), undefined);
  await receive();
  await at.at.store.update({ changes: [{ kind: 'delete', table: 'node', id: 'n1' }] });
  t.is(loads.of(running), undefined);
});

test('loads: the requests of a task are the sum of all ingress nodes whose measurement is recent and readable', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  await at.pass(31_000, 'm1');
  const loads = [[id('n1'), encodeLoads([{ taskId: task, nanoCpus: 1, memoryBytes: 1 }])]] as const;
  const measured = (requests: number): Uint8Array => {
    const tasks = [{ taskId: task, requests, serverErrors: 0, latencies: [] }];
    return encodeRequests({
      serial: 1,
      periodMs: 5_000,
      services: [{ serviceId: 's1' as ServiceId, open: 0, tasks }],
    });
  };
  const requests = [
    [id('n1'), measured(100)],
    [id('n2'), measured(50)],
    [id('n3'), Buffer.from('no message')],
  ] as const;
  await at.reports.receive(
    received({ managerId: id('m1'), process: 1, appliedVersion: 0, nodes: [], loads, requests }),
  );
  const rate = (): number | undefined =>
    at.reports.loads.of({ id: task, nodeId: id('n1') })?.requestsPerSecond;
  t.is(rate(), 30);
  await at.pass(10_000, 'm1');
  t.is(rate(), undefined);
});

test('loads: tasks that cannot be decoded count as none, and the rest of the report is kept', async (t) => {
  const { at, task } = await withTask();
  await using _ = at;
  const { loads } = at.reports;
  const report = { managerId: id('m1'), process: 1, appliedVersion: 0, nodes: [] };
  const measured = { taskId: task, nanoCpus: 7e8, memoryBytes: 1e6 };
  await at.reports.receive(received({ ...report, loads: [[id('n1'), encodeLoads([measured])]] }));
  t.deepEqual(loads.of({ id: task, nodeId: id('n1') }), measured);
  const damaged = { nanoCpus: 3e8, memoryBytes: 1, tasks: Buffer.from('no message') };
  const other = { ...measured, taskId: 'other' as TaskId };
  const both = [
    [id('n1'), damaged],
    [id('n2'), encodeLoads([other])],
  ] as const;
  await at.reports.receive(received({ ...report, loads: both }));
  t.is(loads.of({ id: task, nodeId: id('n1') }), undefined);
  t.deepEqual(loads.tasksOn(id('n1')), []);
  t.is(loads.nanoCpusOf(id('n1')), 3e8);
  t.deepEqual(loads.of({ id: other.taskId, nodeId: id('n2') }), other);
});

/** Returns the report as the leader receives it from another manager. */
function received(report: ManagerReport): ManagerReport {
  return reportFromWire(decode('NodeReports', encode('NodeReports', reportToWire(report))));
}
