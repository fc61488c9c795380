import test from 'ava';
import { Picture } from '#manager/observe/feed/picture.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { drainStateOf, remaindersOf } from '#manager/orchestrator/nodes/drain.ts';
import { serviceDifference } from '#manager/orchestrator/plan-difference.ts';
import { taskLine } from '#proto/text/plans/plan-lines.ts';
import { DRAIN_LABELS } from '#proto/types/drain.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { MINUTE_MS, OperatedCluster } from './volumes/operations/operated-cluster.ts';

const ON_A = { constraints: ['node.hostname==a'] };
const COMPOSE = { 'shoal.lifecycle': 'compose' };
const ORDERS = ['stop-first', 'start-first'] as const;

function pinned(more: Partial<ServiceSpec> = {}) {
  const cluster = new OperatedCluster();
  const web = cluster.service('web', { task: { container: { image: 'web:1' }, placement: ON_A }, ...more });
  cluster.settle();
  return { cluster, web };
}

/** Drains the node a as `shoal node drain` does. */
function drain(cluster: OperatedCluster): void {
  cluster.node('a', { availability: 'drain', labels: DRAIN_LABELS });
  cluster.advance(MINUTE_MS);
}

/** Returns the state of the node a, what is left there, and the kinds of all problems. */
function verdict({ view, context, nowMs }: OperatedCluster): string[] {
  const node = view.nodes.get('a' as NodeId) as Node;
  return [
    drainStateOf(view, node) ?? 'active',
    ...remaindersOf(view, node, context).map(
      ({ Name, Blocked }) => `${Name} ${Blocked ? 'blocked' : 'leaving'}`,
    ),
    ...findProblems({ view, nowMs }).map(({ kind }) => kind),
  ];
}

for (const order of ORDERS) {
  test(`drain: a ${order} task with nowhere to go keeps running, and leaves when it finds a node`, (t) => {
    const { cluster, web } = pinned({ update: { order } });
    const before = cluster.running(web);
    drain(cluster);
    t.deepEqual(cluster.running(web), before);
    t.deepEqual(verdict(cluster), ['draining', 'web blocked', 'drain-blocked']);
    cluster.template(web, { placement: {} });
    cluster.advance(MINUTE_MS);
    t.is(cluster.running(web).length, 1);
    t.deepEqual(verdict(cluster), ['drained']);
  });

  test(`drain: a ${order} task that had nowhere to go is not replaced when its node is activated`, (t) => {
    const { cluster, web } = pinned({ update: { order } });
    const before = cluster.running(web);
    drain(cluster);
    cluster.node('a', { availability: 'active' });
    cluster.advance(MINUTE_MS);
    t.deepEqual(cluster.running(web), before);
    t.deepEqual(findProblems(cluster), []);
  });

  test(`drain: a ${order} service with one replica per node loses replicas, but not its last one`, (t) => {
    const cluster = new OperatedCluster();
    const web = cluster.service('web', {
      mode: { kind: 'replicated', replicas: 3 },
      task: { container: { image: 'web:1' }, placement: { maxReplicas: 1 } },
      update: { order },
    });
    cluster.settle();
    for (const name of ['b', 'c']) {
      cluster.node(name, { availability: 'drain', labels: DRAIN_LABELS });
      cluster.advance(MINUTE_MS);
    }
    drain(cluster);
    t.deepEqual(
      cluster.running(web).map(({ nodeId }) => nodeId),
      ['a'],
    );
    t.deepEqual(verdict(cluster).slice(0, 2), ['draining', 'web blocked']);
  });
}

test('drain: its plan says that a task with nowhere to go keeps running', (t) => {
  const { cluster, web } = pinned();
  const before = cluster.view;
  drain(cluster);
  const lines = serviceDifference(before, cluster.view, web)?.Tasks.map(taskLine);
  t.regex(lines?.join() ?? '', /^ {2}web\.1: keeps running on a, and finds no other node: no suitable node/);
});

test("drain: Docker's drain keeps a deployed service with nowhere to go, and stops one of Docker's", (t) => {
  const counts = [COMPOSE, {}].map((labels) => {
    const { cluster, web } = pinned({ labels });
    cluster.drain('a');
    return cluster.running(web).length;
  });
  t.deepEqual(counts, [1, 0]);
});

test('drain: a replacement that keeps failing blocks it', (t) => {
  const { cluster, web } = pinned({ update: { order: 'start-first' } });
  cluster.template(web, { placement: {} });
  cluster.advance(MINUTE_MS);
  cluster.outcome = ({ nodeId }, _, step) => (nodeId !== 'a' && step === 'start' ? 'fails' : 'works');
  drain(cluster);
  t.deepEqual(verdict(cluster).slice(0, 2), ['draining', 'web blocked']);
  t.true(verdict(cluster).includes('drain-blocked'));
});

test('drain: a task that does not stop blocks it after ten minutes', (t) => {
  const { cluster } = pinned({ task: { container: { image: 'web:1' } } });
  cluster.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  drain(cluster);
  t.deepEqual(verdict(cluster).slice(0, 2), ['draining', 'web leaving']);
  cluster.advance(20 * MINUTE_MS);
  t.deepEqual(verdict(cluster), ['draining', 'web blocked', 'drain-blocked']);
});

test('drain: a node is draining while its data moves, and the live feed tells when it is drained', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.stall('copy');
  drain(cluster);
  t.deepEqual(verdict(cluster), ['draining', 'data leaving']);
  const picture = new Picture(cluster.view);
  cluster.stall();
  cluster.answer('data');
  t.deepEqual(verdict(cluster), ['drained']);
  const { Nodes } = picture.update(cluster.view, { tables: new Set(['volume']), tasks: new Set() });
  t.like(Nodes, [{ Name: 'a', Drain: 'drained' }]);
});

test('drain: a move that has failed blocks it until the next attempt', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.stall('copy');
  drain(cluster);
  cluster.answer('data', { error: 'no room' });
  t.deepEqual(verdict(cluster), ['draining', 'data blocked', 'drain-blocked', 'move-failed']);
});

for (const isUsed of [true, false])
  test(`drain: ${isUsed ? 'a used' : 'an unused'} volume with nowhere to go blocks it, and its node is missed when it is down`, (t) => {
    const cluster = new OperatedCluster();
    const db = cluster.database();
    if (!isUsed) cluster.removeService(db);
    for (const name of ['b', 'c']) cluster.node(name, { availability: 'pause' });
    drain(cluster);
    t.is(cluster.running(db).length, Number(isUsed));
    t.deepEqual(verdict(cluster), ['draining', 'data blocked', 'drain-blocked']);
    cluster.lose('a');
    t.deepEqual(verdict(cluster).slice(0, 3), ['draining', 'data blocked', 'node-down']);
  });
