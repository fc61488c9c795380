import test from 'ava';
import type { Leadership, Member } from '#manager/consensus/consensus.ts';
import type { AgentSession } from '#manager/dispatcher/agent-session.ts';
import { LivenessClock } from '#manager/dispatcher/liveness-clock.ts';
import type { ManagerReport } from '#manager/dispatcher/manager-report.ts';
import { type LeaderReply, Reporter } from '#manager/dispatcher/reporter.ts';
import { Sessions } from '#manager/dispatcher/sessions.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { Client, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStore, type TestStore } from '../../../support/local-log.ts';
import { descriptionOf, nodeReady, placeTask, service, statusOf } from '../../../support/store-changes.ts';
import { settlePromises } from '../../../support/virtual-clock.ts';

const id = (name: string): NodeId => name as NodeId;

interface Scene extends AsyncDisposable {
  readonly at: TestStore;
  readonly reporter: Reporter;
  /** The reports that the leader received. */
  readonly received: ManagerReport[];
  /** Replaces the leader's answer; by default it accepts every report. */
  set answer(answer: (report: ManagerReport) => Promise<LeaderReply>);
  session(node: string): { appliedVersion: number | undefined };
  end(node: string): void;
}

async function scene(leadership?: () => Leadership, dialer?: RpcDialer): Promise<Scene> {
  const at = openTestStore();
  const stack = new AsyncDisposableStack();
  stack.use(at);
  const sessions = new Sessions();
  const received: ManagerReport[] = [];
  const held = new Map<string, AgentSession>();
  const accept = async (): Promise<LeaderReply> => ({ version: 1, resend: false });
  const leader: Pick<Scene, 'answer'> = { answer: accept };
  const reporter = new Reporter({
    nodeId: id('m1'),
    store: at.store,
    consensus: {
      leadership: leadership ?? (() => at.log.leadership()),
      onLeadership: (f) => at.log.onLeadership(f),
    },
    dialer: dialer as RpcDialer,
    sessions,
    leaderReports: {
      receive(report) {
        received.push(report);
        return leader.answer(report);
      },
    },
    periodMs: () => 5_000,
    livenessClock: stack.use(new LivenessClock(at.clock)),
    clock: at.clock,
    random: seededRandom(1),
    log: nullLog,
  });
  stack.use(reporter);
  const found: Scene = {
    at,
    reporter,
    received,
    set answer(answer: Scene['answer']) {
      leader.answer = answer;
    },
    session(node) {
      const state = { appliedVersion: undefined as number | undefined };
      const session = {
        opts: { nodeId: id(node), addr: '10.0.0.1' },
        description: descriptionOf(node),
        networks: new Set(),
        get appliedVersion() {
          return state.appliedVersion;
        },
      } as unknown as AgentSession;
      sessions.add(session);
      held.set(node, session);
      reporter.changed(id(node));
      return state;
    },
    end: (node) => void sessions.remove(held.get(node) as AgentSession),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  await settlePromises();
  received.length = 0;
  return found;
}

async function settled(): Promise<void> {
  for (let i = 0; i < 5; i++) await settlePromises();
}

test('reporter: changes from one turn of the event loop go in one report, with the latest status per task', async (t) => {
  await using at = await scene();
  at.session('n1');
  at.session('n2');
  const stored: string[] = [];
  at.reporter.deliver(id('n1'), [['t1' as TaskId, statusOf(TaskState.Accepted)]], () => stored.push('a'));
  at.reporter.deliver(id('n1'), [['t1' as TaskId, statusOf(TaskState.Running)]], () => stored.push('b'));
  at.reporter.deliver(id('n1'), [['t1' as TaskId, statusOf(TaskState.Preparing)]], () => stored.push('c'));
  await settled();
  t.is(at.received.length, 1);
  const [n1, n2] = at.received[0]?.nodes ?? [];
  t.deepEqual([n1?.nodeId, n1?.alive, n1?.description?.hostname], [id('n1'), true, 'n1']);
  t.deepEqual(n1?.reports, [['t1' as TaskId, statusOf(TaskState.Running)]]);
  t.deepEqual([n2?.nodeId, n2?.reports.length], [id('n2'), 0]);
  t.deepEqual(stored, ['a', 'b', 'c']);
});

test('reporter: changes during a report go in the next one', async (t) => {
  await using at = await scene();
  const answered = Promise.withResolvers<LeaderReply>();
  at.answer = () => answered.promise;
  at.session('n1');
  await settled();
  at.session('n2');
  at.session('n3');
  await settled();
  t.is(at.received.length, 1);
  at.answer = async () => ({ version: 1, resend: false });
  answered.resolve({ version: 1, resend: false });
  await settled();
  t.deepEqual(
    at.received[1]?.nodes.map(({ nodeId }) => nodeId),
    [id('n2'), id('n3')],
  );
});

test('reporter: after a failed report, retries with the newest states until the leader answers', async (t) => {
  await using at = await scene();
  let failures = 3;
  at.answer = async () => {
    if (failures-- > 0) throw new ShoalError('UNAVAILABLE', 'no');
    return { version: 1, resend: false };
  };
  at.session('n1');
  let stored = false;
  at.reporter.deliver(id('n1'), [['t1' as TaskId, statusOf(TaskState.Accepted)]], () => {
    stored = true;
  });
  await settled();
  t.false(stored);
  at.reporter.deliver(id('n1'), [['t1' as TaskId, statusOf(TaskState.Running)]], () => undefined);
  at.end('n1');
  at.reporter.departed(id('n1'), { heardMs: 0, gone: 'bye' });
  await at.at.clock.advance(3_000);
  t.true(stored);
  const last = at.received.findLast(({ nodes }) => nodes.length > 0)?.nodes[0];
  t.deepEqual(last?.reports, [['t1' as TaskId, statusOf(TaskState.Running)]]);
  t.deepEqual([last?.alive, last?.gone], [false, 'bye']);
});

test('reporter: a node that reconnects before the report is reported as alive', async (t) => {
  await using at = await scene();
  at.session('n1');
  at.session('n2');
  await settled();
  at.received.length = 0;
  at.end('n1');
  at.reporter.departed(id('n1'), { heardMs: 0 });
  at.end('n2');
  at.reporter.departed(id('n2'), { heardMs: 0 });
  at.session('n2');
  await settled();
  t.deepEqual(
    at.received[0]?.nodes.map(({ nodeId, alive }) => [nodeId, alive]),
    [
      [id('n2'), true],
      [id('n1'), false],
    ],
  );
});

test('reporter: without changes, sends five empty reports per heartbeat period', async (t) => {
  await using at = await scene();
  await at.at.clock.advance(10_000);
  t.is(at.received.length, 10);
  t.true(at.received.every(({ nodes }) => nodes.length === 0));
});

test('reporter: reports every node to a new leader, and to a leader that asks for it', async (t) => {
  await using at = await scene();
  at.session('n1');
  at.session('n2');
  await settled();
  at.received.length = 0;
  at.at.log.lead();
  await settled();
  t.deepEqual(
    at.received[0]?.nodes.map(({ nodeId }) => nodeId),
    [id('n1'), id('n2')],
  );
  at.received.length = 0;
  at.answer = async (report) => ({ version: 1, resend: report.nodes.length === 0 });
  await at.at.clock.advance(1_000);
  await settled();
  t.deepEqual(
    at.received.map(({ nodes }) => nodes.length),
    [0, 2],
  );
});

test('reporter: while another manager leads, sends reports to that manager', async (t) => {
  const sent: unknown[] = [];
  const client = {
    async report(report: unknown) {
      sent.push(report);
      return { version: 1, resend: false };
    },
  };
  const dialer = {
    client: (service: string, addr: string, expect: string) => {
      t.deepEqual([service, addr, expect], ['LeaderReports', '10.0.0.2:1', 'manager']);
      return client as unknown as Client<'LeaderReports'>;
    },
  } as unknown as RpcDialer;
  const leader = { nodeId: 'm2', controlAddr: '10.0.0.2:1' } as unknown as Member;
  await using at = await scene(() => ({ term: 2, leading: false, leader }), dialer);
  sent.length = 0;
  at.session('n1');
  await settled();
  t.is(sent.length, 1);
  t.is(at.received.length, 0);
});

test('applied versions: reported only while a task leaves, for nodes with outstanding changes until they have none', async (t) => {
  await using at = await scene();
  await at.at.store.update({ changes: [nodeReady('n1'), service('s1')] });
  const task = await placeTask(at.at, { service: 's1', slot: 1, node: 'n1' });
  at.session('n1');
  const n2 = at.session('n2');
  await settled();
  at.received.length = 0;
  n2.appliedVersion = 3;
  at.reporter.appliedVersionChanged(id('n2'));
  await settled();
  t.is(at.received.length, 0, 'no task waits for it');
  const leaving = await at.at.store.update({
    changes: [{ kind: 'setDesired', taskId: task, desired: TaskState.Shutdown }],
  });
  await settled();
  t.is(at.received.length, 1);
  t.is(at.received[0]?.appliedVersion, leaving);
  t.deepEqual(
    at.received[0]?.nodes.map(({ nodeId, appliedVersion }) => [nodeId, appliedVersion]),
    [[id('n2'), 3]],
  );
  n2.appliedVersion = undefined;
  at.reporter.appliedVersionChanged(id('n2'));
  await settled();
  t.is(at.received.length, 2);
  t.deepEqual(
    at.received[1]?.nodes.map(({ nodeId, appliedVersion }) => [nodeId, appliedVersion]),
    [[id('n2'), undefined]],
  );
  t.true((at.received[1]?.appliedVersion ?? 0) >= leaving);
});

test('applied versions: 0 for a node with a new session until it acknowledges its assignments', async (t) => {
  await using at = await scene();
  const n1 = at.session('n1');
  n1.appliedVersion = 0;
  await settled();
  t.is(at.received[0]?.nodes[0]?.appliedVersion, 0);
  n1.appliedVersion = undefined;
  at.reporter.appliedVersionChanged(id('n1'));
  await settled();
  t.is(at.received.at(-1)?.nodes[0]?.appliedVersion, undefined);
  t.is(at.received.at(-1)?.nodes[0]?.nodeId, id('n1'));
});

test('reporter: more nodes than fit in one report go in several', async (t) => {
  await using at = await scene();
  for (let i = 0; i < 4_500; i++) at.session(`n${i}`);
  await settled();
  t.deepEqual(
    at.received.map(({ nodes }) => nodes.length),
    [2_000, 2_000, 500],
  );
});

test('reporter: in a cluster of thousands of nodes, agents that connect one after the other share a report', async (t) => {
  await using s = await scene();
  await s.at.store.update({ changes: Array.from({ length: 2_000 }, (_, at) => nodeReady(`n${at}`)).flat() });
  const before = s.received.length;
  for (const node of ['n1', 'n2', 'n3']) {
    s.session(node);
    s.reporter.changed(id(node));
    await settlePromises();
    await s.at.clock.advance(10);
  }
  await s.at.clock.advance(20);
  t.deepEqual(
    s.received.slice(before).map(({ nodes }) => nodes.length),
    [3],
  );
});

test('reporter: a failed report does not replace a newer status of the same state', async (t) => {
  await using at = await scene();
  const answered = Promise.withResolvers<LeaderReply>();
  const reportsOf = (passesTraffic: boolean) => [
    ['t1' as TaskId, statusOf(TaskState.Running, { passesTraffic })] as const,
  ];
  at.answer = () => answered.promise;
  at.session('n1');
  at.reporter.deliver(id('n1'), reportsOf(true), () => undefined);
  await settled();
  at.reporter.deliver(id('n1'), reportsOf(false), () => undefined);
  at.answer = async () => ({ version: 1, resend: false });
  answered.reject(new ShoalError('UNAVAILABLE', 'no'));
  await at.at.clock.advance(3_000);
  t.deepEqual(at.received[1]?.nodes[0]?.reports, reportsOf(false));
});
