import test from 'ava';
import { predecessorOf } from '#manager/dispatcher/plan/lifecycle.ts';
import { endpointInfo } from '#manager/dispatcher/plan/rows.ts';
import { beginBackup, beginMove, beginReset } from '#manager/orchestrator/volumes/operations/requests.ts';
import { whyStopWaits } from '#manager/orchestrator/volumes/operations/stop.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

/* Three replicas with a volume each, as the members of a database. */

const CHECKED: Partial<ServiceSpec> = {
  labels: { 'shoal.traffic.check': ':8008/primary' },
  endpoint: { ports: [{ targetPort: 5432, publishedPort: 5432, protocol: 'tcp', publishMode: 'ingress' }] },
};

function members(spec: Partial<ServiceSpec> = {}) {
  const cluster = new OperatedCluster();
  const db = cluster.deploy('db', [mount('db-{{.Task.Slot}}', REPOSITORY)], {
    mode: { kind: 'replicated', replicas: 3 },
    ...spec,
  });
  cluster.advance(MINUTE_MS);
  return {
    cluster,
    db,
    taskOf: (slot: number) => cluster.running(db).find((task) => task.slot === slot) as Task,
  };
}

/** Lets the tasks of slot 1 end right after each start. */
function breakFirst(cluster: OperatedCluster): void {
  cluster.outcome = ({ slot }, _, step) => (slot === 1 && step === 'run' ? 'fails' : 'works');
  cluster.advance(MINUTE_MS);
}

function setPrimary(cluster: OperatedCluster, db: ServiceId, slot: number): void {
  for (const task of cluster.running(db))
    cluster.report(task, { ...task.status, passesTraffic: task.slot === slot });
}

const FAULTS = {
  'fails again and again': breakFirst,
  'is on a lost node': (cluster: OperatedCluster) => cluster.lose(cluster.volume('db-1').data?.nodeId ?? ''),
};

for (const [fault, cause] of Object.entries(FAULTS))
  for (const [kind, begin] of Object.entries({
    move: (cluster: OperatedCluster, force: boolean) =>
      cluster.request((view, context) => beginMove(view, 'db-2', { force }, context)),
    backup: (cluster: OperatedCluster, force: boolean) =>
      cluster.request((view, context) => beginBackup(view, 'db-2', context, { force })),
  }))
    test(`a ${kind} stops no member while another ${fault}, unless it is forced`, (t) => {
      const { cluster, taskOf } = members();
      const { id } = taskOf(2);
      cause(cluster);
      begin(cluster, false);
      cluster.advance(60 * MINUTE_MS);
      t.is(taskOf(2).id, id);
      const wait = whyStopWaits(cluster.view, cluster.volume('db-2'), cluster.nowMs);
      t.true(wait?.isStuck);
      t.regex(wait?.reason ?? '', /^db\.1 is down/);
      begin(cluster, true);
      t.not(taskOf(2).id, id);
    });

test('a drain goes on when the failing member has run for the monitor period', (t) => {
  const { cluster, taskOf } = members();
  const { nodeId = '' } = taskOf(2);
  breakFirst(cluster);
  cluster.drain(nodeId);
  cluster.advance(MINUTE_MS);
  t.is(taskOf(2).nodeId, nodeId as never);
  cluster.outcome = () => 'works';
  cluster.advance(20 * MINUTE_MS);
  t.not(taskOf(2).nodeId, nodeId as never);
});

test('an update stops no second member for an image that fails, also with the action continue, and ends', (t) => {
  const { cluster, db } = members({ update: { failureAction: 'continue' } });
  cluster.outcome = (_, { container }, step) =>
    container.image === 'db:2' && step === 'start' ? 'fails' : 'works';
  cluster.image(db, 'db:2');
  cluster.advance(120 * MINUTE_MS);
  t.is(cluster.running(db).length, 2);
  t.regex(cluster.get(db).update?.message ?? '', /^update paused because db\.1 is down/);
  cluster.image(db, 'db:3');
  cluster.advance(MINUTE_MS);
  t.is(cluster.get(db).update?.state, 'completed');
});

test('an update begins with a member that has data but finds no node, since the others wait for it', (t) => {
  const { cluster, db, taskOf } = members();
  const node = taskOf(3).nodeId;
  cluster.template(db, { placement: { maxReplicas: 1 } });
  cluster.advance(MINUTE_MS);
  cluster.scale(db, 2);
  cluster.advance(MINUTE_MS);
  cluster.request((view, context) => beginMove(view, 'db-2', { nodeId: node }, context));
  cluster.scale(db, 3);
  cluster.advance(MINUTE_MS);
  t.is(cluster.running(db).length, 2);
  const { container } = cluster.get(db).spec.task;
  cluster.template(db, { placement: {}, container: { ...container, image: 'db:2' } });
  cluster.advance(MINUTE_MS);
  t.is(cluster.running(db).length, 3);
  t.is(cluster.get(db).update?.state, 'completed');
});

test('an update replaces the task that passes the traffic check last', (t) => {
  const { cluster, db } = members(CHECKED);
  setPrimary(cluster, db, 1);
  const started = new Set<number>();
  cluster.outcome = ({ slot }, _, step) => {
    if (step === 'start') started.add(slot);
    return 'works';
  };
  cluster.image(db, 'db:2');
  cluster.advance(MINUTE_MS);
  t.deepEqual([...started], [2, 3, 1]);
});

test('an update after which no task passes the traffic check has failed', (t) => {
  const { cluster, db } = members(CHECKED);
  cluster.image(db, 'db:2');
  cluster.settle();
  setPrimary(cluster, db, 0);
  cluster.advance(30_000);
  t.is(cluster.get(db).update?.state, 'updating');
  cluster.advance(MINUTE_MS);
  t.regex(cluster.get(db).update?.message ?? '', /^update paused because no task passes the traffic check/);
});

test('only a task that passes gets connections, and none on a lost node', (t) => {
  const { cluster, db, taskOf } = members(CHECKED);
  const roles = () =>
    [1, 2]
      .map((slot) => endpointInfo(cluster.view, taskOf(slot)))
      .map((row) => [row?.active, row?.standby, row?.isShut]);
  setPrimary(cluster, db, 1);
  t.deepEqual(roles(), [
    [true, undefined, undefined],
    [false, undefined, true],
  ]);
  cluster.nodeState(taskOf(1).nodeId ?? '', 'down');
  t.deepEqual(roles()[0], [false, undefined, true]);
});

test('a task is checked early only if it continues with the data of a healthy one', (t) => {
  const cluster = new OperatedCluster();
  const seen: boolean[] = [];
  cluster.outcome = (task, _, step) => {
    if (step === 'prepare') seen.push(predecessorOf(cluster.view, task).replacesHealthy === true);
    return 'works';
  };
  const next = (change: () => unknown): void => {
    change();
    cluster.advance(MINUTE_MS);
  };
  next(() => cluster.database());
  next(() => cluster.image('service-db' as ServiceId, 'db:2'));
  next(() => cluster.request((view, context) => beginMove(view, 'data', {}, context)));
  next(() => cluster.request((view, context) => beginReset(view, 'data', {}, context)));
  next(() => cluster.database(['other']));
  t.deepEqual(seen, [false, true, true, false, false]);
});
