import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { statusView } from '#manager/observe/status/view.ts';
import { whyUnreadable } from '#manager/orchestrator/volumes/operations/nodes.ts';
import { beginFailover, beginReset } from '#manager/orchestrator/volumes/operations/requests.ts';
import { whyUnreachable } from '#manager/orchestrator/volumes/pins.ts';
import { planServing } from '#manager/volumes/serving.ts';
import { stateOf } from '#manager/volumes/state.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { MINUTE_MS, OperatedCluster } from './operated-cluster.ts';

const ROUND_MS = 5_000;

/** The data is on a, whose daemon has ended. A failover stays in its first phase. */
function withoutDaemon(): OperatedCluster {
  const cluster = new OperatedCluster();
  cluster.database(['data'], { 'shoal.volume.on-node-loss': 'standby' });
  cluster.advance(MINUTE_MS);
  cluster.stall('copy');
  return cluster;
}

function report(cluster: OperatedCluster, node = 'a'): void {
  const nodeId = node as NodeId;
  const taskIds = cluster.view.tasks.byNode(nodeId).map(({ id }) => id);
  const { changes } = planServing(cluster.view, { nodeId, names: ['data'], taskIds }, cluster.nowMs);
  if (changes.length > 0) cluster.commit([...changes]);
  cluster.settle();
}

function serveFor(cluster: OperatedCluster, ms: number): void {
  for (let leftMs = ms; leftMs > 0; leftMs -= ROUND_MS) {
    cluster.advance(ROUND_MS);
    report(cluster);
  }
}

function served(): OperatedCluster {
  const cluster = withoutDaemon();
  report(cluster);
  cluster.lose('a');
  serveFor(cluster, 2 * MINUTE_MS);
  return cluster;
}

test('tasks that serve without their daemon: no failover begins until the reports end', (t) => {
  const cluster = served();
  t.is(cluster.volume('data').operation ?? cluster.outcomeOf('data', 'failover'), undefined);
  cluster.advance(15_000);
  t.is(cluster.volume('data').operation?.kind, 'failover');
});

test('a report withdraws an automatic failover, unless another node has sent it', (t) => {
  const cluster = withoutDaemon();
  cluster.lose('a');
  report(cluster, 'b');
  t.is(cluster.volume('data').operation?.kind, 'failover');
  report(cluster);
  t.is(cluster.volume('data').operation, undefined);
  t.is(cluster.describe('data'), 'a 1 ready');
});

test('only a forced failover gives up tasks that serve, and no report withdraws it', (t) => {
  const cluster = served();
  for (const begin of [beginFailover, beginReset])
    t.throws(() => cluster.request((view, context) => begin(view, 'data', {}, context)), {
      message: /start the daemon, which loses nothing/,
    });
  cluster.request((view, context) => beginFailover(view, 'data', { force: true }, context));
  serveFor(cluster, MINUTE_MS);
  t.like(cluster.volume('data').operation, { step: 'outlast-lease', standby: { isFenced: true } });
});

test('the state of a volume whose tasks serve advises starting the daemon', (t) => {
  const cluster = served();
  const { Message = '' } = stateOf(cluster.view, cluster.volume('data'), cluster.nowMs);
  t.regex(Message, /start the daemon, which loses nothing. "shoal volume failover --force data"/);
});

test('a machine that is lost long after its daemon: the copy is too old for an automatic failover', (t) => {
  const cluster = served();
  serveFor(cluster, 20 * MINUTE_MS);
  cluster.advance(MINUTE_MS);
  t.is(cluster.volume('data').operation, undefined);
  t.regex(cluster.obstacle('data'), /long before the loss/);
});

test('a report from the future does not hold the failover back', (t) => {
  const cluster = served();
  cluster.changeVolume('data', () => ({ servedAtMs: cluster.nowMs + MINUTE_MS }));
  cluster.advance(1);
  t.is(cluster.volume('data').operation?.kind, 'failover');
});

test('status: says that only the daemon is down, and advises to start it', (t) => {
  const { view, nowMs } = served();
  const problems = findProblems({ view, nowMs });
  t.like(
    problems.find(({ kind }) => kind === 'node-down'),
    {
      summary: 'the daemon of node a is down, while its database still runs',
      next: 'ssh a systemctl restart shoal',
    },
  );
  t.deepEqual(
    problems.filter(
      ({ causedBy, next }) => causedBy === undefined && /failover|restore|reset/.test(next ?? ''),
    ),
    [],
  );
});

test('status: a task with a plain volume counts as running until the reports end', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], {});
  cluster.advance(MINUTE_MS);
  const services = () =>
    statusView(cluster.view, findProblems({ view: cluster.view, nowMs: cluster.nowMs })).Services;
  cluster.lose('a');
  serveFor(cluster, 2 * MINUTE_MS);
  t.like(services(), [{ Health: 'running', RunningTasks: 1 }]);
  cluster.advance(15_000);
  t.like(services(), [{ Health: 'failing', RunningTasks: 0 }]);
});

test('neither the waiting task nor a refused backup advises to replace data that still serves', (t) => {
  const lost = withoutDaemon();
  lost.lose('a');
  t.regex(whyUnreadable(lost.view, lost.volume('data')) ?? '', /shoal volume failover data/);
  const cluster = served();
  for (const why of [whyUnreachable, whyUnreadable]) {
    const text = why(cluster.view, cluster.volume('data')) ?? '';
    t.regex(text, /may still serve/);
    t.notRegex(text, /shoal volume/);
  }
});
