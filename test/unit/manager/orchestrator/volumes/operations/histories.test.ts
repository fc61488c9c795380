import assert from 'node:assert/strict';
import test from 'ava';
import { mountsOf } from '#manager/orchestrator/volumes/bindings.ts';
import {
  beginBackup,
  beginMove,
  beginReset,
  cancelOperation,
} from '#manager/orchestrator/volumes/operations/requests.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import type { StoreView } from '#manager/store/view.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const NODES = ['a', 'b', 'c'] as const;
const VOLUMES = ['data', 'wal', 'queue-1', 'queue-2'] as const;

interface Choice {
  readonly node: NodeId;
  readonly volume: string;
  readonly service: ServiceId;
}

type Action = (cluster: OperatedCluster, choice: Choice) => unknown;

const answerAll: Action = (cluster) => {
  for (const name of VOLUMES) if (isWorking(cluster, name)) cluster.answer(name);
};

const ACTIONS = {
  answerAll,
  answer: (cluster, { volume }) => isWorking(cluster, volume) && cluster.answer(volume),
  fail: (cluster, { volume }) => isWorking(cluster, volume) && cluster.answer(volume, { error: 'broken' }),
  drain: (cluster, { node }) => cluster.node(node, { availability: 'drain' }),
  activate: (cluster, { node }) => cluster.node(node, { availability: 'active' }),
  down: (cluster, { node }) => cluster.nodeState(node, 'down'),
  unknown: (cluster, { node }) => cluster.nodeState(node, 'unknown'),
  up: (cluster, { node }) => cluster.nodeState(node, 'ready'),
  constrain: (cluster, { node, service }) =>
    cluster.template(service, { placement: { constraints: [`node.hostname!=${node}`] } }),
  image: (cluster, { node, service }) => cluster.image(service, `image:${node}`),
  crash: (cluster, { service }) => {
    for (const task of cluster.running(service).slice(0, 1))
      cluster.report(task, { state: TaskState.Failed });
  },
  move: (cluster, { volume, node }) =>
    cluster.commit(beginMove(cluster.view, volume, { nodeId: node }, cluster.context).changes),
  backUp: (cluster, { volume }) => cluster.commit(beginBackup(cluster.view, volume, cluster.context).changes),
  restore: (cluster, { volume }) =>
    cluster.commit(beginRestore(cluster.view, { items: [{ volume }] }, cluster.context).changes),
  reset: (cluster, { volume }) =>
    cluster.commit(beginReset(cluster.view, volume, {}, cluster.context).changes),
  cancel: (cluster, { volume }) =>
    cluster.commit(cancelOperation(cluster.view, volume, cluster.context).changes),
  wait: (cluster) => cluster.advance(4 * MINUTE_MS),
} satisfies Record<string, Action>;

function isWorking(cluster: OperatedCluster, name: string): boolean {
  const { operation } = cluster.volume(name);
  return operation !== undefined && operation.step !== 'stop' && !isDown(cluster.view, operation.nodeId);
}

function isDown(view: StoreView, id: NodeId | undefined): boolean {
  return id !== undefined && view.nodes.get(id)?.status.state === 'down';
}

/** Returns the node of each task that may be writing to a volume, except on nodes that are down. */
function writersOf(view: StoreView, name: string): (NodeId | undefined)[] {
  return [...view.tasks.all()]
    .filter(({ status }) => status.state === TaskState.Starting || status.state === TaskState.Running)
    .filter(
      (task) => mountsOf(view, task).some(({ source }) => source === name) && !isDown(view, task.nodeId),
    )
    .map(({ nodeId }) => nodeId);
}

/** Checks one transaction's effect on a volume. */
function checkChange(view: StoreView, before: Volume, after: Volume): void {
  const { data, operation } = after;
  const writers = writersOf(view, after.id).filter((nodeId) => nodeId === data?.nodeId);
  assert.ok(writers.length <= 1, 'one writer');
  const wasFinishing =
    before.operation &&
    PHASES[before.operation.step].stored === 'finish' &&
    before.operation.id === operation?.id;
  if (wasFinishing && operation?.step === before.operation?.step)
    assert.equal(writers.length, 0, 'no writer during the last copy');
  if (operation !== undefined)
    assert.ok(
      after.outcomes.every(({ id }) => id < operation.id),
      'ids grow',
    );
  const grown = (data?.stamp.generation ?? 0) - (before.data?.stamp.generation ?? 0);
  if (grown === 0)
    return assert.ok(before.data?.state === 'new' || data?.nodeId === before.data?.nodeId, 'data stays');
  assert.equal(grown, 1);
  const { kind, step, status, nodeId } = before.operation ?? {};
  // The scheduler may choose another node for an empty volume.
  if (kind !== 'reset') assert.equal(data?.nodeId, nodeId);
  if (kind === 'move')
    assert.ok(step === 'receive-rest' && status?.step === 'finish' && status.isDone, 'all is copied');
  if (kind === 'restore') assert.ok(status?.isDone, 'the backup is read');
  assert.equal(data?.state === 'new', kind === 'reset', 'only a reset empties a volume');
}

function start(): { cluster: OperatedCluster; services: ServiceId[] } {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data', 'wal'], REPOSITORY, { update: { failureAction: 'rollback' } });
  const labels = {
    ...REPOSITORY,
    'shoal.backup.schedule': '*/20 * * * *',
    'shoal.volume.on-node-loss': 'restore',
  };
  const queue = cluster.deploy('queue', [mount('queue-{{.Task.Slot}}', labels)], {
    mode: { kind: 'replicated', replicas: 2 },
  });
  cluster.changeVolume('queue-1', () => ({ lastBackup: { id: 'abc', atMs: 1, sizeBytes: 1 } }));
  cluster.stall('copy', 'finish', 'upload');
  let last = cluster.view;
  cluster.invariant = (view) => {
    for (const before of last.volumes.all()) checkChange(view, before, view.volumes.get(before.id) as Volume);
    const [data, wal] = ['data', 'wal'].map((name) => view.volumes.get(name) as Volume) as [Volume, Volume];
    const hasMoved = ({ id, data: now }: Volume): boolean =>
      now?.movedFrom !== undefined && now.nodeId !== last.volumes.get(id)?.data?.nodeId;
    const isWhole = [data, wal].every((volume) => !isDown(view, volume.data?.nodeId));
    if (isWhole && (hasMoved(data) || hasMoved(wal)))
      assert.equal(data.data?.nodeId, wal.data?.nodeId, 'the volumes of a task move together');
    last = view;
  };
  return { cluster, services: [db, queue] };
}

/** Repairs all nodes, and does what the operator has to do after volumes of one task were restored on different nodes. */
function heal(cluster: OperatedCluster): void {
  cluster.stall();
  for (const name of NODES) cluster.node(name, { availability: 'active' }, { status: { state: 'ready' } });
  cluster.advance(15 * MINUTE_MS);
  if (cluster.volume('data').data?.nodeId !== cluster.volume('wal').data?.nodeId)
    cluster.request((view, context) => beginMove(view, 'data', {}, context));
}

const anyStep = fc.record({
  action: fc.oneof(
    { weight: 3, arbitrary: fc.constantFrom(...(Object.keys(ACTIONS) as (keyof typeof ACTIONS)[])) },
    { weight: 1, arbitrary: fc.constant('answerAll' as const) },
  ),
  node: fc.constantFrom(...NODES),
  volume: fc.constantFrom(...VOLUMES),
  service: fc.nat(1),
  /** Steps of the agents before the next action, so that it finds tasks half started or half stopped. */
  agentSteps: fc.nat(6),
});

test('random requests, failures and lost nodes: data changes only by a complete operation, and all tasks run in the end', async (t) => {
  const property = fc.property(fc.array(anyStep, { maxLength: 30, size: 'max' }), (steps) => {
    const { cluster, services } = start();
    for (const { action, node, volume, service, agentSteps } of steps) {
      try {
        ACTIONS[action](cluster, { node: node as NodeId, volume, service: services[service] as ServiceId });
      } catch (error) {
        if (!(error instanceof ShoalError)) throw error;
      }
      cluster.reconcile();
      for (let step = 0; step < agentSteps && cluster.agentsStep(); step++) cluster.reconcile();
    }
    heal(cluster);
    for (const name of VOLUMES) {
      assert.equal(cluster.volume(name).operation, undefined);
      assert.deepEqual(writersOf(cluster.view, name), [cluster.volume(name).data?.nodeId], name);
    }
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: sized({ short: 5, full: 25 }) }));
});
